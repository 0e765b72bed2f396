//! `mcdns check --delegation`: compares the responses of the parent zone's servers with those of our own.
//!
//! The parent's servers come from `--parent` or from a resolver.

use std::net::{IpAddr, SocketAddr};

use anyhow::{Context, Result, anyhow, bail};
use hickory_proto::rr::Name;
use mcdns_admin::select_view;
use mcdns_daemon::{
    advised_addresses,
    delegation::{
        RESOLVER_HELP, advertised_by_other_sites, chain_of_trust, filter_servers, query_all, query_parent,
        query_server, resolve_servers, servers_of_parent, zone_from_servers, zone_from_snapshot,
    },
    dns_client,
};
use mcdns_dns::OwnerName;
use mcdns_model::{
    check::{
        Finding, FindingCode, Severity,
        delegation::{self, NameServers, ParentSays, ServerSays, ZoneSays},
        with_help,
    },
    collections::StableSort as _,
};

use super::{kube_clients, live, reachable, single_thread_runtime};
use crate::{args, output::Output, settings::Settings};

const SILENT_HELP: &str = "allow UDP and TCP port 53 in the firewall of the server and of this machine; if the address is \
                           wrong, correct the glue in the parent zone";

/// What a host cluster knows about a zone.
#[derive(Default)]
pub(super) struct Installed {
    /// The zone as computed from the host. It lacks the records of master files, so it is used only if no server of the
    /// zone answers.
    zone: Option<ZoneSays>,
    /// For each linked server, the addresses that it advertises.
    other_sites: Vec<Vec<IpAddr>>,
}

impl Installed {
    pub(super) fn read(
        host: &args::Host,
        apex: &OwnerName,
        view: Option<&str>,
        settings: &Settings,
        output: Output,
    ) -> Result<Self> {
        let loaded = live::load(host, settings, output)?;
        let mut zone = zone_from_snapshot(apex, select_view(&loaded.engine, view, None)?.snapshot());
        let mut name_servers = zone.iter_mut().flat_map(|zone| &mut zone.name_servers);
        if let Some((name, glue)) = name_servers.find(|(name, glue)| name.is_at_or_below(apex) && glue.is_empty()) {
            let runtime = single_thread_runtime()?;
            let client = runtime.block_on(kube_clients::host(host, settings, ""))?;
            let namespace = kube_clients::namespace(host.kubefed_namespace.as_deref(), settings);
            match runtime.block_on(advised_addresses(&client, &namespace)) {
                Some(addresses) => glue.extend(addresses),
                None => output.say(&format!(
                    "note: the address of {name} is unknown, because the DNS Service has none or cannot be read"
                )),
            }
        }
        Ok(Self { zone, other_sites: advertised_by_other_sites(&loaded.sites).map(<[_]>::to_vec).collect() })
    }

    /// Whether the host serves the zone together with linked sites.
    pub(super) fn is_linked(&self) -> bool {
        self.zone.is_some() && !self.other_sites.is_empty()
    }
}

/// Queries all servers and compares their responses. `local_zone` is the zone from the given files; without it, the
/// zone's own servers provide the expected records.
pub(super) async fn check(
    arguments: &args::Check,
    apex: &OwnerName,
    local_zone: Option<ZoneSays>,
    installed: Installed,
    output: Output,
) -> Result<Vec<Finding>> {
    if apex.is_root() {
        bail!("the root zone has no parent");
    }
    let name = Name::from_labels(apex.labels()).context("the name cannot be queried")?;
    let resolver = arguments.resolver.or_else(dns_client::system_resolver);
    let parents = match &arguments.parent[..] {
        [] => servers_of_parent(resolver, apex)
            .await
            .map_err(|error| anyhow!(with_help(format!("{error:#}"), RESOLVER_HELP)))?,
        named => named.iter().map(|address| (address.to_string(), *address)).collect(),
    };
    let parent_servers = reachable(parents, output);
    let parents = query_all(parent_servers.clone(), |address| query_parent(address, name.clone())).await;
    if parents.iter().all(|(_, response)| matches!(response, ParentSays::Silent(_))) {
        let reasons: Vec<String> = parents
            .iter()
            .map(|(server, response)| match response {
                ParentSays::Silent(reason) => format!("{server}: {reason}"),
                _ => String::new(),
            })
            .collect();
        let reasons = if reasons.is_empty() { "none can be reached".to_owned() } else { reasons.join("; ") };
        bail!(with_help(format!("no server of the parent zone of {apex} answers ({reasons})"), RESOLVER_HELP));
    }
    let mut known = NameServers::new();
    for (_, response) in &parents {
        if let ParentSays::Delegates { name_servers, .. } = response {
            for (name, glue) in name_servers {
                known.entry(name.clone()).or_default().extend(glue);
            }
        }
    }
    for (name, addresses) in local_zone.iter().flat_map(|local_zone| &local_zone.name_servers) {
        known.entry(name.clone()).or_default().extend(addresses);
    }
    let mut unresolved = Vec::new();
    let servers = match &arguments.server[..] {
        [] => resolve_servers(resolver, apex, &known, &mut unresolved).await?,
        named => named.iter().map(|address| (address.to_string(), *address)).collect(),
    };
    let servers = reachable(servers, output);
    let addresses: Vec<SocketAddr> = servers.iter().map(|(_, address)| *address).collect();
    let responses = query_all(servers.clone(), |address| query_server(address, name.clone())).await;
    let mut zone = match local_zone {
        Some(zone) => zone,
        None => zone_from_servers(apex, &addresses, &responses).await.or(installed.zone).unwrap_or_default(),
    };
    let serials = compare_serials(apex, &zone, &installed.other_sites, &addresses, &responses);
    // Servers that do not answer are already reported, so the chain of trust is checked only at the others.
    let parent_servers =
        filter_servers(parent_servers, &parents, |response| matches!(response, ParentSays::Delegates { .. }));
    let servers =
        filter_servers(servers, &responses, |response| response.udp.as_ref().is_ok_and(|answer| answer.authoritative));
    let anchors = query_all(parent_servers, |address| chain_of_trust::query_parent(address, name.clone())).await;
    let keys = query_all(servers, |address| chain_of_trust::query_server(address, name.clone())).await;
    zone.signed = is_signed(&parents, &keys);
    let mut findings = delegation::compare(apex, &parents, &zone, &responses, &unresolved);
    // The self-check has other advice for a silent server, so `compare` gives none.
    for finding in findings.iter_mut().filter(|finding| finding.code == FindingCode::DelegationLame) {
        finding.help.get_or_insert_with(|| SILENT_HELP.into());
    }
    findings.retain(|finding| finding.code != FindingCode::DelegationSerial);
    findings.extend(serials);
    if zone.signed {
        findings.extend(chain_of_trust::verify(apex, &name, &anchors, &keys));
    }
    let has_error = findings.iter().any(|finding| finding.severity == Severity::Error);
    if zone.name_servers.is_empty() && !known.is_empty() && !has_error {
        bail!(with_help(
            format!("the NS records of {apex} cannot be read from any of its servers"),
            "name a server that this machine reaches with --server ADDR"
        ));
    }
    findings.stable_sort();
    Ok(findings)
}

/// Whether the zone has keys. If no server has answered that query, the zone is assumed to match its parent's DS.
fn is_signed(parents: &[(String, ParentSays)], keys: &[(String, Result<chain_of_trust::ApexRecords>)]) -> bool {
    if keys.iter().all(|(_, response)| response.is_err()) {
        return parents.iter().any(|(_, response)| matches!(response, ParentSays::Delegates { ds: 1.., .. }));
    }
    keys.iter().any(|(_, response)| response.as_ref().is_ok_and(chain_of_trust::ApexRecords::has_keys))
}

/// Reports serials that differ by more than the linked sites explain. Each site numbers its serials independently.
fn compare_serials(
    apex: &OwnerName,
    zone: &ZoneSays,
    other_sites: &[Vec<IpAddr>],
    addresses: &[SocketAddr],
    responses: &[(String, ServerSays)],
) -> Option<Finding> {
    let is_linked =
        |address| other_sites.iter().any(|site| site.contains(&address)) || is_joined_site(apex, zone, address);
    let compared = addresses.iter().zip(responses).filter(|(address, _)| !is_linked(address.ip()));
    let compared: Vec<_> = compared.map(|(_, response)| response.clone()).collect();
    // A site that advertises none of the addresses may be any of the compared servers.
    let unidentified = other_sites.iter().filter(|site| addresses.iter().all(|address| !site.contains(&address.ip())));
    delegation::serials(apex, &compared, 1 + unidentified.count())
}

/// Whether an address belongs to a name server `ns-SITE.APEX`, the name that mcdns gives a site when it is linked.
fn is_joined_site(apex: &OwnerName, zone: &ZoneSays, address: IpAddr) -> bool {
    zone.name_servers.iter().any(|(name, addresses)| {
        addresses.contains(&address)
            && name.parent().as_ref() == Some(apex)
            && name.labels().next().is_some_and(|label| label.starts_with(b"ns-"))
    })
}
