//! Queries the servers of a zone and of its parent, for [`mcdns_model::check::delegation`] to compare. The self-check
//! and `mcdns check --delegation` both do that.
//!
//! Each server is queried directly, without recursion, because a resolver would return the zone's own records and not
//! those of the parent.

pub mod chain_of_trust;

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
    path::Path,
};

use anyhow::{Context, Result, bail};
use hickory_proto::{
    op::{Message, ResponseCode},
    rr::{Name, RData, RecordType, rdata::NS},
};
use mcdns_admin::answer::mnemonic;
use mcdns_dns::{OwnerName, Rrset, rdata_target};
use mcdns_model::{
    check::{
        delegation::{NameServers, ParentSays, ServerSays, SoaAnswer, ZoneSays},
        with_help,
    },
    collections::{CollectBTree as _, SortedMap, StableSort as _},
};
use mcdns_sites::Sites;
use mcdns_zone::{Entry, Snapshot};
use tokio::task::JoinSet;

use crate::dns_client;

/// Port on which the servers of a zone listen.
pub(crate) const DNS_PORT: u16 = 53;

/// The help for a failure to find name servers.
pub const RESOLVER_HELP: &str = "name a resolver with --resolver ADDR, or the servers with --parent and --server";

/// The name server addresses that the linked servers advertise.
pub(crate) fn addresses_of_other_sites(sites: &Sites) -> BTreeSet<IpAddr> {
    advertised_by_other_sites(sites).flatten().copied().collect_btree()
}

/// For each linked server, the addresses that it advertises.
pub fn advertised_by_other_sites(sites: &Sites) -> impl Iterator<Item = &[IpAddr]> {
    sites.roster.servers().map(|(_, peer)| peer.header().map_or(&[][..], |header| &header.name_servers.addresses[..]))
}

/// The servers whose answer passes a test.
pub fn filter_servers<T>(
    servers: Vec<(String, SocketAddr)>,
    responses: &[(String, T)],
    test: fn(&T) -> bool,
) -> Vec<(String, SocketAddr)> {
    servers.into_iter().zip(responses).filter(|(_, (_, response))| test(response)).map(|(server, _)| server).collect()
}

/// Reads the zone's name servers and glue from a snapshot, if it has the zone.
pub fn zone_from_snapshot(apex: &OwnerName, snapshot: &Snapshot) -> Option<ZoneSays> {
    let zone = snapshot.authoritative(apex)?;
    Some(zone_from_entries(apex, |name| zone.entry(name)))
}

/// Reads the zone's name servers and glue from a master file, if the file is for this zone.
pub fn zone_from_file(apex: &OwnerName, path: &Path) -> Option<ZoneSays> {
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
pub async fn query_all<T: Send + 'static, F>(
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

/// Asks a server of the parent zone for the delegation.
pub async fn query_parent(server: SocketAddr, apex: Name) -> ParentSays {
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

/// Asks a server of the zone for its SOA and NS records.
pub async fn query_server(server: SocketAddr, apex: Name) -> ServerSays {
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
pub async fn zone_from_servers(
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
pub async fn servers_of_parent(resolver: Option<SocketAddr>, apex: &OwnerName) -> Result<Vec<(String, SocketAddr)>> {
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
pub async fn resolve_servers(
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
