//! Says how to give a name server the addresses of the DNS Service, and how to delegate its zone.
//!
//! mcdns does not advertise these addresses by itself, because a proxy or NAT may be in front of the Service.

use std::{collections::BTreeSet, net::IpAddr};

use mcdns_dns::OwnerName;
use mcdns_model::{
    NamespacedName,
    check::{Help, delegation::delegation_help},
    collections::CollectBTree as _,
    command, help,
    view::is_private,
};

/// What the advice depends on.
pub(super) struct Installation<'a> {
    /// The DNS Service.
    pub(super) service: &'a NamespacedName,
    /// The addresses of its load balancer.
    pub(super) addresses: &'a BTreeSet<IpAddr>,
    /// The Helm release.
    pub(super) release: Option<&'a str>,
    pub(super) has_linked_servers: bool,
}

impl Installation<'_> {
    /// Returns the help for a name server of the zone `apex` that has no address.
    pub(super) fn help(&self, apex: &OwnerName, server: &OwnerName) -> Help {
        let addresses = addresses_to_advertise(self.addresses);
        if addresses.is_empty() {
            return help!(
                "wait until Service {} has a load balancer address, and run {}",
                self.service.to_string(),
                command!("mcdns status")
            );
        }
        let list = addresses.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
        let advertise = if let Some(release) = self.release {
            let upgrade = command!("helm upgrade {} deploy/chart --namespace {}", release, self.service.namespace);
            help!("run {}", upgrade.with_arguments(["--reuse-values", "--set", &format!("advertise={{{list}}}")]))
        } else {
            help!("set the chart value `advertise`, or serve.advertise, to [{list}]")
        };
        if self.has_linked_servers {
            // The name servers of the other sites are unknown until those advertise their addresses.
            return help!(
                "{}, and likewise at each linked site; {} then shows the records for the parent zone",
                advertise,
                command!("mcdns check --delegation {} --context CONTEXT", apex)
            );
        }
        let name_servers = [(server.clone(), addresses)].into_iter().collect_btree();
        help!("{}, and {}", advertise, delegation_help(apex, &name_servers))
    }
}

/// Leaves out the private addresses of a public load balancer. A global IPv6 address does not keep a private IPv4 address
/// out, because internal load balancers have one too.
pub(super) fn addresses_to_advertise(addresses: &BTreeSet<IpAddr>) -> BTreeSet<IpAddr> {
    let public = || addresses.iter().filter(|address| !is_private(**address));
    let is_displaced = |one: &IpAddr| is_private(*one) && public().any(|other| other.is_ipv4() || one.is_ipv6());
    addresses.iter().copied().filter(|address| !is_displaced(address)).collect_btree()
}

#[cfg(test)]
mod tests {
    use rstest::rstest;

    use super::*;

    #[rstest]
    #[case::pending("", Some("dns"), false, "wait until Service system/mcdns has a load balancer address")]
    #[case::both_families(
        "192.0.2.1 2001:db8::1",
        Some("dns"),
        false,
        "run `helm upgrade dns deploy/chart --namespace system --reuse-values --set \
         'advertise={192.0.2.1,2001:db8::1}'`, and add these records to the parent zone: `a.test. NS ns1.a.test.`, \
         `ns1.a.test. A 192.0.2.1`, `ns1.a.test. AAAA 2001:db8::1`"
    )]
    #[case::public_and_private("10.0.0.1 192.0.2.1", None, false, "serve.advertise, to [192.0.2.1], and add")]
    #[case::internal("10.0.0.1 2001:db8::1", None, false, "to [10.0.0.1,2001:db8::1], and add")]
    #[case::linked("192.0.2.1", None, true, "to [192.0.2.1], and likewise at each linked site")]
    fn the_help_has_the_next_step(
        #[case] addresses: &str,
        #[case] release: Option<&str>,
        #[case] has_linked_servers: bool,
        #[case] expected: &str,
    ) {
        let service = &NamespacedName::new("system", "mcdns");
        let addresses = &addresses.split_whitespace().map(|one| one.parse::<IpAddr>().unwrap()).collect_btree();
        let installation = Installation { service, addresses, release, has_linked_servers };
        let help = installation.help(&"a.test".parse().unwrap(), &"ns1.a.test".parse().unwrap());
        assert!(help.contains(expected), "{help:?}");
    }
}
