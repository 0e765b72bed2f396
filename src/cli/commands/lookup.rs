//! `mcdns lookup`: asks every server of a zone the same question and compares the answers.

use std::{
    collections::BTreeMap,
    net::{Ipv4Addr, SocketAddr},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail};
use futures::future::try_join_all;
use hickory_proto::rr::{self, Name, RData};
use mcdns_admin::answer::{Received, UNREADABLE, mnemonic};
use mcdns_dns::{OwnerName, RecordType};
use mcdns_serve::Service;

use super::{Outcome, ask, live, small_runtime};
use crate::{
    args::command_line::{CommandLine, LookupArguments},
    output::{Output, Paint},
    settings::Settings,
};

/// A record that one server sends this often and another never is a disagreement. If both chose alike, that would
/// happen with a probability of one in 500,000.
const SIGNIFICANT: usize = 20;
/// Most queries per server that sample an answer.
const MAX_SAMPLES: u8 = 250;
/// Sampling of distant servers ends after this time, once each has answered [`SIGNIFICANT`] times.
const SAMPLING_TIME: Duration = Duration::from_secs(5);

/// What to ask, and whom.
#[derive(Debug)]
struct Lookup {
    name: Name,
    types: Vec<RecordType>,
    /// Servers to ask; those of the zone when empty.
    servers: Vec<SocketAddr>,
    /// Print one line per address, like `dig +short`.
    short: bool,
    /// Whether REFUSED counts as success.
    allow_refused: bool,
}

/// Asks, compares and prints.
pub(super) fn lookup(
    LookupArguments { command: wanted, allow_refused }: &LookupArguments,
    arguments: &CommandLine,
    settings: &Settings,
    output: Output,
) -> Result<Outcome> {
    let mut servers = wanted.server.clone();
    if servers.is_empty() && arguments.settings_file().is_some() {
        let plain = settings.listen.value.iter().filter(|listener| listener.service == Service::Plain);
        servers.extend(plain.map(|listener| listener.address));
    }
    if servers.is_empty() && live::is_meant(&wanted.host) {
        match live::name_servers(&wanted.host, &wanted.name, settings, output) {
            Ok(found) => servers = found,
            // Run as a plug-in without flags: the zone's name servers can be found without a host.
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
    let lookup = Lookup { name, types, servers, short, allow_refused: *allow_refused };
    small_runtime()?.block_on(lookup.run(output))
}

/// What one server said.
#[derive(Debug)]
struct Said {
    /// RCODE, or why there is no answer.
    status: String,
    /// False if it could not be reached, or gave no answer that can be read.
    is_answer: bool,
    /// Records of the answer section.
    records: Vec<Received>,
}

impl Said {
    /// The answer without order and TTL, which may differ between servers that agree, as may the case of names.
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
            let mut answers: Vec<(SocketAddr, Said, Duration)> = Vec::new();
            for &server in &servers {
                let started = Instant::now();
                let said = ask(None, server, name, record_type).await;
                let said = said.unwrap_or_else(|error| Said {
                    status: format!("{error:#}"),
                    is_answer: false,
                    records: Vec::new(),
                });
                answers.push((server, said, started.elapsed()));
            }
            let mut groups: BTreeMap<_, Vec<SocketAddr>> = BTreeMap::new();
            for (server, said, _) in answers.iter().filter(|(_, said, _)| said.is_answer) {
                groups.entry(said.content()).or_default().push(*server);
            }
            let answering: Vec<SocketAddr> = groups.values().flatten().copied().collect();
            let may_be_steered = matches!(record_type, RecordType::A | RecordType::AAAA)
                && groups.keys().all(|(status, _)| *status == "NOERROR");
            if groups.len() > 1 && may_be_steered && self.vary_alike(&answering, record_type).await {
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
            for (server, said, _) in &answers {
                if self.short && said.status != "NOERROR" {
                    output.say(&format!("{name} {record_type}: {server}: {}", said.status));
                }
            }
            if answers.iter().any(|(_, said, _)| !said.is_answer)
                || !answers.iter().any(|(_, said, _)| self.is_success(&said.status))
            {
                outcome = Outcome::Findings;
            }
            lines.extend(short_lines(&answers));
            rows.extend(
                answers
                    .iter()
                    .flat_map(|(server, said, took)| rows_of(output, *server, name, record_type, said, *took)),
            );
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
    async fn vary_alike(&self, servers: &[SocketAddr], record_type: RecordType) -> bool {
        let mut counts: BTreeMap<_, Vec<usize>> = BTreeMap::new();
        let started = Instant::now();
        for round in 0..MAX_SAMPLES {
            // Servers may see different source addresses, so each round names one client, from the range of RFC 2544.
            let client = Some(Ipv4Addr::new(198, 18, round, 0));
            let answers = try_join_all(servers.iter().map(|server| ask(client, *server, &self.name, record_type)));
            let Ok(answers) = answers.await else { return false };
            if answers.iter().any(|said| said.status != "NOERROR") {
                return false;
            }
            for (index, said) in answers.into_iter().enumerate() {
                for Received { owner, record_type, data, .. } in said.records {
                    counts.entry((owner, record_type, data)).or_insert_with(|| vec![0; servers.len()])[index] += 1;
                }
            }
            let is_one_sided =
                |counts: &Vec<usize>| counts.contains(&0) && counts.iter().any(|count| *count >= SIGNIFICANT);
            if counts.values().any(is_one_sided) {
                return false;
            }
            if usize::from(round) >= SIGNIFICANT && started.elapsed() > SAMPLING_TIME {
                break;
            }
        }
        true
    }
}

/// The data of the first server that answered, as `dig +short` prints it.
fn short_lines(answers: &[(SocketAddr, Said, Duration)]) -> Vec<String> {
    let first = answers.iter().find(|(_, said, _)| !said.records.is_empty());
    first.map_or_else(Vec::new, |(_, said, _)| said.records.iter().map(|record| record.data.clone()).collect())
}

fn rows_of(
    output: Output,
    server: SocketAddr,
    name: &Name,
    asked: RecordType,
    said: &Said,
    took: Duration,
) -> Vec<Vec<String>> {
    let status = said.status.clone();
    let paint = if status == "NOERROR" { Paint::Good } else { Paint::Odd };
    let status = output.paint(paint, &status);
    if said.records.is_empty() {
        let nothing = format!("no {asked} ({} ms)", took.as_millis());
        return vec![vec![server.to_string(), status, name.to_ascii(), String::new(), asked.to_string(), nothing]];
    }
    let row = |Received { owner, ttl, record_type, data }: &Received| {
        let (ttl, record_type) = (ttl.to_string(), record_type.to_string());
        vec![server.to_string(), status.clone(), owner.fqdn(), ttl, record_type, data.clone()]
    };
    said.records.iter().map(row).collect()
}

/// Asks one server: UDP, and TCP where the answer is truncated.
async fn ask(client: Option<Ipv4Addr>, server: SocketAddr, name: &Name, record_type: RecordType) -> Result<Said> {
    let answer = ask::ask_for(client, server, name, rr::RecordType::from(record_type.0)).await?;
    let records = Received::read_answers(&answer).map_err(anyhow::Error::from_boxed).context(UNREADABLE)?;
    Ok(Said { status: mnemonic(answer.response_code), is_answer: true, records })
}

/// The addresses of all servers of the zone that a name is in, found with the system's resolver.
async fn servers_of(name: &Name, output: Output) -> Result<Vec<SocketAddr>> {
    let help = "name a server with --server ADDR:PORT (the demo listens on 127.0.0.1:5300)";
    let resolver =
        ask::system_resolver().with_context(|| format!("no resolver is configured on this machine\n  help: {help}"))?;
    let mut apex = name.clone();
    let names = loop {
        let found = ask::recurse(resolver, &apex, rr::RecordType::NS).await;
        let found = found.with_context(|| format!("the servers of {name} cannot be found\n  help: {help}"))?;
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
            bail!("the servers of {name} cannot be found\n  help: {help}");
        }
        apex = apex.base_name();
    };
    let mut servers = Vec::new();
    for server in names {
        servers.extend(ask::addresses(resolver, &server).await.into_iter().map(|address| SocketAddr::new(address, 53)));
    }
    servers.sort();
    servers.dedup();
    if servers.is_empty() {
        bail!("no server of {apex} has an address\n  help: {help}");
    }
    let servers = servers.into_iter().map(|server| (server.to_string(), server)).collect();
    let servers: Vec<SocketAddr> = ask::reachable(servers, output).into_iter().map(|(_, server)| server).collect();
    if servers.is_empty() {
        bail!("this machine has no route to any server of {apex}\n  help: {help}");
    }
    Ok(servers)
}
