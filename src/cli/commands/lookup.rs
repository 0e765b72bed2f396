//! `mcdns lookup`: asks every server of a zone the same question and compares the answers.

use std::{
    net::{Ipv4Addr, SocketAddr},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail};
use futures::future::try_join_all;
use hickory_proto::rr::{self, Name, RData};
use mcdns_admin::answer::{Received, UNREADABLE, mnemonic};
use mcdns_daemon::dns_client;
use mcdns_dns::{OwnerName, RecordType};
use mcdns_model::{
    check::with_help,
    collections::{SortedMap, StableSort as _},
    command, help,
};
use mcdns_serve::Service;

use super::{Outcome, live, reachable, single_thread_runtime};
use crate::{
    args::{self, command_line::CommandLine},
    output::{Output, Paint},
    settings::Settings,
};

/// Servers disagree if one returns a record this many times and another never does. If both chose from the same
/// distribution, the probability of that would be one in 500,000.
const DISAGREEMENT_THRESHOLD: usize = 20;
/// The maximum number of queries per server when answers are sampled.
const MAX_SAMPLES: u8 = 250;
/// Sampling of distant servers ends after this time, once each has answered [`DISAGREEMENT_THRESHOLD`] times.
const SAMPLING_TIME: Duration = Duration::from_secs(5);

/// The queries to send, and the servers to send them to.
#[derive(Debug)]
struct Lookup {
    name: Name,
    types: Vec<RecordType>,
    /// The servers to query. If this is empty, the zone's name servers are looked up.
    servers: Vec<SocketAddr>,
    /// Print one line per address, like `dig +short`.
    short: bool,
    /// Whether REFUSED counts as success.
    allow_refused: bool,
    /// The zone of the Domain that has the name, if a host cluster was read.
    zone: Option<OwnerName>,
}

/// Queries the servers, compares their responses and prints them.
pub(super) fn lookup(
    wanted: &args::Lookup,
    arguments: &CommandLine,
    settings: &Settings,
    output: Output,
) -> Result<Outcome> {
    let mut servers = wanted.server.clone();
    let mut zone = None;
    if servers.is_empty() && arguments.settings_file().is_some() {
        let plain = settings.listen.value.iter().filter(|listener| listener.service == Service::Plain);
        servers.extend(plain.map(|listener| listener.address));
    }
    if servers.is_empty() && live::is_requested(&wanted.host) {
        match live::name_servers(&wanted.host, &wanted.name, settings, output) {
            Ok(found) => (servers, zone) = found,
            // As a kubectl plugin without flags, fall back to finding the name servers through DNS.
            Err(_) if wanted.host.kubeconfig.is_none() && wanted.host.context.is_none() => {}
            Err(error) => return Err(error),
        }
    }
    let types = match wanted.record_type {
        Some(record_type) => vec![record_type],
        None => vec![RecordType::A, RecordType::AAAA],
    };
    let name = Name::from_labels(wanted.name.labels()).context("the name cannot be queried")?;
    let short = wanted.short || !output.is_terminal() && !wanted.table;
    let lookup = Lookup { name, types, servers, short, allow_refused: wanted.allow_refused, zone };
    single_thread_runtime()?.block_on(lookup.run(output))
}

/// The response of one server.
#[derive(Debug)]
struct Response {
    /// RCODE, or why there is no answer.
    status: String,
    /// False if the server was unreachable or its response was malformed.
    is_answer: bool,
    /// Records of the answer section.
    records: Vec<Received>,
}

impl Response {
    /// The response in a comparable form. Servers that agree may still differ in order, TTLs and the case of names.
    fn content(&self) -> (&str, Vec<(&OwnerName, RecordType, &str)>) {
        let mut records: Vec<_> =
            self.records.iter().map(|record| (&record.owner, record.record_type, record.data.as_str())).collect();
        records.sort_unstable();
        (self.status.as_str(), records)
    }
}

impl Lookup {
    async fn run(&self, output: Output) -> Result<Outcome> {
        let name = &self.name;
        let servers = if self.servers.is_empty() { servers_of(name, output).await? } else { self.servers.clone() };
        let mut outcome = Outcome::Fine;
        let mut rows = Vec::new();
        let mut lines = Vec::new();
        for &record_type in &self.types {
            let mut answers: Vec<(SocketAddr, Response, Duration)> = Vec::new();
            for &server in &servers {
                let started = Instant::now();
                let response = query(None, server, name, record_type).await;
                let response = response.unwrap_or_else(|error| Response {
                    status: format!("{error:#}"),
                    is_answer: false,
                    records: Vec::new(),
                });
                answers.push((server, response, started.elapsed()));
            }
            let mut groups: SortedMap<_, Vec<SocketAddr>> = SortedMap::new();
            for (server, response, _) in answers.iter().filter(|(_, response, _)| response.is_answer) {
                groups.entry(response.content()).or_default().push(*server);
            }
            let answering: Vec<SocketAddr> = groups.values().flatten().copied().collect();
            let may_be_steered = matches!(record_type, RecordType::A | RecordType::AAAA)
                && groups.keys().all(|(status, _)| *status == "NOERROR");
            if groups.len() > 1 && may_be_steered && self.have_same_candidates(&answering, record_type).await {
                output.say(&format!(
                    "{name} {record_type}: answers vary by query or client, and do so alike on all servers"
                ));
            } else if groups.len() > 1 {
                outcome = Outcome::Findings;
                output.say(&format!("{name} {record_type}: the servers do not agree"));
                for ((status, records), servers) in &groups {
                    let servers: Vec<String> = servers.iter().map(ToString::to_string).collect();
                    let data: Vec<&str> = records.iter().map(|(_, _, data)| *data).collect();
                    output.say(&format!("  {}: {status} {}", servers.join(", "), data.join(" ")));
                }
            }
            // A pipe gets only data, so the reason for missing data goes to standard error.
            for (server, response, _) in &answers {
                if self.short && response.status != "NOERROR" {
                    output.say(&format!("{name} {record_type}: {server}: {}", response.status));
                }
            }
            if answers.iter().any(|(_, response, _)| !response.is_answer)
                || !answers.iter().any(|(_, response, _)| self.is_success(&response.status))
            {
                outcome = Outcome::Findings;
            }
            if let Some(zone) = &self.zone
                && self.servers.is_empty()
                && outcome == Outcome::Fine
                && answers.iter().all(|(_, response, _)| response.status == "NXDOMAIN")
            {
                outcome = Outcome::Findings;
                output.advise(
                    &format!(
                        "the Domain of {zone} has no nameServer, so the public servers were asked, which may not have \
                         its names"
                    ),
                    help!(
                        "for a private zone, name its server with --server; {} asks mcdns",
                        command!("mcdns explain {}", name)
                    ),
                );
            }
            lines.extend(short_lines(&answers));
            rows.extend(answers.iter().flat_map(|(server, response, elapsed)| {
                rows_of(output, *server, name, record_type, response, *elapsed)
            }));
        }
        if self.short {
            output.print(&lines.into_iter().map(|line| line + "\n").collect::<String>())?;
        } else {
            output.print(&output.table(&["SERVER", "STATUS", "NAME", "TTL", "TYPE", "DATA"], &rows))?;
        }
        Ok(outcome)
    }

    fn is_success(&self, status: &str) -> bool {
        matches!(status, "NOERROR" | "NXDOMAIN") || self.allow_refused && status == "REFUSED"
    }

    /// Samples the answers of the servers, and returns whether they all choose from the same records.
    async fn have_same_candidates(&self, servers: &[SocketAddr], record_type: RecordType) -> bool {
        let mut counts: SortedMap<_, Vec<usize>> = SortedMap::new();
        let started = Instant::now();
        for round in 0..MAX_SAMPLES {
            // Servers may see different source addresses, so each round sends all of them the same EDNS Client Subnet,
            // from the benchmarking range of RFC 2544.
            let client = Some(Ipv4Addr::new(198, 18, round, 0));
            let answers = try_join_all(servers.iter().map(|server| query(client, *server, &self.name, record_type)));
            let Ok(answers) = answers.await else { return false };
            if answers.iter().any(|response| response.status != "NOERROR") {
                return false;
            }
            for (index, response) in answers.into_iter().enumerate() {
                for Received { owner, record_type, data, .. } in response.records {
                    counts.entry((owner, record_type, data)).or_insert_with(|| vec![0; servers.len()])[index] += 1;
                }
            }
            let is_one_sided = |counts: &Vec<usize>| {
                counts.contains(&0) && counts.iter().any(|count| *count >= DISAGREEMENT_THRESHOLD)
            };
            if counts.values().any(is_one_sided) {
                return false;
            }
            if usize::from(round) >= DISAGREEMENT_THRESHOLD && started.elapsed() > SAMPLING_TIME {
                break;
            }
        }
        true
    }
}

/// The data of the first server that answered, as `dig +short` prints it.
fn short_lines(answers: &[(SocketAddr, Response, Duration)]) -> Vec<String> {
    let first = answers.iter().find(|(_, response, _)| !response.records.is_empty());
    first.map_or_else(Vec::new, |(_, response, _)| response.records.iter().map(|record| record.data.clone()).collect())
}

fn rows_of(
    output: Output,
    server: SocketAddr,
    name: &Name,
    asked: RecordType,
    response: &Response,
    elapsed: Duration,
) -> Vec<Vec<String>> {
    let status = response.status.clone();
    let paint = if status == "NOERROR" { Paint::Good } else { Paint::Odd };
    let status = output.paint(paint, &status);
    if response.records.is_empty() {
        let nothing = format!("no {asked} ({} ms)", elapsed.as_millis());
        return vec![vec![server.to_string(), status, name.to_ascii(), String::new(), asked.to_string(), nothing]];
    }
    let row = |Received { owner, ttl, record_type, data }: &Received| {
        let ttl = ttl.to_string();
        let record_type = record_type.to_string();
        vec![server.to_string(), status.clone(), owner.fqdn(), ttl, record_type, data.clone()]
    };
    response.records.iter().map(row).collect()
}

/// Queries one server and parses its answer section.
async fn query(client: Option<Ipv4Addr>, server: SocketAddr, name: &Name, record_type: RecordType) -> Result<Response> {
    let answer = dns_client::query_for_client(client, server, name, rr::RecordType::from(record_type.0)).await?;
    let records = Received::read_answers(&answer).map_err(anyhow::Error::from_boxed).context(UNREADABLE)?;
    Ok(Response { status: mnemonic(answer.response_code), is_answer: true, records })
}

/// The addresses of all servers of the zone that a name is in, found with the system's resolver.
async fn servers_of(name: &Name, output: Output) -> Result<Vec<SocketAddr>> {
    let help = "name a server with --server ADDR:PORT (the demo listens on 127.0.0.1:5300)";
    let resolver =
        dns_client::system_resolver().with_context(|| with_help("no resolver is configured on this machine", help))?;
    let mut apex = name.clone();
    let names = loop {
        let found = dns_client::resolve_name_servers(resolver, &apex).await;
        let found = found.with_context(|| with_help(format!("the servers of {name} cannot be found"), help))?;
        let targets: Vec<Name> = found
            .into_iter()
            .filter_map(|data| match data {
                RData::NS(server) => Some(server.0),
                _ => None,
            })
            .collect();
        if !targets.is_empty() {
            break targets;
        }
        if apex.is_root() {
            bail!(with_help(format!("the servers of {name} cannot be found"), help));
        }
        apex = apex.base_name();
    };
    let mut servers = Vec::new();
    for server in names {
        servers.extend(
            dns_client::addresses(resolver, &server).await.into_iter().map(|address| SocketAddr::new(address, 53)),
        );
    }
    servers.stable_sort();
    servers.dedup();
    if servers.is_empty() {
        bail!(with_help(format!("no server of {apex} has an address"), help));
    }
    let servers = servers.into_iter().map(|server| (server.to_string(), server)).collect();
    let servers: Vec<SocketAddr> = reachable(servers, output).into_iter().map(|(_, server)| server).collect();
    if servers.is_empty() {
        bail!(with_help(format!("this machine has no route to any server of {apex}"), help));
    }
    Ok(servers)
}
