//! Asks every server of the parent zone for the DS of a zone. It asks them directly, because a resolver could answer
//! from its cache.

use std::{net::SocketAddr, time::Duration};

use futures::future::join_all;
use hickory_proto::{
    dnssec::rdata::{DNSSECRData, DS},
    op::{Message, Query, ResponseCode},
    rr::{Name, RData, Record, RecordType},
};
use hickory_resolver::{TokioResolver, net::NetError};
use mcdns_serve::rcode_name;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    time::timeout,
};

use super::{keys::ParentView, signer::Signer};

const DNS_PORT: u16 = 53;
const TIMEOUT: Duration = Duration::from_secs(3);

/// The addresses of one server, with its name for messages.
type Server = (String, Vec<SocketAddr>);

/// Checks whether the parent has switched to the DS of the new key, which is the second key of `signer`. Fails unless
/// each server answers at one of its addresses.
pub(super) async fn ask(signer: &Signer, configured: &[SocketAddr]) -> Result<ParentView, String> {
    let apex = signer.apex();
    let servers = match configured {
        [] => find_servers(apex)
            .await
            .map_err(|error| format!("the servers of the parent zone cannot be found: {error}"))?,
        _ => configured.iter().map(|address| (address.to_string(), vec![*address])).collect(),
    };
    let answers = join_all(servers.iter().map(|(_, addresses)| ask_server(addresses, apex))).await;
    let mut view = ParentView { has_switched: true, ttl: 0 };
    for ((server, _), answer) in servers.iter().zip(answers) {
        let records = answer.map_err(|error| format!("the parent's server {server} cannot be asked: {error}"))?;
        let has = |key: &super::signer::LoadedKey| {
            records
                .iter()
                .filter_map(as_ds)
                .any(|ds| ds.key_tag() == key.ds.key_tag() && ds.covers(apex, &key.dnskey).unwrap_or(false))
        };
        view.has_switched &= signer.keys.iter().enumerate().all(|(index, key)| has(key) == (index == 1));
        view.ttl = records.iter().map(|record| record.ttl).fold(view.ttl, u32::max);
    }
    Ok(view)
}

fn as_ds(record: &Record) -> Option<&DS> {
    if let RData::DNSSEC(DNSSECRData::DS(ds)) = &record.data { Some(ds) } else { None }
}

/// The servers of the nearest name above `apex` that has any, according to the resolver of the system.
async fn find_servers(apex: &Name) -> Result<Vec<Server>, NetError> {
    let resolver = TokioResolver::builder_tokio()?.build()?;
    let mut above = apex.clone();
    let mut servers = Vec::new();
    while servers.is_empty() && !above.is_root() {
        above = above.base_name();
        for record in records(&resolver, &above, RecordType::NS).await? {
            let RData::NS(server) = record.data else { continue };
            let addresses = resolver.lookup_ip(server.0.clone()).await?;
            servers.push((server.to_string(), addresses.iter().map(|ip| SocketAddr::new(ip, DNS_PORT)).collect()));
        }
    }
    if servers.is_empty() { Err("no name above the zone has NS records".into()) } else { Ok(servers) }
}

/// Tries the addresses in turn.
async fn ask_server(addresses: &[SocketAddr], apex: &Name) -> Result<Vec<Record>, NetError> {
    let mut result = Err("it has no address".into());
    for address in addresses {
        result = timeout(TIMEOUT, ask_address(*address, apex)).await.unwrap_or(Err(NetError::Timeout));
        if result.is_ok() {
            break;
        }
    }
    result
}

/// Queries one address for the DS records. It uses TCP, because a forged UDP answer would retire the old key too early.
async fn ask_address(address: SocketAddr, apex: &Name) -> Result<Vec<Record>, NetError> {
    let mut query = Message::query();
    query.add_query(Query::query(apex.clone(), RecordType::DS));
    let query = query.to_vec()?;
    let mut stream = TcpStream::connect(address).await?;
    stream.write_all(&[&u16::try_from(query.len()).unwrap_or_default().to_be_bytes(), &query[..]].concat()).await?;
    let mut answer = vec![0; stream.read_u16().await?.into()];
    stream.read_exact(&mut answer).await?;
    let answer = Message::from_vec(&answer).map_err(|error| error.to_string())?;
    match answer.response_code {
        ResponseCode::NoError if answer.authoritative => Ok(answer.answers),
        code => Err(format!("it has no authoritative answer ({})", rcode_name(code.into())).into()),
    }
}

async fn records(resolver: &TokioResolver, name: &Name, record_type: RecordType) -> Result<Vec<Record>, NetError> {
    match resolver.lookup(name.clone(), record_type).await {
        Ok(found) => Ok(found.answers().iter().filter(|record| record.name == *name).cloned().collect()),
        Err(error) if error.is_no_records_found() => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}
