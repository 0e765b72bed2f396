//! Repeats `mcdns check --delegation` for one zone, from inside a Pod.
//!
//! Pods often cannot reach their own load balancer, and may get another view than resolvers do. So only a broken chain
//! of trust is an error, and the serials and NS records of individual servers are not compared.

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
};

use anyhow::{Context, Result, bail};
use hickory_proto::{
    dnssec::{Algorithm, DigestType, PublicKeyBuf, rdata::DNSKEY},
    rr::Name,
};
use mcdns_config::Settings;
use mcdns_dns::{OwnerName, RecordType, Rrset};
use mcdns_model::{
    check::{
        Finding, FindingCode, Reason, Severity,
        delegation::{NameServers, ParentSays, ServerSays, ZoneSays, compare, delegation_help},
    },
    collections::CollectBTree as _,
    command, help,
    site::SiteName,
};
use mcdns_runtime::State;
use mcdns_zone::Signers;

use super::{
    own_addresses::{Answers, SiteAddresses},
    service::{DnsService, OwnServer},
};
use crate::{
    delegation,
    delegation::{DNS_PORT, chain_of_trust, filter_servers, query_all},
    dns_client::has_route,
};

/// Addresses to query, each with its name for messages.
type Servers = Vec<(String, SocketAddr)>;

/// What this replica serves for a zone.
#[derive(PartialEq)]
pub(super) struct Zone {
    apex: OwnerName,
    name: Name,
    /// The name servers in each view.
    views: Vec<NameServers>,
    keys: Vec<DNSKEY>,
    /// Whether the zone is also published to a provider, in which case mcdns need not be its name server.
    is_published: bool,
    parent_servers: Vec<SocketAddr>,
    sites: SiteAddresses,
}

/// The outcome of checking one zone.
#[derive(Default)]
pub(super) struct Checked {
    pub(super) findings: Vec<Finding>,
    /// Whether they keep resolvers from using this site's name server.
    pub(super) is_broken: bool,
    /// The other sites whose name servers do not answer.
    pub(super) unreached: Vec<SiteName>,
}

/// What the servers of the parent zone say.
struct Parent {
    responses: Vec<(String, ParentSays)>,
    /// The servers that have a delegation.
    delegating: Servers,
    /// The targets of the delegation, with glue or resolved addresses.
    name_servers: NameServers,
}

impl Zone {
    /// Returns the zones to check. A zone without its keys or without any name server address is skipped, because other
    /// findings report that.
    pub(super) fn all(state: &State, signers: &Signers, settings: &Settings) -> Vec<Self> {
        let engine = state.engine();
        let published = settings.provider_zones();
        let zone = |apex: &OwnerName| {
            let views = engine.served().filter_map(|view| delegation::zone_from_snapshot(apex, view.snapshot()));
            let views: Vec<_> = views.map(|zone| zone.name_servers).collect();
            views.iter().flatten().find(|(name, addresses)| !addresses.is_empty() || !name.is_at_or_below(apex))?;
            let fixed = engine.served().find_map(|view| view.snapshot().authoritative(apex)?.entry(apex))?.rrsets;
            let online = signers.get(apex).map_or_default(|signer| signer.apex_rrsets());
            let signing = settings.signing.get(apex);
            if signing.is_some() && online.is_empty() {
                return None;
            }
            let keys = fixed.iter().chain(online).filter(|rrset| rrset.record_type == RecordType::DNSKEY);
            Some(Self {
                apex: apex.clone(),
                name: Name::from_labels(apex.labels()).ok()?,
                views,
                keys: keys.flat_map(Rrset::data).filter_map(|data| parse_key(data)).collect(),
                is_published: published.contains(apex),
                parent_servers: signing.map_or_default(|signing| signing.parent_servers.clone()),
                sites: SiteAddresses::of(state),
            })
        };
        engine.inspect().delegable_apexes().filter_map(zone).collect()
    }

    pub(super) async fn check(&self, resolver: Option<SocketAddr>, service: Option<&DnsService>) -> Checked {
        let listed = match self.resolve(resolver, merge(&self.views)).await {
            Ok(listed) => listed,
            Err(error) => return Checked { findings: vec![self.not_checked(&error)], ..Checked::default() },
        };
        let (parent, is_delegated, mut findings) = match self.query_parent(resolver).await {
            Ok(parent) if self.is_delegated(&parent, &listed, service).await => (Some(parent), Some(true), Vec::new()),
            Ok(_) => (None, Some(false), vec![self.not_delegated()]),
            Err(error) => (None, None, vec![self.not_checked(&error)]),
        };
        if parent.is_none() && (self.is_published || service.is_none()) {
            return Checked { findings, ..Checked::default() };
        }
        let (servers, mut responses) = self.query_servers(&listed).await;
        let answering = filter_servers(servers.clone(), &responses, is_authoritative);
        let queried: Answers = servers.iter().map(|server| (server.1.ip(), answering.contains(server))).collect();
        let addresses = self.sites.own(&listed, &queried, service.and_then(DnsService::addresses));
        let answers = answering.iter().any(|(_, server)| addresses.contains(&server.ip()));
        let own = OwnServer { apex: &self.apex, addresses, answers, is_delegated };
        let unresolved = listed.iter().filter(|(name, found)| found.is_empty() && !name.is_at_or_below(&self.apex));
        let unresolved: Vec<_> = unresolved.map(|(name, _)| name.clone()).collect();
        // A site that only publishes to a provider is not a name server, so its Service is not compared.
        let is_listed = !own.addresses.is_empty() || !unresolved.is_empty();
        if is_listed && let Some(service) = service {
            findings.extend(service.compare(&own));
        }
        let has_error = |findings: &[Finding]| findings.iter().any(|one| one.severity == Severity::Error);
        let is_service_broken = has_error(&findings);
        let Some(parent) = parent else {
            return Checked { findings, is_broken: is_service_broken, ..Checked::default() };
        };
        // A server that refuses this Pod may still answer resolvers, so only silence counts.
        let responding = filter_servers(servers.clone(), &responses, |response| response.udp.is_ok());
        let responded: Answers = servers.iter().map(|server| (server.1.ip(), responding.contains(server))).collect();
        let unreached = self.sites.unreached(&responded, &own.addresses);
        if is_service_broken {
            // The finding about the Service already explains why this site's addresses do not answer.
            let own = servers.iter().filter(|(_, server)| own.addresses.contains(&server.ip()));
            responses.retain(|(name, _)| own.clone().all(|(own, _)| own != name));
        }
        let differences = self.differences(&parent, &responses, &unresolved);
        findings.extend(differences.into_iter().map(|one| self.about_zone(one).with_severity(Severity::Warning)));
        let chain = self.check_chain(parent.delegating, answering).await;
        findings.extend(chain.into_iter().map(|one| self.about_zone(chain_diagnostic(one))));
        let is_in_parent = addresses_of(&parent.name_servers).iter().any(|address| own.addresses.contains(address));
        let is_broken = has_error(&findings) || !is_in_parent;
        Checked { findings, is_broken, unreached }
    }

    /// Adds the addresses of the name servers outside the zone.
    async fn resolve(&self, resolver: Option<SocketAddr>, mut servers: NameServers) -> Result<NameServers> {
        for (name, addresses) in &mut servers {
            if addresses.is_empty() && !name.is_at_or_below(&self.apex) {
                *addresses = super::resolve(resolver, &name.to_string()).await?;
            }
        }
        Ok(servers)
    }

    async fn query_parent(&self, resolver: Option<SocketAddr>) -> Result<Parent> {
        let mut servers = match &self.parent_servers[..] {
            [] => delegation::servers_of_parent(resolver, &self.apex).await?,
            configured => configured.iter().map(|address| (address.to_string(), *address)).collect(),
        };
        servers.retain(|(_, address)| has_route(*address));
        let responses =
            query_all(servers.clone(), |address| delegation::query_parent(address, self.name.clone())).await;
        if responses.iter().all(|(_, response)| matches!(response, ParentSays::Silent(_) | ParentSays::Itself)) {
            match responses.first().context("there is no route to a server of the parent zone")? {
                (server, ParentSays::Silent(reason)) => bail!("parent server {server}: {reason}"),
                (server, _) => bail!("parent server {server} answers for the zone itself"),
            }
        }
        let targets = merge(responses.iter().filter_map(|(_, response)| match response {
            ParentSays::Delegates { name_servers, .. } => Some(name_servers),
            _ => None,
        }));
        let delegating = filter_servers(servers, &responses, |one| matches!(one, ParentSays::Delegates { .. }));
        Ok(Parent { responses, delegating, name_servers: self.resolve(resolver, targets).await? })
    }

    async fn query_servers(&self, name_servers: &NameServers) -> (Servers, Vec<(String, ServerSays)>) {
        let mut servers = Servers::new();
        for (name, addresses) in name_servers {
            servers.extend(addresses.iter().map(|ip| (format!("{name} ({ip})"), SocketAddr::new(*ip, DNS_PORT))));
        }
        servers.retain(|(_, address)| has_route(*address));
        let query = |address| {
            let response = delegation::query_server(address, self.name.clone());
            async { ServerSays { name_servers: None, ..response.await } }
        };
        (servers.clone(), query_all(servers, query).await)
    }

    /// Whether the delegation is meant for mcdns. Another operator's server may be called `ns1` too, so a name without
    /// one of our addresses counts only if nothing answers there.
    async fn is_delegated(&self, parent: &Parent, listed: &NameServers, service: Option<&DnsService>) -> bool {
        // A published zone may list the name servers of its provider.
        let ours = listed.iter().filter(|(name, _)| !self.is_published || name.is_at_or_below(&self.apex));
        let listed_addresses: BTreeSet<_> = ours.flat_map(|(_, addresses)| addresses).copied().collect_btree();
        let is_ours = |address: &IpAddr| {
            listed_addresses.contains(address)
                || self.sites.is_advertised(address)
                || service.and_then(DnsService::addresses).is_some_and(|addresses| addresses.contains(address))
        };
        if addresses_of(&parent.name_servers).iter().any(is_ours) {
            return true;
        }
        parent.name_servers.keys().any(|name| listed.contains_key(name))
            && !self.query_servers(&parent.name_servers).await.1.iter().any(|(_, response)| is_authoritative(response))
    }

    /// Compares the parent with the view that it matches best.
    fn differences(
        &self,
        parent: &Parent,
        responses: &[(String, ServerSays)],
        unresolved: &[OwnerName],
    ) -> Vec<Finding> {
        let in_view = |name_servers: &NameServers| {
            // `check_chain` judges the DS.
            let zone = ZoneSays { name_servers: name_servers.clone(), signed: true };
            let mut findings = compare(&self.apex, &parent.responses, &zone, responses, unresolved);
            findings.retain(|one| !matches!(one.code, FindingCode::DelegationParent | FindingCode::DelegationSerial));
            findings
        };
        self.views.iter().rev().map(in_view).min_by_key(Vec::len).unwrap_or_default()
    }

    /// Compares the parent's DS with this replica's keys, which works even if no name server is reachable. If they
    /// match, validates the signatures of the name servers that answer.
    async fn check_chain(&self, parents: Servers, servers: Servers) -> Vec<Finding> {
        let mut anchors = query_all(parents, |address| chain_of_trust::query_parent(address, self.name.clone())).await;
        // Validators ignore a DS with an unknown digest (RFC 6840 section 5.2).
        anchors.retain(|(_, all)| all.iter().flatten().any(|ds| !matches!(ds.digest_type(), DigestType::Unknown(_))));
        if anchors.is_empty() {
            return Vec::new();
        }
        let mut served = query_all(servers, |address| chain_of_trust::query_server(address, self.name.clone())).await;
        served.retain(|(_, response)| response.is_ok());
        // A secondary may sign the zone with its own keys.
        let keys: Vec<_> = served
            .iter()
            .flat_map(|(_, response)| response)
            .flat_map(chain_of_trust::ApexRecords::keys)
            .chain(&self.keys)
            .collect();
        let is_matched = |ds| keys.iter().any(|key| chain_of_trust::matches(&self.name, ds, key));
        let Some(wrong) = anchors.iter().flat_map(|(_, all)| all).find(|all| !all.iter().any(is_matched)) else {
            return chain_of_trust::verify(&self.apex, &self.name, &anchors, &served);
        };
        let tags: BTreeSet<_> = wrong.iter().map(|ds| ds.key_tag().to_string()).collect_btree();
        let tags = Vec::from_iter(tags).join(", ");
        let message =
            format!("no key matches the parent's DS (key tag {tags}), so validating resolvers reject every name");
        let help = if keys.is_empty() {
            "the zone is not signed; remove the DS from the parent zone".into()
        } else {
            help!("give the parent zone the DS that {} prints", command!("mcdns dnssec ds {}", self.apex))
        };
        vec![Finding::new(FindingCode::DelegationDs, message).help(help)]
    }

    /// Makes the zone the subject of a finding, so that the subject stays the same whichever servers are affected.
    fn about_zone(&self, mut finding: Finding) -> Finding {
        let apex = &self.apex;
        if let Some(servers) = &finding.object {
            finding.message = format!("{servers}: {}", finding.message);
        }
        finding
            .help
            .get_or_insert_with(|| help!("run {} outside the cluster", command!("mcdns check --delegation {}", apex)));
        finding.about(format!("zone {apex}"))
    }

    fn not_checked(&self, error: &anyhow::Error) -> Finding {
        let message = format!("not checked: the delegation of {}: {error:#}", self.apex);
        self.about_zone(Finding::new(Reason::DelegationNotChecked, message).with_severity(Severity::Info))
    }

    fn not_delegated(&self) -> Finding {
        let finding = Finding::new(Reason::NotDelegated, "the parent zone does not delegate it to mcdns");
        let records = delegation_help(&self.apex, &merge(self.views.last()));
        let help = help!("if it should, {records}; then run {}", command!("mcdns check --delegation {}", self.apex));
        self.about_zone(finding.with_severity(Severity::Info).help(help))
    }
}

/// Converts a finding about the chain of trust. A note about unchecked signatures gets the reason
/// `DelegationNotChecked`, which `mcdns status` shows, and loses its server, because it applies to the whole zone.
fn chain_diagnostic(finding: Finding) -> Finding {
    if finding.severity != Severity::Info {
        return finding;
    }
    let mut note = Finding::new(Reason::DelegationNotChecked, finding.message).with_severity(Severity::Info);
    note.help = finding.help;
    note
}

fn is_authoritative(response: &ServerSays) -> bool {
    response.udp.as_ref().is_ok_and(|answer| answer.authoritative)
}

fn addresses_of(servers: &NameServers) -> BTreeSet<IpAddr> {
    servers.values().flatten().copied().collect_btree()
}

fn merge<'a>(lists: impl IntoIterator<Item = &'a NameServers>) -> NameServers {
    let mut merged = NameServers::new();
    for (name, addresses) in lists.into_iter().flatten() {
        merged.entry(name.clone()).or_default().extend(addresses);
    }
    merged
}

/// Parses the RDATA of a DNSKEY (RFC 4034 section 2.1).
fn parse_key(data: &[u8]) -> Option<DNSKEY> {
    let [high, low, _protocol, algorithm, key @ ..] = data else { return None };
    let key = PublicKeyBuf::new(key.to_vec(), Algorithm::from_u8(*algorithm));
    Some(DNSKEY::with_flags(u16::from_be_bytes([*high, *low]), key))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unchecked_signatures_are_a_note_and_broken_ones_an_error() {
        let broken = Finding::new(FindingCode::DelegationChain, "");
        let note = chain_diagnostic(Finding { severity: Severity::Info, ..broken.clone() });
        assert_eq!(note.reason, Reason::DelegationNotChecked);
        assert_eq!(note.severity, Severity::Info);
        assert_eq!(chain_diagnostic(broken).severity, Severity::Error);
    }
}
