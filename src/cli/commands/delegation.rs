//! `mcdns check --delegation`: queries the servers of the parent zone and our own, for
//! [`mcdns_model::check::delegation`] to compare.
//!
//! The parent's servers come from `--parent` or from a resolver. Each is queried directly, without recursion, because a
//! resolver would return the zone's own records and not those of the parent.

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
    path::Path,
};

use anyhow::{Context, Result, anyhow, bail};
use hickory_proto::{
    op::{Message, ResponseCode},
    rr::{Name, RData, RecordType, rdata::NS},
};
use mcdns_admin::{answer::mnemonic, select_view};
use mcdns_dns::{self, OwnerName, Rrset, rdata_target};
use mcdns_model::{
    check::{
        Finding, FindingCode, Severity,
        delegation::{self, NameServers, ParentSays, ServerSays, SoaAnswer, ZoneSays},
        with_help,
    },
    collections::{CollectBTree as _, SortedMap, StableSort as _},
};
use mcdns_sites::Sites;
use mcdns_zone::{Entry, Snapshot};
use tokio::task::JoinSet;

use super::{chain_of_trust, dns_client, kube_clients, live, self_check, single_thread_runtime};
use crate::{args, output::Output, settings::Settings};

/// Port on which the servers of a zone listen.
pub(super) const DNS_PORT: u16 = 53;

const RESOLVER_HELP: &str = "name a resolver with --resolver ADDR, or the servers with --parent and --server";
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
            match runtime.block_on(self_check::advised_addresses(&client, &namespace)) {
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

/// The name server addresses that the linked servers advertise.
pub(super) fn addresses_of_other_sites(sites: &Sites) -> BTreeSet<IpAddr> {
    advertised_by_other_sites(sites).flatten().copied().collect_btree()
}

fn advertised_by_other_sites(sites: &Sites) -> impl Iterator<Item = &[IpAddr]> {
    sites.roster.servers().map(|(_, peer)| peer.header().map_or(&[][..], |header| &header.name_servers.addresses[..]))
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
    let parent_servers = dns_client::reachable(parents, output);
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
    let servers = dns_client::reachable(servers, output);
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

/// The servers whose answer passes a test.
pub(super) fn filter_servers<T>(
    servers: Vec<(String, SocketAddr)>,
    responses: &[(String, T)],
    test: fn(&T) -> bool,
) -> Vec<(String, SocketAddr)> {
    servers.into_iter().zip(responses).filter(|(_, (_, response))| test(response)).map(|(server, _)| server).collect()
}

/// Reads the zone's name servers and glue from a snapshot, if it has the zone.
pub(super) fn zone_from_snapshot(apex: &OwnerName, snapshot: &Snapshot) -> Option<ZoneSays> {
    let zone = snapshot.authoritative(apex)?;
    Some(zone_from_entries(apex, |name| zone.entry(name)))
}

/// Reads the zone's name servers and glue from a master file, if the file is for this zone.
pub(super) fn zone_from_file(apex: &OwnerName, path: &Path) -> Option<ZoneSays> {
    let contents = mcdns_sources::master_file::read(path, None).zone.filter(|contents| contents.apex == *apex)?;
    let names: SortedMap<OwnerName, Entry> = contents.names().collect();
    Some(zone_from_entries(apex, |name| names.get(name).cloned()))
}

fn zone_from_entries(apex: &OwnerName, entry: impl Fn(&OwnerName) -> Option<Entry>) -> ZoneSays {
    let rrset = |name: &OwnerName, record_type| {
        let entry = entry(name)?;
        entry.rrsets.into_iter().find(|rrset| rrset.record_type == record_type)
    };
    let addresses = |name: &OwnerName| {
        let mut found = BTreeSet::new();
        for data in rrset(name, mcdns_dns::RecordType::A).iter().flat_map(Rrset::data) {
            found.extend(<[u8; 4]>::try_from(&data[..]).map(IpAddr::from));
        }
        for data in rrset(name, mcdns_dns::RecordType::AAAA).iter().flat_map(Rrset::data) {
            found.extend(<[u8; 16]>::try_from(&data[..]).map(IpAddr::from));
        }
        found
    };
    let name_servers = rrset(apex, mcdns_dns::RecordType::NS);
    let targets = name_servers.iter().flat_map(Rrset::data);
    let targets = targets.filter_map(|data| rdata_target(mcdns_dns::RecordType::NS, data));
    // The caller finds out from the servers whether the zone is signed.
    ZoneSays { name_servers: targets.map(|name| (name.clone(), addresses(&name))).collect_btree(), signed: false }
}

/// Queries all servers concurrently; returns the answers in the order of the servers.
pub(super) async fn query_all<T: Send + 'static, F>(
    servers: Vec<(String, SocketAddr)>,
    query: impl Fn(SocketAddr) -> F,
) -> Vec<(String, T)>
where
    F: Future<Output = T> + Send + 'static,
{
    let mut tasks = JoinSet::new();
    for (index, (name, address)) in servers.into_iter().enumerate() {
        let answer = query(address);
        tasks.spawn(async move { (index, name, answer.await) });
    }
    let mut answers = tasks.join_all().await;
    answers.stable_sort_by_key(|(index, ..)| *index);
    answers.into_iter().map(|(_, name, answer)| (name, answer)).collect()
}

pub(super) async fn query_parent(server: SocketAddr, apex: Name) -> ParentSays {
    let answer = match dns_client::query(server, &apex, RecordType::NS).await {
        Ok(answer) => answer,
        Err(error) => return ParentSays::Silent(format!("{error:#}")),
    };
    match answer.metadata.response_code {
        ResponseCode::NoError => {}
        ResponseCode::NXDomain => return ParentSays::Nothing("NXDOMAIN".to_owned()),
        other => return ParentSays::Silent(format!("it answers {}", mnemonic(other))),
    }
    let names = |records: &[hickory_proto::rr::Record]| -> Vec<OwnerName> {
        let of_apex = records.iter().filter(|record| record.name == apex);
        let targets = of_apex.filter_map(|record| match &record.data {
            RData::NS(NS(name)) => owner_name(name),
            _ => None,
        });
        targets.collect()
    };
    let delegated = names(&answer.authorities);
    if answer.metadata.authoritative && !names(&answer.answers).is_empty() {
        return ParentSays::Itself;
    }
    if delegated.is_empty() {
        return ParentSays::Nothing("no NS".to_owned());
    }
    let mut name_servers: NameServers = delegated.into_iter().map(|name| (name, BTreeSet::new())).collect_btree();
    for record in &answer.additionals {
        let glue = owner_name(&record.name).and_then(|name| name_servers.get_mut(&name));
        if let (Some(glue), Some(address)) = (glue, dns_client::address_of(&record.data)) {
            glue.insert(address);
        }
    }
    match dns_client::query(server, &apex, RecordType::DS).await {
        Ok(answer) => {
            let ds = answer.answers.iter().filter(|record| record.record_type() == RecordType::DS).count();
            ParentSays::Delegates { name_servers, ds }
        }
        Err(error) => ParentSays::Silent(format!("the DS query failed: {error:#}")),
    }
}

pub(super) async fn query_server(server: SocketAddr, apex: Name) -> ServerSays {
    let udp = dns_client::query(server, &apex, RecordType::SOA).await;
    let udp = udp.map(|answer| soa_answer(&apex, &answer)).map_err(|error| format!("{error:#}"));
    let tcp = dns_client::query_tcp(server, &apex, RecordType::SOA).await;
    let tcp = tcp.map(|_| ()).map_err(|error| format!("{error:#}"));
    let name_servers = match &udp {
        Ok(answer) if answer.authoritative => name_servers(server, &apex).await,
        _ => None,
    };
    ServerSays { udp, tcp, name_servers }
}

fn soa_answer(apex: &Name, answer: &Message) -> SoaAnswer {
    let of_apex = answer.answers.iter().filter(|record| record.name == *apex);
    let mut serials = of_apex.filter_map(|record| match &record.data {
        RData::SOA(soa) => Some(soa.serial),
        _ => None,
    });
    SoaAnswer {
        status: mnemonic(answer.metadata.response_code),
        authoritative: answer.metadata.authoritative,
        serial: serials.next(),
    }
}

async fn name_servers(server: SocketAddr, apex: &Name) -> Option<BTreeSet<OwnerName>> {
    let answer = dns_client::query(server, apex, RecordType::NS).await.ok()?;
    let of_apex = answer.answers.iter().filter(|record| record.name == *apex);
    let targets = of_apex.filter_map(|record| match &record.data {
        RData::NS(NS(name)) => owner_name(name),
        _ => None,
    });
    Some(targets.collect_btree())
}

/// Reads the zone's name servers and glue from the first server that answers authoritatively.
async fn zone_from_servers(
    apex: &OwnerName,
    addresses: &[SocketAddr],
    responses: &[(String, ServerSays)],
) -> Option<ZoneSays> {
    let good = addresses.iter().zip(responses).find_map(|(address, (_, response))| {
        let names = response.name_servers.as_ref().filter(|names| !names.is_empty())?;
        Some((*address, names))
    });
    let (server, names) = good?;
    let mut zone = ZoneSays::default();
    for name in names {
        let mut found = BTreeSet::new();
        if let (true, Ok(host)) = (name.is_at_or_below(apex), Name::from_labels(name.labels())) {
            for record_type in [RecordType::A, RecordType::AAAA] {
                let answer = dns_client::query(server, &host, record_type).await;
                let records = answer.iter().flat_map(|answer| &answer.answers);
                found.extend(records.filter_map(|record| dns_client::address_of(&record.data)));
            }
        }
        zone.name_servers.insert(name.clone(), found);
    }
    Some(zone)
}

/// Finds the servers of the parent zone, which is the closest ancestor with NS records.
pub(super) async fn servers_of_parent(
    resolver: Option<SocketAddr>,
    apex: &OwnerName,
) -> Result<Vec<(String, SocketAddr)>> {
    let resolver = resolver.context("no resolver is configured")?;
    let mut above = apex.parent();
    while let Some(parent) = above {
        let name = Name::from_labels(parent.labels()).context("the name cannot be queried")?;
        let found = dns_client::resolve_name_servers_strictly(resolver, &name)
            .await
            .with_context(|| format!("the resolver {resolver} cannot find the servers of {parent}"))?;
        let names: NameServers = found
            .iter()
            .filter_map(|data| match data {
                RData::NS(NS(name)) => Some((owner_name(name)?, BTreeSet::new())),
                _ => None,
            })
            .collect_btree();
        if !names.is_empty() {
            let servers = resolve_servers(Some(resolver), apex, &names, &mut Vec::new()).await?;
            if servers.is_empty() {
                bail!("no server of {parent} has an address");
            }
            return Ok(servers);
        }
        above = parent.parent();
    }
    bail!("the parent of {apex} cannot be found")
}

/// Returns every address of the name servers, from the glue or else from a resolver. Adds the servers without any
/// address to `unresolved`.
async fn resolve_servers(
    resolver: Option<SocketAddr>,
    apex: &OwnerName,
    known: &NameServers,
    unresolved: &mut Vec<OwnerName>,
) -> Result<Vec<(String, SocketAddr)>> {
    let mut servers = Vec::new();
    for (name, addresses) in known {
        let mut addresses = addresses.clone();
        if addresses.is_empty() && !name.is_at_or_below(apex) {
            let help = || with_help(format!("{name} is outside {apex}, and no resolver is configured"), RESOLVER_HELP);
            let host = Name::from_labels(name.labels()).context("the name cannot be queried")?;
            addresses.extend(dns_client::addresses(resolver.with_context(help)?, &host).await);
        }
        if addresses.is_empty() {
            unresolved.push(name.clone());
        }
        let named = |address| (format!("{name} ({address})"), SocketAddr::new(address, DNS_PORT));
        servers.extend(addresses.into_iter().map(named));
    }
    Ok(servers)
}

fn owner_name(name: &Name) -> Option<OwnerName> {
    OwnerName::parse(&name.to_ascii()).ok()
}

#[cfg(test)]
mod tests {
    use hickory_proto::{
        op::MessageType,
        rr::{
            Record,
            rdata::{A, CNAME},
        },
    };
    use tokio::net::UdpSocket;

    use super::*;

    /// What a resolver answers if `apps.example` is a CNAME to the apex of another zone.
    fn answers(name: &str, record_type: RecordType) -> Vec<Record> {
        let parse = |text: &str| Name::from_ascii(text).expect("a name");
        let record = |owner: &str, data: RData| Record::from_rdata(parse(owner), 60, data);
        match (name, record_type) {
            ("apps.example.", RecordType::NS) => vec![
                record(name, RData::CNAME(CNAME(parse("other.test.")))),
                record("other.test.", RData::NS(NS(parse("ns.other.test.")))),
            ],
            ("example.", RecordType::NS) => vec![record(name, RData::NS(NS(parse("ns.example."))))],
            (_, RecordType::A) => vec![record(name, RData::A(A::new(127, 0, 0, 1)))],
            _ => Vec::new(),
        }
    }

    #[tokio::test]
    async fn the_target_of_a_cname_above_the_zone_is_not_its_parent() {
        let socket = UdpSocket::bind("127.0.0.1:0").await.expect("a port");
        let resolver = socket.local_addr().expect("an address");
        tokio::spawn(async move {
            let mut buffer = [0; 512];
            while let Ok((length, client)) = socket.recv_from(&mut buffer).await {
                let mut message = Message::from_vec(&buffer[..length]).expect("a query");
                message.metadata.message_type = MessageType::Response;
                message.answers = answers(&message.queries[0].name().to_ascii(), message.queries[0].query_type());
                socket.send_to(&message.to_vec().expect("a response"), client).await.expect("a client");
            }
        });
        let apex = OwnerName::parse("gslb.apps.example").expect("a name");
        let servers = servers_of_parent(Some(resolver), &apex).await.expect("the parent's servers");
        let names: Vec<_> = servers.into_iter().map(|(name, _)| name).collect();
        assert_eq!(names, ["ns.example (127.0.0.1)"]);
    }
}
