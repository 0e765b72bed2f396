//! Builds federations and their objects from short texts.

use std::{collections::BTreeMap, net::IpAddr, sync::Arc};

use mcdns_dns::{OwnerName, Rrset, Serial, Soa, display_rdata, parse_rdata_text};
use mcdns_engine::{EndpointRrset, Engine, Options, RecordCondition, Setup, StaticZone, Update, ZoneOptions};
use mcdns_model::{
    ClusterFact, ClusterName, Condition, ConditionStatus, DomainFact, Endpoint, EndpointEntry, EndpointFamily,
    EndpointsFact, ForeignRrset, HostAddressesFact, IngressRecordFact, LoadBalancerItem, NamespacedName, NodeFact,
    Object, ObjectKey, Observation, PlacementFact, RecordId, RecordKind, Resource, ResourceKind, Routing,
    ServiceRecordFact, Timestamp,
};

pub(crate) const SYSTEM: &str = "kube-federation-system";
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

    /// A federation with the Domain `galactic` for example.com, an address for a9.lb.test, and the clusters in `text`:
    /// `c1 us/us1+us2: 10.20.30.1, a9.lb.test; c2 eu/eu1: -; c3 !eu/eu1: 10.0.0.1`. `!` marks a cluster that is not
    /// Ready, and `-` one without a load balancer. Each load balancer belongs to the Service and the Ingress
    /// test/nginx, and has a ready endpoint.
    pub(crate) fn of(text: &str) -> Self {
        let mut federation = Self::default();
        federation.load(base_objects(text));
        federation
    }

    #[allow(clippy::needless_pass_by_value, reason = "tables write `vec![…]`, which reads better without a reference")]
    pub(crate) fn load(&mut self, observations: Vec<Observation>) -> Update {
        let update = self.engine.load(&observations, self.now);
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
            let label = endpoint.service_name.map(|name| format!(" [{name}]")).unwrap_or_default();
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

/// The observations behind [`Federation::of`].
pub(crate) fn base_objects(text: &str) -> Vec<Observation> {
    let mut observations = vec![domain("galactic", "example.com"), resolves("a9.lb.test", &["10.20.30.3"])];
    for cluster in text.split(';').map(str::trim).filter(|text| !text.is_empty()) {
        let (head, items) = cluster.split_once(':').expect("`cluster region/zones: items`");
        let (name, place) = head.split_once(' ').expect("`cluster region/zones`");
        let (place, status) = match place.strip_prefix('!') {
            Some(place) => (place, ConditionStatus::False),
            None => (place, ConditionStatus::True),
        };
        observations.push(cluster_at(name, place, status));
        observations.push(member(name));
        let items: Vec<&str> = items.split(',').map(str::trim).filter(|item| *item != "-").collect();
        if !items.is_empty() {
            observations.extend(service(name, &items));
            observations.push(ingress(name, &items));
        }
    }
    observations
}

pub(crate) fn gone(key: ObjectKey) -> Observation {
    Observation { key, object: None }
}

pub(crate) fn created(observation: Observation, seconds: i64) -> Observation {
    let object = observation
        .object
        .map(|object| Arc::new(Object { created: Some(Timestamp(seconds * 1000)), ..(*object).clone() }));
    Observation { object, ..observation }
}

pub(crate) fn host_object(kind: ResourceKind, namespace: &str, name: &str, fact: Resource) -> Observation {
    Observation::new(ObjectKey::host(kind, namespace, name), fact)
}

pub(crate) fn domain(name: &str, domain: &str) -> Observation {
    let fact = DomainFact { domain: domain.to_owned(), ..DomainFact::default() };
    host_object(ResourceKind::Domain, SYSTEM, name, Resource::Domain(fact.into()))
}

pub(crate) fn cluster_at(name: &str, place: &str, status: ConditionStatus) -> Observation {
    let (region, zones) = place.split_once('/').expect("`region/zones`");
    let fact = ClusterFact {
        ready: Some(Condition { status, since: None, reason: None }),
        region: (!region.is_empty()).then(|| region.into()),
        availability_zones: zones.split('+').filter(|zone| !zone.is_empty()).map(Into::into).collect(),
        ..ClusterFact::default()
    };
    cluster(name, fact)
}

pub(crate) fn cluster(name: &str, fact: ClusterFact) -> Observation {
    host_object(ResourceKind::Cluster, SYSTEM, name, Resource::Cluster(fact.into()))
}

pub(crate) fn member(cluster: &str) -> Observation {
    Observation::new(ObjectKey::observed_member(&ClusterName::from(cluster)), Resource::Member)
}

pub(crate) fn member_object(cluster: &str, kind: ResourceKind, name: &str, fact: Resource) -> Observation {
    Observation::new(ObjectKey::member(&cluster.into(), kind, "test", name), fact)
}

pub(crate) fn items(texts: &[&str]) -> Vec<LoadBalancerItem> {
    let field = |text: &str| Some(Arc::from(text));
    let item = |text: &&str| match text.split_once('+') {
        Some((ip, hostname)) => LoadBalancerItem { ip: field(ip), hostname: field(hostname) },
        None if text.is_empty() => LoadBalancerItem::default(),
        None if text.parse::<IpAddr>().is_ok() => LoadBalancerItem { ip: field(text), hostname: None },
        None => LoadBalancerItem { ip: None, hostname: field(text) },
    };
    texts.iter().map(item).collect()
}

/// Service test/nginx with a load balancer and one ready endpoint.
pub(crate) fn service(cluster: &str, load_balancer: &[&str]) -> Vec<Observation> {
    vec![service_alone(cluster, load_balancer), slice(cluster, "nginx-1", &[true])]
}

pub(crate) fn service_alone(cluster: &str, load_balancer: &[&str]) -> Observation {
    member_object(cluster, ResourceKind::Service, "nginx", Resource::LoadBalancer(items(load_balancer)))
}

pub(crate) fn ingress(cluster: &str, load_balancer: &[&str]) -> Observation {
    member_object(cluster, ResourceKind::Ingress, "nginx", Resource::LoadBalancer(items(load_balancer)))
}

pub(crate) fn slice(cluster: &str, name: &str, ready: &[bool]) -> Observation {
    member_object(cluster, ResourceKind::EndpointSlice, name, Resource::Endpoints(backends(ready)))
}

pub(crate) fn endpoints(cluster: &str, ready: &[bool]) -> Observation {
    member_object(cluster, ResourceKind::Endpoints, "nginx", Resource::Endpoints(backends(ready)))
}

pub(crate) fn backends(ready: &[bool]) -> EndpointsFact {
    let endpoint = |&ready: &bool| Endpoint { address: Some(IpAddr::from([1, 2, 3, 4])), ready };
    EndpointsFact { service: "nginx".into(), endpoints: ready.iter().map(endpoint).collect() }
}

pub(crate) fn node(cluster: &str, name: &str, region: &str, zone: &str) -> Observation {
    let field = |text: &str| (!text.is_empty()).then(|| Arc::from(text));
    let fact = NodeFact { region: field(region), availability_zone: field(zone) };
    Observation::new(ObjectKey::member(&cluster.into(), ResourceKind::Node, "", name), Resource::Node(fact))
}

pub(crate) fn placement(clusters: Option<&[&str]>) -> Observation {
    let clusters = clusters.map(|clusters| clusters.iter().map(|&name| name.into()).collect());
    let fact = Resource::Placement(PlacementFact { clusters, selector: None });
    host_object(ResourceKind::ServicePlacement, "test", "nginx", fact)
}

pub(crate) fn service_record(namespace: &str, name: &str, spec: ServiceRecordFact) -> Observation {
    let domain_ref = if spec.domain_ref.is_empty() { "galactic".into() } else { spec.domain_ref };
    let fact = Resource::ServiceRecord(ServiceRecordFact { domain_ref, ..spec }.into());
    host_object(ResourceKind::ServiceRecord, namespace, name, fact)
}

pub(crate) fn ingress_record(name: &str, hosts: &[&str]) -> Observation {
    let hosts = hosts.iter().map(|&host| host.to_owned()).collect();
    host_object(ResourceKind::IngressRecord, "test", name, Resource::IngressRecord(IngressRecordFact { hosts, ttl: 0 }))
}

pub(crate) fn resolves(host: &str, addresses: &[&str]) -> Observation {
    let addresses = addresses.iter().map(|address| address.parse().expect("an address")).collect();
    Observation::new(
        ObjectKey::host_addresses(host),
        Resource::HostAddresses(HostAddressesFact { addresses, ttl: None }),
    )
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

/// A DNSEndpoint entry from `owner type ttl target / target | setIdentifier property=value...`.
pub(crate) fn entry(line: &str) -> EndpointEntry {
    let (rrset, routing) = line.split_once(" | ").unwrap_or((line, ""));
    let words: Vec<&str> = rrset.splitn(4, ' ').collect();
    let targets = words.get(3).into_iter().flat_map(|targets| targets.split(" / ")).map(str::to_owned).collect();
    let ttl = words[2].parse().expect("a number");
    let rrset = ForeignRrset { owner: words[0].to_owned(), record_type: words[1].to_owned(), targets, ttl };
    let properties = routing.split(' ').filter_map(|word| word.split_once('='));
    let routing = Routing {
        set_identifier: routing.split(' ').find(|word| !word.contains('=')).unwrap_or_default().to_owned(),
        properties: properties.map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
    };
    EndpointEntry { rrset, routing }
}

/// A DNSEndpoint with one [`entry`] per line.
pub(crate) fn dns_endpoint(namespace: &str, name: &str, lines: &[impl AsRef<str>]) -> Observation {
    let fact = Resource::DnsEndpoint(lines.iter().map(|line| entry(line.as_ref())).collect());
    host_object(ResourceKind::DnsEndpoint(EndpointFamily::KubeFed), namespace, name, fact)
}

/// Moves a DNSEndpoint to another API group or source.
pub(crate) fn in_family(family: EndpointFamily, mut endpoint: Observation) -> Observation {
    endpoint.key.kind = ResourceKind::DnsEndpoint(family);
    endpoint
}

/// The Domain of [`Federation::of`], restricted to one namespace.
pub(crate) fn domain_for(namespace: &str) -> Observation {
    let allowed_namespaces = Some(vec![namespace.into()]);
    let fact = DomainFact { domain: "example.com".to_owned(), allowed_namespaces, ..DomainFact::default() };
    host_object(ResourceKind::Domain, SYSTEM, "galactic", Resource::Domain(fact.into()))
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
