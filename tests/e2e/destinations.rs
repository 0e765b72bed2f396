//! Where linked sites publish `example.com`: an etcd with CoreDNS, and the strict fake of Route 53.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    net::{Ipv4Addr, SocketAddr},
    process::Command,
};

use serde_json::{Value, json};
use support::{
    etcd::Etcd,
    free_address,
    process::{Process, logged},
    route53::{Action, RecordSet, Route53},
    watchdog::Scratch,
};

use crate::{Proxy, dns};

/// The destinations, in the order of every pair in this module.
pub const NAMES: [&str; 2] = ["etcd", "Route 53"];

/// Both destinations, outside all regions.
pub struct Destinations {
    /// The fake of Route 53.
    pub route53: Route53,
    /// What publishers connect to.
    pub gates: [Proxy; 2],
    zone: String,
    etcd: Etcd,
    coredns: SocketAddr,
    _process: Process,
    _scratch: Scratch,
}

/// The content of a destination after one write.
#[derive(Debug, Clone, Default)]
pub struct Version {
    /// The site that has the lease.
    pub holder: Option<String>,
    addresses: BTreeMap<String, BTreeSet<String>>,
}

impl Destinations {
    /// Starts them with empty zones.
    pub fn start() -> Self {
        let (etcd, route53, scratch) = (Etcd::spawn(), Route53::start(), Scratch::new("coredns"));
        let (endpoint, coredns) = (SocketAddr::from((Ipv4Addr::LOCALHOST, etcd.port())), free_address());
        let plugins = format!("bind 127.0.0.1\netcd {{\nendpoint http://{endpoint}\n}}");
        let corefile = scratch.file("Corefile");
        fs::write(&corefile, format!("example.com:{} {{\n{plugins}\n}}\n", coredns.port())).expect("a writable file");
        let mut command = Command::new(tools::COREDNS.path());
        let process =
            Process::spawn_group(logged(command.env_clear().arg("-conf").arg(corefile), &scratch.file("log")));
        let api = route53.endpoint().trim_start_matches("http://").parse().expect("an address");
        route53.set_throttling(true);
        let (zone, gates) = (route53.create_zone("example.com", false, &[]), [endpoint, api].map(Proxy::tcp));
        Self { route53, gates, zone, etcd, coredns, _process: process, _scratch: scratch }
    }

    /// The value of the setting `publish`.
    pub fn settings(&self) -> Value {
        let [etcd, route53] = self.gates.each_ref().map(Proxy::url);
        json!({"manager": "test", "to": [
            {"name": "coredns", "zones": ["example.com"], "etcd": {"endpoints": [etcd]}},
            {"name": "aws", "zones": ["example.com"], "route53": {"endpoint": route53, "region": "us-east-1"}}]})
    }

    /// The sorted addresses of a name at CoreDNS and in Route 53.
    pub fn addresses(&self, name: &str) -> [Result<Vec<String>, String>; 2] {
        let in_route53 = Version::of_route53(&self.route53.records(&self.zone)).addresses(name);
        [dns::ask(self.coredns, name).map(|answer| answer.data), Ok(in_route53)]
    }

    /// The sites that have the leases.
    pub fn holders(&self) -> [Option<String>; 2] {
        let in_route53 = Version::of_route53(&self.route53.records(&self.zone));
        [Version::of_etcd(&self.etcd.values_at(0)).holder, in_route53.holder]
    }

    /// The numbers of the current versions.
    pub fn mark(&self) -> [u64; 2] {
        [self.etcd.revision(), self.route53.batches(&self.zone).len() as u64]
    }

    /// The versions at a mark, and every later one.
    pub fn since(&self, mark: [u64; 2]) -> [Vec<Version>; 2] {
        let in_etcd = (mark[0]..=self.etcd.revision()).map(|revision| Version::of_etcd(&self.etcd.values_at(revision)));
        let (mut sets, mut in_route53) = (BTreeMap::new(), Vec::new());
        for (number, batch) in (1..).zip(self.route53.batches(&self.zone)) {
            for change in batch {
                let key = (change.set.name.clone(), change.set.kind.clone(), change.set.set_identifier.clone());
                match change.action {
                    Action::Delete => sets.remove(&key),
                    Action::Create | Action::Upsert => sets.insert(key, change.set),
                };
            }
            if mark[1] <= number {
                in_route53.push(Version::of_route53(sets.values()));
            }
        }
        [in_etcd.collect(), in_route53]
    }
}

impl Version {
    /// The sorted addresses of a name.
    pub fn addresses(&self, name: &str) -> Vec<String> {
        self.addresses.get(name).into_iter().flatten().cloned().collect()
    }

    /// Whether any name has this address.
    pub fn contains(&self, address: &str) -> bool {
        self.addresses.values().any(|addresses| addresses.contains(address))
    }

    fn of_etcd(values: &[Value]) -> Self {
        let mut version = Self::default();
        for value in values {
            if let (Some(name), Some(host)) = (value["group"].as_str(), value["host"].as_str()) {
                version.addresses.entry(name.to_owned()).or_default().insert(host.to_owned());
            }
        }
        Self { holder: values.iter().find_map(|value| holder(&value.to_string())), ..version }
    }

    fn of_route53<'a>(sets: impl IntoIterator<Item = &'a RecordSet>) -> Self {
        let mut version = Self::default();
        for set in sets {
            if set.kind == "A" {
                let name = set.name.trim_end_matches('.').to_owned();
                version.addresses.entry(name).or_default().extend(set.values.iter().cloned());
            }
            version.holder = version.holder.or_else(|| holder(&set.values.concat()));
        }
        version
    }
}

/// The holder, if this is the text of a lease.
fn holder(text: &str) -> Option<String> {
    let (_, rest) = text.split_once("holder")?;
    rest.split(|c: char| !c.is_alphanumeric() && c != '-').find(|word| !word.is_empty()).map(str::to_owned)
}
