//! Tests members that are registered by Argo CD cluster Secrets, and which registration wins if several *inventories*
//! (KubeFed, Karmada, Argo CD, Flomesh) list a cluster.

use std::sync::Arc;

use builders::files::Files;
use data_encoding::BASE64;
use mcdns_model::{
    ClusterFact, Inventories, Object, ObjectKey, Observation, Resource, ResourceKind,
    discovery::{CLUSTER_NAME_LABEL, DiscoveryOptions, SourceKind},
};
use mcdns_sources::kubernetes::Report;
use proptest::prelude::*;
use serde_json::{Value, json};
use support::api_server::{self, ApiServer};

use crate::harness::{Federation, Observer, SYSTEM, service};

const TOKEN: &str = "hunter2";

fn secret(name: &str, keys: &[(&str, &str)]) -> Value {
    let config = json!({"bearerToken": TOKEN}).to_string();
    let defaults = [("server", format!("https://{name}.example")), ("config", config)];
    let keys = defaults.iter().map(|(key, text)| (*key, text.as_str())).chain(keys.iter().copied());
    let data: serde_json::Map<_, _> =
        keys.map(|(key, text)| (key.into(), BASE64.encode(text.as_bytes()).into())).collect();
    json!({"apiVersion": "v1", "kind": "Secret", "data": data,
        "metadata": {"name": name, "namespace": "argocd", "labels": {"argocd.argoproj.io/secret-type": "cluster"}}})
}

/// Creates a federation in which the members `argocd` are reachable, but have no Secret yet.
fn federation(joined: &[&str], argocd: &[&str]) -> Federation {
    let mut federation = Federation::new(joined);
    federation.discovery.inventories.argocd_namespace = Some("argocd".into());
    federation
        .members
        .lock()
        .expect("no panic")
        .extend(argocd.iter().map(|&name| (name.to_owned(), ApiServer::member())));
    federation
}

fn has_service(observer: &Observer, cluster: &str, namespace: &str) -> bool {
    observer.has(&ObjectKey::member(&cluster.into(), ResourceKind::Service, namespace, "web"))
}

#[tokio::test]
async fn a_secret_is_a_member_whose_credentials_rotate_without_a_list() {
    let federation = federation(&[], &["prod-eu"]);
    let (member, name) = (federation.member("prod-eu"), ("name", "arn:aws:eks:eu-west-1:111122223333:cluster/Prod_EU"));
    member.put(service("web", "192.0.2.1"));
    federation.host.put(secret("one", &[name]));
    let mut elsewhere = secret("two", &[]);
    elsewhere["metadata"]["namespace"] = "shop".into();
    federation.host.put(elsewhere);
    let mut observer = federation.observe();
    observer.until("it is read", |observer| has_service(observer, "prod-eu", "shop")).await;
    assert_eq!(observer.engine.facts().cluster_states().count(), 1);
    assert!(observer.verdicts.is_empty() && observer.handle.member_secrets().is_empty());
    let stored = format!("{:?}", observer.objects);
    assert!(!stored.contains(TOKEN) && !stored.contains("one.example"), "{stored}");

    federation.host.put(secret("one", &[name, ("config", r#"{"bearerToken": "next"}"#)]));
    // A watch sends a list request with `limit=1` before it resumes, to check the server's resource version.
    let has_resumed = || member.requests("services?limit=1") > 0;
    let is_read = |report: &Report| report.members.get("prod-eu").is_some_and(|one| one.trouble().is_none());
    let report = observer.report("the watches resume", |report| has_resumed() && is_read(report)).await;
    assert!(report.members["prod-eu"].kinds.iter().all(|kind| kind.lists == 1));

    federation.host.delete("secrets", "argocd", "one");
    observer.until("it is gone", |observer| observer.cluster("prod-eu").is_none()).await;
}

#[tokio::test]
async fn commands_files_and_unlisted_servers_are_refused_without_quoting_the_secret() {
    let cases = [
        (json!({"execProviderConfig": {"command": "login", "args": [TOKEN]}}), "it would run here"),
        (json!({"tlsClientConfig": {"keyFile": TOKEN}}), "names a file"),
        (json!({"awsAuthConfig": {"clusterName": "prod", "profile": TOKEN}}), "profile is refused"),
        (json!({"awsAuthConfig": {"clusterName": "prod"}}), "sources.eks.servers"),
        (json!({"tlsClientConfig": TOKEN}), "not the JSON"),
    ];
    let federation = federation(&[], &[]);
    for (index, (config, _)) in cases.iter().enumerate() {
        federation.host.put(secret(&format!("c{index}"), &[("config", &config.to_string())]));
    }
    let report = federation.observe().report("a finding each", |report| report.findings.len() == cases.len()).await;
    for (index, (_, fragment)) in cases.iter().enumerate() {
        let object = Some(format!("Secret argocd/c{index}"));
        let finding = report.findings.iter().find(|finding| finding.object == object).expect("a finding");
        assert!(finding.message.contains(fragment) && !finding.message.contains(TOKEN), "{finding}");
    }
}

#[tokio::test]
async fn a_duplicate_is_ignored_until_the_other_member_leaves() {
    let federation = federation(&["us"], &["twin"]);
    for name in ["us", "twin"] {
        let member = federation.member(name);
        member.add_resource(api_server::Resource { api_version: "v1", kind: "Namespace", plural: "namespaces" });
        member
            .put(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "kube-system", "uid": "same"}}));
        member.put(service("web", "192.0.2.1"));
    }
    federation.host.put(secret("twin", &[]));
    federation.host.put(secret("alias", &[("server", "https://us.example:6443/")]));
    let mut observer = federation.observe();
    let is_duplicate = |finding: &&mcdns_model::check::Finding| finding.message.contains("already the member us");
    let report =
        observer.report("both are recognised", |report| report.findings.iter().filter(is_duplicate).count() == 2).await;
    assert_eq!(report.members.len(), 1);
    federation.host.delete("kubefedclusters", SYSTEM, "us");
    observer.until("the twin is read", |observer| has_service(observer, "twin", "shop")).await;
}

#[tokio::test]
async fn a_cluster_that_was_joined_twice_gets_a_finding() {
    let federation = crate::harness::Federation::new(&["ohio-1", "ohio-2"]);
    for member in ["ohio-1", "ohio-2"].map(|name| federation.member(name)) {
        member.add_resource(api_server::Resource { api_version: "v1", kind: "Namespace", plural: "namespaces" });
        member.put_yaml("{apiVersion: v1, kind: Namespace, metadata: {name: kube-system, uid: same}}");
    }
    let mut observer = federation.observe();
    let is_twin = |finding: &mcdns_model::check::Finding| finding.message.contains("the same cluster as ohio-1");
    let report = observer.report("the finding", |report| report.findings.iter().any(is_twin)).await;
    assert_eq!(report.members.len(), 2);
    let knows_twin = |observer: &crate::harness::Observer| {
        observer.engine.facts().cluster_state("ohio-1").is_some_and(|state| state.twins == ["ohio-2".into()])
    };
    observer.until("the engine knows both names", knows_twin).await;
    federation.host.delete("kubefedclusters", SYSTEM, "ohio-2");
    observer.report("the finding is cleared", |report| !report.findings.iter().any(is_twin)).await;
}

#[tokio::test]
async fn only_the_namespaces_of_a_secret_are_read() {
    let federation = federation(&[], &["one"]);
    let member = federation.member("one");
    for namespace in ["shop", "blog", "bank"] {
        let mut object = service("web", "192.0.2.1");
        object["metadata"]["namespace"] = namespace.into();
        member.put(object);
    }
    federation.host.put(secret("one", &[("namespaces", "shop, blog")]));
    let mut observer = federation.observe();
    let read = |observer: &Observer| ["shop", "blog", "bank"].map(|namespace| has_service(observer, "one", namespace));
    observer.until("two namespaces", |observer| read(observer) == [true, true, false]).await;
    assert_eq!((member.requests("/v1/services"), member.requests("/nodes")), (0, 0));
    federation.host.put(secret("one", &[("namespaces", "shop,bank")]));
    observer.until("the other two", |observer| read(observer) == [true, false, true]).await;
    assert!(!observer.gone.iter().any(|key| &*key.namespace == "shop"));
}

#[tokio::test]
async fn the_host_is_read_over_its_own_connection_without_credentials() {
    let federation = federation(&[], &["host", "in-cluster"]);
    let mut host = crate::harness::cluster("host");
    host["metadata"]["annotations"] = json!({"mcdns.io/in-cluster": "true"});
    federation.host.put(host);
    federation.host.put(secret("in-cluster", &[("server", "https://kubernetes.default.svc"), ("config", "")]));
    for name in ["host", "in-cluster"] {
        federation.member(name).put(service("web", "192.0.2.1"));
    }
    let mut observer = federation.observe();
    observer
        .until("both are read", |observer| {
            ["host", "in-cluster"].iter().all(|name| has_service(observer, name, "shop"))
        })
        .await;
    assert_eq!((federation.host.requests("/secrets/"), observer.handle.member_secrets().len()), (0, 0));
}

#[test]
fn names_that_collide_or_are_unusable_get_findings() {
    let mut options = DiscoveryOptions { sources: [SourceKind::Labels].into(), ..DiscoveryOptions::default() };
    options.inventories.argocd_namespace = Some("argocd".into());
    let mut files = Files::with(options);
    for (name, written) in [("a", "Prod EU"), ("b", "prod.eu"), ("c", "???")] {
        files.put(&format!("host/{name}.json"), &secret(name, &[("name", written)]).to_string());
    }
    let findings = files.findings();
    assert!(findings.contains("Secret argocd/b: is ignored, because Secret argocd/a also has"), "{findings}");
    assert!(findings.contains("has no letter or digit") && !findings.contains("KubeFedCluster"), "{findings}");
    let mut renamed = secret("b", &[("name", "prod.eu")]);
    renamed["metadata"]["labels"][CLUSTER_NAME_LABEL] = "other".into();
    files.put("host/b.json", &renamed.to_string());
    let names: Vec<_> = files.engine.facts().cluster_states().map(|(name, _)| name.to_string()).collect();
    assert_eq!(names, ["ohio", "other", "paris", "prod-eu"]);
}

/// An entry of one of four inventories, for one of two clusters; a version of 0 deletes it.
fn entry((inventory, name, version): (usize, bool, u8)) -> Observation {
    let name = if name { "a" } else { "b" };
    let key = [
        ObjectKey::host(ResourceKind::Cluster, SYSTEM, name),
        ObjectKey::host(ResourceKind::KarmadaCluster, "", name),
        ObjectKey::host(ResourceKind::ArgoCluster, "argocd", name),
        ObjectKey::host(ResourceKind::FlomeshCluster, "", name),
    ];
    let labels = [(CLUSTER_NAME_LABEL.to_owned(), if version == 1 { "a" } else { "b" }.to_owned())].into();
    let resource = Resource::Cluster(Box::new(ClusterFact { labels, ..ClusterFact::default() }));
    Observation { key: key[inventory].clone(), object: (version > 0).then(|| Arc::new(Object::new(resource))) }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(scale::cases(256)))]

    #[test]
    fn the_order_of_changes_does_not_matter(changes in prop::collection::vec((0..4_usize, any::<bool>(), 0..3_u8), 0..20)) {
        let changes: Vec<Observation> = changes.into_iter().map(entry).collect();
        let outcome = |observations: Vec<Observation>| {
            let mut clusters: std::collections::BTreeMap<_, _> =
                observations.into_iter().map(|one| (one.key, one.object)).collect();
            clusters.retain(|_, object| object.is_some());
            clusters
        };
        let mut inventories = Inventories::new(SYSTEM);
        let stepwise = changes.iter().flat_map(|change| inventories.merge(vec![change.clone()])).collect();
        prop_assert_eq!(outcome(stepwise), outcome(Inventories::new(SYSTEM).merge(changes)));
    }
}
