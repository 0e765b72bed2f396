//! Writes the model as the files of a federation directory.

use serde_json::{Value, json};

use super::model::{CHECKS, CLUSTERS, Cluster, Extra, MISSING_CHECK, Name, Object, Routing, Shape, Steering};
use crate::fixture::APEX;

const SYSTEM: &str = "kube-federation-system";

/// A load balancer that no other object has.
pub(super) struct LoadBalancer {
    pub host: Option<String>,
    pub addresses: Vec<String>,
}

impl LoadBalancer {
    pub(super) fn of(name: usize, cluster: usize, object: &Object) -> Self {
        let generation = object.generation;
        let mut addresses = vec![format!("52.{name}.{generation}.{}", 10 * cluster + 1)];
        if object.shape == Shape::TwoAddresses {
            addresses.push(format!("52.{name}.{generation}.{}", 10 * cluster + 2));
        }
        if object.shape.has_ipv6() {
            addresses.push(format!("2600:1f00:1{name}:1{generation}::1{cluster}"));
        }
        let suffix = match object.shape {
            Shape::AwsHost | Shape::DualStackAwsHost => Some(format!("elb.{}.amazonaws.com", CLUSTERS[cluster].1)),
            Shape::Cdn => Some("cdn.test".to_owned()),
            Shape::CloudFront => Some("cloudfront.net".to_owned()),
            Shape::Address | Shape::TwoAddresses | Shape::DualStackAddresses => None,
        };
        Self { host: suffix.map(|suffix| format!("lb-{name}-{cluster}-{generation}.{suffix}")), addresses }
    }
}

pub(super) fn host_name(name: usize) -> String {
    format!("web{name}.{APEX}")
}

fn documents(objects: impl IntoIterator<Item = Value>) -> String {
    objects.into_iter().map(|object| object.to_string()).collect::<Vec<_>>().join("\n---\n")
}

/// Returns the Domain and the clusters.
pub(super) fn federation(clusters: &[Cluster]) -> String {
    let domain = json!({
        "apiVersion": "multiclusterdns.kubefed.io/v1alpha1", "kind": "Domain", "domain": APEX, "nameServer": "192.0.2.53",
        "metadata": {"name": "fed", "namespace": SYSTEM},
    });
    let cluster = |((name, region), state): ((&str, &str), &Cluster)| {
        // An hour before a history begins, so that the grace period is over.
        let status = if state.is_unreachable { "False" } else { "True" };
        let ready = json!({"type": "Ready", "status": status, "lastTransitionTime": "2027-01-15T07:00:00Z"});
        json!({
            "apiVersion": "core.kubefed.io/v1beta1", "kind": "KubeFedCluster",
            "metadata": {"name": name, "namespace": SYSTEM, "annotations": {"mcdns.io/cordon": state.is_cordoned.to_string()}},
            "status": {"region": region, "zones": [format!("{region}a")], "conditions": [ready]},
        })
    };
    documents([domain].into_iter().chain(CLUSTERS.into_iter().zip(clusters).map(cluster)))
}

pub(super) fn policy(index: usize, name: &Name) -> Option<String> {
    let mut spec = match name.policy? {
        Steering::None => json!({"ttl": 30}),
        Steering::Tiers => json!({"failover": {"tiers": [{"clusters": ["a"]}, {"clusters": ["b", "c"]}]}}),
        Steering::Weights => json!({"weights": {"clusters": {"a": 3, "b": 1, "c": 0}}}),
        Steering::Proximity => json!({"proximity": {}}),
        Steering::ClientRule => json!({"clientRules": [
            {"name": "de", "match": {"countries": ["DE"]}, "to": {"clusters": ["b"]}, "whenDown": "Leave"},
        ]}),
    };
    let kind = if name.has_ingresses { "Ingress" } else { "Service" };
    spec["targetRefs"] = json!([{"kind": kind, "name": format!("web{index}")}]);
    if name.has_check {
        spec["healthCheck"] = json!({"protocol": "TCP", "port": 8443});
    }
    let metadata = json!({"name": format!("web{index}"), "namespace": "shop"});
    Some(
        json!({"apiVersion": "mcdns.io/v1alpha1", "kind": "TrafficPolicy", "metadata": metadata, "spec": spec})
            .to_string(),
    )
}

/// Returns a Service or an Ingress, with its backends.
pub(super) fn workload(index: usize, cluster: usize, object: &Object, is_ingress: bool) -> String {
    let LoadBalancer { host, addresses } = LoadBalancer::of(index, cluster, object);
    let mut annotations = annotations(cluster, object);
    annotations.push(("hostname", host_name(index)));
    let ingress: Vec<_> = match (host, object.shape) {
        (Some(host), Shape::Cdn | Shape::CloudFront) => {
            annotations.push(("target", host));
            vec![json!({"ip": format!("53.{index}.{}.{cluster}", object.generation)})]
        }
        (Some(host), _) => vec![json!({"hostname": host})],
        (None, _) => addresses.iter().map(|address| json!({"ip": address})).collect(),
    };
    let mut annotations: Value =
        annotations.into_iter().map(|(key, value)| (format!("external-dns.kubernetes.io/{key}"), value)).collect();
    if object.extra == Extra::MayIdle {
        annotations["mcdns.io/allow-without-endpoints"] = "true".into();
    }
    let name = format!("web{index}");
    let created = format!("2026-01-{:02}T00:00:00Z", object.day);
    let mut published = json!({
        "apiVersion": "v1", "kind": "Service",
        "metadata": {"name": name, "namespace": "shop", "creationTimestamp": created, "annotations": annotations},
        "spec": {"type": "LoadBalancer", "selector": {"app": name}, "ports": [{"port": 443}]},
        "status": {"loadBalancer": {"ingress": ingress}},
    });
    let pod = json!({"addresses": ["10.0.0.1"], "conditions": {"ready": object.is_ready}});
    let slice = json!({
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
        "metadata": {"name": name, "namespace": "shop", "labels": {"kubernetes.io/service-name": name}},
        "endpoints": Vec::from_iter(object.has_pods.then_some(pod)),
    });
    if !is_ingress {
        return documents([published, slice]);
    }

    let external_name = format!("old{index}");
    let external = json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": external_name, "namespace": "shop"},
        "spec": {"type": "ExternalName", "externalName": "old.example.net"},
    });
    let path = |path, service| json!({"path": path, "backend": {"service": {"name": service, "port": {"number": 80}}}});
    let mut paths = vec![path("/", &name)];
    if object.has_external_path {
        paths.push(path("/old", &external_name));
    }
    published["apiVersion"] = "networking.k8s.io/v1".into();
    published["kind"] = "Ingress".into();
    published["spec"] = json!({"rules": [{"host": host_name(index), "http": {"paths": paths}}]});
    documents([published, slice, external])
}

fn annotations(cluster: usize, object: &Object) -> Vec<(&'static str, String)> {
    let mut annotations = Vec::new();
    if let Some((key, value)) = object.routing.annotation() {
        annotations.push(("set-identifier", CLUSTERS[cluster].0.to_owned()));
        annotations.push((key, if object.has_typo() { format!("{value}x") } else { value }));
    }
    annotations.extend(match object.extra {
        Extra::Check => Some(("aws-health-check-id", CHECKS[cluster].to_owned())),
        Extra::MissingCheck => Some(("aws-health-check-id", MISSING_CHECK.to_owned())),
        Extra::CapitalFalse => Some(("aws-evaluate-target-health", "False".to_owned())),
        Extra::EmptyValue if !matches!(object.routing, Routing::Region(_)) => Some(("aws-region", String::new())),
        Extra::None | Extra::Typo | Extra::EmptyValue | Extra::MayIdle => None,
    });
    annotations
}
