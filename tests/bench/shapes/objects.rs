//! The shapes: for each list that a namespace controls, objects with any number of valid or invalid entries.

use e2e::objects::{load_balancer, service, slice};
use serde_json::{Value, json};

/// The host name of the shapes that have only one.
const HOST: &str = "www.example.com";
const ADDRESS: &str = "52.9.9.9";

/// One list.
pub(super) struct Shape {
    pub(super) what: &'static str,
    /// The documented limit of the list. For a list without one, this is a size above real use.
    pub(super) limit: usize,
    pub(super) build: fn(usize, Validity) -> Input,
}

pub(super) const SHAPES: [Shape; 11] = [
    Shape { what: "host names of a Service", limit: 20_000, build: service_hosts },
    Shape { what: "host names of an Ingress", limit: 5000, build: ingress_hosts },
    Shape { what: "targets of a Service with 1,500 host names", limit: 2000, build: targets },
    Shape { what: "status entries of a Service", limit: 10_000, build: status_entries },
    Shape { what: "record sets of one name", limit: 100, build: record_sets },
    Shape { what: "Ingresses of one name", limit: 3000, build: shared_host },
    Shape { what: "chained targets", limit: 1000, build: chained_targets },
    Shape { what: "policies", limit: 1000, build: policies },
    Shape { what: "tiers of a policy", limit: 1000, build: tiers },
    Shape { what: "Drains", limit: 1000, build: drains },
    Shape { what: "entries of a DNSEndpoint", limit: 50_000, build: endpoint_entries },
];

#[derive(Debug, Clone, Copy)]
pub(super) enum Validity {
    Valid,
    /// Each entry has a mistake.
    Invalid,
}

/// The objects of the namespace `saas`.
#[derive(Default)]
pub(super) struct Input {
    pub(super) host: Vec<Value>,
    pub(super) member: Vec<Value>,
}

impl Validity {
    pub(super) fn as_str(self) -> &'static str {
        self.choose("valid", "invalid")
    }

    fn choose<T>(self, valid: T, invalid: T) -> T {
        match self {
            Self::Valid => valid,
            Self::Invalid => invalid,
        }
    }
}

impl Input {
    /// Adds a Service with a ready Pod.
    fn add_service(&mut self, name: &str, address: &str, annotations: &[(&str, &str)]) {
        let name = format!("saas/{name}");
        self.member.push(annotated_service(&name, address, annotations));
        self.member.push(slice(&name, &["10.0.0.1"], true));
    }

    /// Returns the Service `app`.
    fn app(annotations: &[(&str, &str)]) -> Self {
        let mut input = Self::default();
        input.add_service("app", ADDRESS, annotations);
        input
    }
}

/// Returns the Service `NAMESPACE/NAME`, with these annotations of external-dns.
pub(super) fn annotated_service(name: &str, address: &str, annotations: &[(&str, &str)]) -> Value {
    let mut service = service(name);
    let annotations = annotations.iter().map(|(key, value)| (format!("external-dns.kubernetes.io/{key}"), *value));
    service["metadata"]["annotations"] = annotations.collect();
    service["status"] = json!({"loadBalancer": load_balancer(&[address])});
    service
}

fn ingress(name: &str, address: &str, hosts: &[String]) -> Value {
    let backend = json!({"service": {"name": "app", "port": {"number": 80}}});
    let path = json!({"path": format!("/{name}"), "pathType": "Prefix", "backend": backend});
    let rules: Vec<_> = hosts.iter().map(|host| json!({"host": host, "http": {"paths": [path]}})).collect();
    json!({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": name, "namespace": "saas"},
        "spec": {"rules": rules}, "status": {"loadBalancer": load_balancer(&[address])}})
}

fn policy(name: &str, spec: &Value) -> Value {
    json!({"apiVersion": "mcdns.io/v1alpha1", "kind": "TrafficPolicy",
        "metadata": {"name": name, "namespace": "saas"}, "spec": spec})
}

/// Invalid host names have a label that ends with a hyphen.
fn hosts(count: usize, validity: Validity) -> Vec<String> {
    (0..count).map(|number| format!("h{number}{}.example.com", validity.choose("", "-"))).collect()
}

/// Invalid addresses are multicast addresses.
fn address(number: usize, validity: Validity) -> String {
    format!("{}.0.{}.{}", validity.choose(52, 224), number / 250, number % 250 + 1)
}

fn service_hosts(count: usize, validity: Validity) -> Input {
    Input::app(&[("hostname", &hosts(count, validity).join(","))])
}

fn ingress_hosts(count: usize, validity: Validity) -> Input {
    let mut input = Input::app(&[]);
    input.member.push(ingress("app", ADDRESS, &hosts(count, validity)));
    input
}

/// Invalid targets do not resolve.
fn targets(count: usize, validity: Validity) -> Input {
    let target = |number| validity.choose(address(number, validity), format!("lb{number}.example.net"));
    let targets: Vec<_> = (0..count).map(target).collect();
    Input::app(&[("hostname", &hosts(1500, Validity::Valid).join(",")), ("target", &targets.join(","))])
}

fn status_entries(count: usize, validity: Validity) -> Input {
    let mut input = Input::app(&[("hostname", HOST)]);
    let entries = (0..count).map(|number| json!({"ip": address(number, validity)}));
    input.member[0]["status"]["loadBalancer"]["ingress"] = entries.collect();
    input
}

fn record_sets(count: usize, validity: Validity) -> Input {
    let mut input = Input::default();
    for number in 0..count {
        let name = format!("s{number}");
        let annotations = [("hostname", HOST), ("set-identifier", &name), ("aws-weight", validity.choose("1", "half"))];
        input.add_service(&name, &address(number, Validity::Valid), &annotations);
    }
    input
}

/// Valid Ingresses are behind one private load balancer, and invalid ones compete for the name.
fn shared_host(count: usize, validity: Validity) -> Input {
    let mut input = Input::app(&[]);
    for number in 0..count {
        let address = validity.choose("10.9.9.9".to_owned(), address(number, Validity::Valid));
        input.member.push(ingress(&format!("i{number}"), &address, &[HOST.to_owned()]));
    }
    input
}

/// Valid chains have the longest length that is followed, and an invalid one has all Services.
fn chained_targets(count: usize, validity: Validity) -> Input {
    let mut input = Input::default();
    for chain in hosts(count, Validity::Valid).chunks(validity.choose(17, count)) {
        let mut target = ADDRESS;
        for host in chain {
            input.add_service(&host.replace('.', "-"), ADDRESS, &[("hostname", host), ("target", target)]);
            target = host;
        }
    }
    input
}

/// Valid policies have a Service each, and invalid ones compete for one Service with all the host names.
fn policies(count: usize, validity: Validity) -> Input {
    let hosts = hosts(count, Validity::Valid);
    let mut input = Input::default();
    for (number, group) in hosts.chunks(validity.choose(1, count)).enumerate() {
        input.add_service(&format!("s{number}"), ADDRESS, &[("hostname", &group.join(","))]);
    }
    for number in 0..count {
        let target = json!({"kind": "Service", "name": format!("s{}", validity.choose(number, 0))});
        input.host.push(policy(&format!("p{number}"), &json!({"targetRefs": [target], "ttl": 5})));
    }
    input
}

/// Each tier names an external target, which an invalid policy lacks.
fn tiers(count: usize, validity: Validity) -> Input {
    let tiers: Vec<_> = (0..count).map(|number| json!({"clusters": [format!("t{number}")]})).collect();
    let external = |number| json!({"name": format!("t{number}"), "addresses": [address(number, Validity::Valid)]});
    let external: Vec<_> = (0..validity.choose(count, 0)).map(external).collect();
    let spec = json!({"targetRefs": [{"kind": "Service", "name": "app"}], "failover": {"tiers": tiers},
        "externalTargets": external});
    Input { host: vec![policy("app", &spec)], ..Input::app(&[("hostname", HOST)]) }
}

/// Each Drain covers one Service. An invalid one names a cluster that does not exist.
fn drains(count: usize, validity: Validity) -> Input {
    let mut input = Input::default();
    for (number, host) in hosts(count, Validity::Valid).iter().enumerate() {
        let name = format!("s{number}");
        input.add_service(&name, ADDRESS, &[("hostname", host)]);
        input.host.push(json!({"apiVersion": "mcdns.io/v1alpha1", "kind": "Drain",
            "metadata": {"name": name, "namespace": "kube-federation-system"},
            "spec": {"cluster": validity.choose("ohio", "nowhere"), "records": [format!("Service/saas/{name}")]}}));
    }
    input
}

fn endpoint_entries(count: usize, validity: Validity) -> Input {
    let entry = |host| json!({"dnsName": host, "recordType": "A", "targets": [validity.choose(ADDRESS, "52.9.9")]});
    let entries: Vec<_> = hosts(count, Validity::Valid).into_iter().map(entry).collect();
    let endpoint = json!({"apiVersion": "externaldns.k8s.io/v1alpha1", "kind": "DNSEndpoint",
        "metadata": {"name": "app", "namespace": "saas"}, "spec": {"endpoints": entries}});
    Input { host: vec![endpoint], member: Vec::new() }
}
