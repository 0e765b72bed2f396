//! Asks every server of the parent zone for the DS of a zone. A resolver could answer from its cache.

use std::net::SocketAddr;

use futures::future::join_all;
use hickory_proto::{
    dnssec::rdata::{DNSSECRData, DS},
    rr::{Name, RData, Record, RecordType},
};
use hickory_resolver::{
    TokioResolver,
    config::{NameServerConfig, ResolveHosts, ResolverConfig},
    net::{NetError, runtime::TokioRuntimeProvider},
};

use super::{keys::ParentView, signer::Signer};

const DNS_PORT: u16 = 53;

/// The addresses of one server, with its name for messages.
type Server = (String, Vec<SocketAddr>);

/// Fails unless each server answers at one of its addresses. `signer` has the old key and the new one.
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
        let records = answer.map_err(|error| format!("the parent's server {server} does not answer: {error}"))?;
        let has = |key: &super::signer::LoadedKey| {
            records
                .iter()
                .filter_map(as_ds)
                .any(|ds| ds.key_tag() == key.ds.key_tag() && ds.covers(apex, &key.dnskey).unwrap_or(false))
        };
        view.has_switched &= signer.keys.iter().map(has).eq([false, true]);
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
    let (mut above, mut servers) = (apex.clone(), Vec::new());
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

async fn ask_server(addresses: &[SocketAddr], apex: &Name) -> Result<Vec<Record>, NetError> {
    // TCP, because a forged answer would retire the old key too early.
    let servers = addresses.iter().map(|address| {
        let mut server = NameServerConfig::tcp(address.ip());
        server.connections.iter_mut().for_each(|connection| connection.port = address.port());
        server
    });
    let config = ResolverConfig::from_name_servers(servers.collect());
    let mut builder = TokioResolver::builder_with_config(config, TokioRuntimeProvider::default());
    let options = builder.options_mut();
    (options.recursion_desired, options.use_hosts_file, options.attempts) = (false, ResolveHosts::Never, 1);
    records(&builder.build()?, apex, RecordType::DS).await
}

async fn records(resolver: &TokioResolver, name: &Name, record_type: RecordType) -> Result<Vec<Record>, NetError> {
    match resolver.lookup(name.clone(), record_type).await {
        Ok(found) => Ok(found.answers().iter().filter(|record| record.name == *name).cloned().collect()),
        Err(error) if error.is_no_records_found() => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}
