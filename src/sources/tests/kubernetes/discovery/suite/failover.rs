//! Tests failover for every discovery source. If all Pods of an application are unready in one of two clusters, that
//! cluster's address must leave each of the application's DNS names, or a finding must say why it cannot. Unrelated
//! Services must not affect the result.
//!
//! A `Layout` is one way to write the application's Kubernetes objects. Each is tested in a random `Environment`, which
//! decides the failing cluster, the number of Pods and the unrelated Services.

use builders::files::Files;
use mcdns_model::discovery::SourceKind;
use proptest::{prelude::*, strategy::ValueTree, test_runner::TestRunner};
use rstest::rstest;
use serde_json::{Value, json};

use super::{
    FIRST, SECOND,
    layouts::{self, Layout, binding},
};

const MEMBERS: [(&str, &str); 2] = [("ohio", FIRST), ("paris", SECOND)];

#[derive(Debug)]
struct Environment {
    /// The index of the member whose Pods become unready.
    failing: usize,
    pods: usize,
    /// Whether the ingress proxy runs in the cluster behind a Service. A cloud load balancer does not.
    has_proxy: bool,
    /// Whether the Services have `publishNotReadyAddresses`.
    publishes_unready: bool,
    unrelated: Vec<Unrelated>,
}

#[derive(Debug)]
struct Unrelated {
    /// The address, protocol and port of the Service. The address may be the application's, as on k3s, where all load
    /// balancers of a cluster differ only in their ports.
    listener: (&'static str, &'static str, u16),
    namespace: &'static str,
    is_ready: [bool; 2],
}

fn environments() -> impl Strategy<Value = Environment> {
    let listeners = vec![("ADDRESS", "TCP", 1883), ("ADDRESS", "UDP", 53), ("198.51.100.9", "TCP", 443)];
    let unrelated = (prop::sample::select(listeners), prop::sample::select(vec!["shop", "other"]), any::<[bool; 2]>())
        .prop_map(|(listener, namespace, is_ready)| Unrelated { listener, namespace, is_ready });
    (0..2_usize, 1..4_usize, any::<[bool; 2]>(), prop::collection::vec(unrelated, 1..4)).prop_map(
        |(failing, pods, [has_proxy, publishes_unready], unrelated)| Environment {
            failing,
            pods,
            has_proxy,
            publishes_unready,
            unrelated,
        },
    )
}

#[rstest]
#[case::record_objects(&[], layouts::record_objects())]
#[case::labels(&[SourceKind::Labels], [layouts::services(), layouts::labelled_ingresses()].concat())]
#[case::annotations(&[SourceKind::Annotations], [layouts::annotated_services(), layouts::annotated_ingresses()].concat())]
#[case::gateway_routes(&[SourceKind::GatewayRoutes, SourceKind::Annotations], layouts::gateway_routes())]
#[case::istio(&[SourceKind::Istio], layouts::virtual_services())]
#[case::openshift(&[SourceKind::OpenShiftRoutes], layouts::openshift_routes())]
#[case::traefik(&[SourceKind::Traefik], layouts::ingress_routes())]
#[case::service_exports(&[SourceKind::ServiceExports], layouts::exports(&crate::discovery::suite::SERVICE_EXPORTS))]
#[case::flomesh(&[SourceKind::Flomesh], layouts::exports(&crate::discovery::suite::FLOMESH))]
#[case::karmada(&[SourceKind::Karmada], layouts::karmada_templates())]
#[case::karmada_copies(&[SourceKind::Karmada, SourceKind::Annotations], layouts::karmada_copies())]
fn each_name_leaves_a_cluster_without_ready_pods_or_says_why_not(
    #[case] sources: &[SourceKind],
    #[case] all: Vec<Layout>,
) {
    let (mut runner, strategy) = (TestRunner::default(), environments());
    for layout in scale::sample(all.iter().cycle().take(all.len().max(16))) {
        check(sources, layout, &strategy.new_tree(&mut runner).expect("a value").current());
    }
}

fn check(sources: &[SourceKind], layout: &Layout, environment: &Environment) {
    let mut files = Files::new(sources);
    if !layout.in_host.is_empty() {
        files.put("host/application.yaml", &layout.in_host.join("\n---\n"));
    }
    put_in_members(&mut files, "application", |_| {
        let ports = json!([{"name": "http", "port": 80}, {"name": "https", "port": 443}]);
        let proxy = load_balancer("edge", "proxy", "ADDRESS", &ports, true);
        let proxy = (environment.has_proxy || sources == [SourceKind::Istio]).then_some(proxy);
        let others = [layouts::OUTSIDE.to_owned(), slice("shop", "retired", 1, true)];
        layout.in_members.iter().cloned().chain(proxy).chain(others).collect()
    });
    let states = [None, Some(environment.failing), None];
    let observe = |files: &mut Files| {
        states.map(|failing| {
            put_pods(files, sources, environment, failing);
            (layout.names.iter().map(|name| files.addresses(name)).collect::<Vec<_>>(), files.findings())
        })
    };
    let alone = observe(&mut files);
    for (failing, (answers, findings)) in states.into_iter().zip(&alone) {
        let context = format!("failing: {failing:?}\n{findings}{layout:#?}\n{environment:?}");
        let left = failing.filter(|_| layout.why_kept.is_empty());
        let expected = left.map_or(vec![FIRST, SECOND], |index| vec![MEMBERS[1 - index].1]);
        assert_eq!(*answers, vec![expected; layout.names.len()], "{context}");
        let explanations: Vec<_> = findings.lines().filter_map(|line| line.split_once("cannot fail over")).collect();
        if layout.why_kept.is_empty() {
            assert_eq!(explanations, [], "{context}");
        } else if let Some(index) = failing {
            for name in &layout.names {
                // A finding is about one host name, as in `Ingress shop/web (www.example.com)`, or, without
                // parentheses, about all names of the object.
                let mut own =
                    explanations.iter().filter(|(subject, _)| subject.contains(name) || !subject.contains('('));
                assert!(
                    own.any(|(_, why)| why.contains(MEMBERS[index].0) && why.contains(layout.why_kept)),
                    "{name}, {context}"
                );
            }
        }
    }
    put_in_members(&mut files, "unrelated", |index| {
        let services = environment.unrelated.iter().enumerate().map(|(number, one)| {
            let (address, protocol, port) = one.listener;
            let ports = json!([{"protocol": protocol, "port": port}]);
            load_balancer(one.namespace, &format!("unrelated-{number}"), address, &ports, one.is_ready[index])
        });
        services.collect()
    });
    assert_eq!(observe(&mut files), alone, "{layout:#?}\n{environment:?}");
}

/// Writes a file in each member. `objects` is called with the member's index, and `ADDRESS` in its result is replaced
/// by the member's address.
fn put_in_members(files: &mut Files, name: &str, objects: impl Fn(usize) -> Vec<String>) {
    for (index, (member, address)) in MEMBERS.into_iter().enumerate() {
        files
            .put(&format!("members/{member}/{name}.yaml"), &objects(index).join("\n---\n").replace("ADDRESS", address));
    }
}

/// Writes the Pods of the application, as Karmada reports them or as the members have them.
fn put_pods(files: &mut Files, sources: &[SourceKind], environment: &Environment, failing: Option<usize>) {
    let (services, pods) = (["web", "green"], environment.pods);
    if sources.contains(&SourceKind::Karmada) {
        let statuses =
            [0, 1].map(|index| json!({"replicas": pods, "readyReplicas": pods * usize::from(failing != Some(index))}));
        files.put(
            "host/pods.yaml",
            &services.map(|name| binding("apps/v1", "Deployment", name, &statuses)).join("\n---\n"),
        );
    } else {
        // With `publishNotReadyAddresses`, endpoints are always `ready`, and only `serving` shows a failure. KubeFed's
        // record objects (no sources) follow `ready` by design, so they are tested without that setting.
        let condition = if environment.publishes_unready && !sources.is_empty() { "serving" } else { "ready" };
        put_in_members(files, "pods", |index| {
            services.map(|name| slice("shop", name, pods, failing != Some(index)).replace("ready", condition)).into()
        });
    }
}

fn slice(namespace: &str, service: &str, pods: usize, is_ready: bool) -> String {
    let pod = |number| json!({"addresses": [format!("10.0.0.{number}")], "conditions": {"ready": is_ready}});
    let labels = json!({"kubernetes.io/service-name": service, "kubefed.io/managed": "true"});
    json!({"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
        "metadata": {"name": service, "namespace": namespace, "labels": labels},
        "endpoints": (1..=pods).map(pod).collect::<Vec<_>>()})
    .to_string()
}

/// A Service of type `LoadBalancer` with its EndpointSlice.
fn load_balancer(namespace: &str, name: &str, address: &str, ports: &Value, is_ready: bool) -> String {
    let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "namespace": namespace},
        "spec": {"type": "LoadBalancer", "selector": {"app": name}, "ports": ports},
        "status": {"loadBalancer": {"ingress": [{"ip": address}]}}});
    format!("{service}\n---\n{}", slice(namespace, name, 1, is_ready))
}
