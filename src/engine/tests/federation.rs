//! An engine that is loaded from short texts, and shows its results as text.

use std::{collections::BTreeMap, net::IpAddr, sync::Arc};

use builders::{base_objects, host_object, service_record};
use mcdns_dns::{OwnerName, Rrset, Serial, Soa, display_rdata, parse_rdata_text};
use mcdns_engine::{EndpointRrset, Engine, Options, RecordCondition, Setup, StaticZone, Update, ZoneOptions};
use mcdns_model::{
    IngressRecordFact, NamespacedName, Observation, RecordId, RecordKind, Resource, ResourceKind, ServiceRecordFact,
    Timestamp,
};

/// The prefix that test cases abbreviate as `P`.
pub(crate) const PREFIX: &str = "nginx.test.galactic.svc";

/// An engine and its clock.
pub(crate) struct Federation {
    pub(crate) engine: Engine,
    pub(crate) now: Option<Timestamp>,
}

impl Default for Federation {
    fn default() -> Self {
        Self::with(Options { advertise: vec![IpAddr::from([192, 0, 2, 53])], ..Options::default() })
    }
}

impl Federation {
    pub(crate) fn with(options: Options) -> Self {
        Self { engine: Engine::new(Setup { options, ..Setup::default() }), now: None }
    }

    /// A federation with the [`base_objects`] of `text`.
    pub(crate) fn of(text: &str) -> Self {
        let mut federation = Self::default();
        federation.load(base_objects(text));
        federation
    }

    #[allow(clippy::needless_pass_by_value, reason = "tables write `vec![…]`, which reads better without a reference")]
    pub(crate) fn load(&mut self, observations: Vec<Observation>) -> Update {
        let update = self.engine.step(&observations, self.now);
        assert_eq!(update.refused, []);
        update
    }

    pub(crate) fn service_record(mut self, spec: ServiceRecordFact) -> Self {
        self.load(vec![service_record("test", "nginx", spec)]);
        self
    }

    pub(crate) fn ingress_record(mut self, hosts: &[&str], ttl: i64) -> Self {
        let hosts = hosts.iter().map(|&host| host.to_owned()).collect();
        let fact = Resource::IngressRecord(IngressRecordFact { hosts, ttl });
        self.load(vec![host_object(ResourceKind::IngressRecord, "test", "nginx", fact)]);
        self
    }

    /// The DNSEndpoint of test/nginx, a line each: `name TTL TYPE target... [serviceName]`.
    pub(crate) fn endpoints(&self, kind: RecordKind) -> Vec<String> {
        let key = RecordId::object(kind, NamespacedName::new("test", "nginx"));
        let endpoints = self.engine.default_view().endpoints_of(&key).expect("the record is there");
        let line = |endpoint: EndpointRrset| {
            let label = endpoint.service_name.map_or_default(|name| format!(" [{name}]"));
            let targets = endpoint.targets.join(" ");
            format!("{} {} {} {targets}{label}", endpoint.owner, endpoint.ttl, endpoint.record_type)
        };
        endpoints.into_iter().map(line).collect()
    }

    /// Status of test/nginx: the domain, then `cluster region/zone+zone: load balancer`.
    pub(crate) fn status(&self, kind: RecordKind) -> Vec<String> {
        let status = self.engine.inspect().status_of(&RecordId::object(kind, NamespacedName::new("test", "nginx")));
        let status = status.expect("the record is there");
        let mut lines = vec![status.domain.unwrap_or_else(|| "no domain".to_owned())];
        for entry in status.clusters {
            let items = entry.items.iter().map(|item| {
                let fields = [&item.ip, &item.hostname];
                fields.into_iter().flatten().map(ToString::to_string).collect::<Vec<_>>().join("+")
            });
            let items = items.collect::<Vec<_>>().join(", ");
            let zones = entry.availability_zones.join("+");
            lines.push(format!("{} {}/{zones}: {items}", entry.cluster, entry.region.as_deref().unwrap_or("")));
        }
        lines
    }

    /// `Type:Reason` of each condition of test/nginx, with `!` before a false one.
    pub(crate) fn conditions(&self, kind: RecordKind) -> String {
        let status = self.engine.inspect().status_of(&RecordId::object(kind, NamespacedName::new("test", "nginx")));
        let conditions = status.expect("the record is there").conditions;
        let text = |one: &RecordCondition| {
            let status = if one.status { "" } else { "!" };
            format!("{status}{}:{}", one.condition_type, one.reason)
        };
        conditions.iter().map(text).collect::<Vec<_>>().join(" ")
    }

    pub(crate) fn message(&self, kind: RecordKind, condition_type: &str) -> String {
        let status = self.engine.inspect().status_of(&RecordId::object(kind, NamespacedName::new("test", "nginx")));
        let mut conditions = status.expect("the record is there").conditions.into_iter();
        conditions.find(|one| one.condition_type == condition_type).expect("always present").message
    }

    /// Codes of all findings.
    pub(crate) fn findings(&self) -> Vec<String> {
        self.engine.inspect().diagnose().iter().map(|finding| finding.code.as_str().to_owned()).collect()
    }

    /// All findings as they are printed.
    pub(crate) fn report(&self) -> String {
        self.engine.inspect().diagnose().iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
    }

    /// What is served at one name, as `TYPE data`, without NS.
    pub(crate) fn rrsets_at(&self, name: &str) -> Vec<String> {
        let lines = self.served();
        let rrsets = lines.iter().filter_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.split_once(' '));
        rrsets.map(|(_, rrset)| rrset.to_owned()).filter(|rrset| !rrset.starts_with("NS ")).collect()
    }

    /// One line for each served RRset, including the CNAMEs of empty levels but not the zone's name servers.
    pub(crate) fn served(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for zone in self.engine.default_view().snapshot().zones() {
            for (name, rrsets) in zone.expanded() {
                if name == *zone.apex() && rrsets.len() == 1 || name.to_string().starts_with("ns1.") {
                    continue;
                }
                for rrset in rrsets {
                    let mut data: Vec<String> =
                        rrset.data().iter().map(|data| display_rdata(rrset.record_type, data)).collect();
                    data.sort();
                    lines.push(format!("{name} {} {} {}", rrset.ttl, rrset.record_type, data.join(" ")));
                }
            }
        }
        lines
    }
}

/// Splits an expected text into lines, and expands `P`.
pub(crate) fn lines(text: &str) -> Vec<String> {
    text.lines().map(str::trim).filter(|line| !line.is_empty()).map(expand).collect()
}

fn expand(line: &str) -> String {
    let words = line.split(' ').map(|word| match word.strip_prefix("P.") {
        Some(rest) => format!("{PREFIX}.{rest}"),
        None => word.to_owned(),
    });
    words.collect::<Vec<_>>().join(" ")
}

/// Options with static records for a zone, each written as `owner type data`.
pub(crate) fn with_static(apex: &str, lines: &[&str]) -> Options {
    let name = |text: &str| OwnerName::parse(text).expect("a name");
    let mut names = BTreeMap::<_, Vec<_>>::new();
    for line in lines {
        let words: Vec<&str> = line.splitn(3, ' ').collect();
        let record_type = words[1].parse().expect("a type");
        let data = parse_rdata_text(record_type, words[2], &OwnerName::root()).expect("record data");
        names.entry(name(words[0])).or_default().push(Rrset::new(record_type, 60, vec![data]));
    }
    let (primary, contact) = (name("ns.example.net"), name("admin.example.net"));
    let soa = Soa { primary, contact, serial: Serial(1), refresh: 1, retry: 1, expire: 1, negative_ttl: 1, ttl: 1 };
    let zone = ZoneOptions { static_zone: Some(Arc::new(StaticZone { soa, names })), ..ZoneOptions::new(name(apex)) };
    Options { zones: vec![zone], ..Federation::default().engine.facts().options().clone() }
}
