//! Join, cordon and unjoin against in-process API servers.

use std::time::Duration;

use mcdns_model::check::HasHelp as _;
use serde_json::{Value, json};
use support::api_server::{ApiServer, Fault, Resource, account_resources, host_resources};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::TcpListener,
};

use super::*;
use crate::{
    cordon,
    unjoin::{UnjoinRequest, unjoin},
};

const NS: &str = "kube-federation-system";
const CLUSTER: &str = "/apis/core.kubefed.io/v1beta1/namespaces/kube-federation-system/kubefedclusters/c1";
const SECRET: &str = "/api/v1/namespaces/kube-federation-system/secrets/c1-mcdns";
const SERVICE_ACCOUNT: &str = "/api/v1/namespaces/kube-federation-system/serviceaccounts/c1-host";
const CLUSTER_ROLE: &str = "/apis/rbac.authorization.k8s.io/v1/clusterroles/mcdns:c1-host";
const RECORD: &str = "/apis/multiclusterdns.kubefed.io/v1alpha1/namespaces/shop/servicednsrecords/web";

/// A cluster whose namespace `kube-system` has this UID.
fn new_cluster(identity: &str) -> ApiServer {
    let server = ApiServer::new(account_resources());
    server.add_resource(Resource { api_version: "v1", kind: "Secret", plural: "secrets" });
    server.set_token("t0ken", "2030-01-01T00:00:00Z");
    server.put_at("/api/v1/namespaces/kube-system", json!({"metadata": {"uid": identity}}));
    server
}

/// Adds the system namespace and the CRDs. IngressDNSRecord is left out, to check that unjoin works without it.
fn install(server: ApiServer) -> ApiServer {
    for resource in host_resources().into_iter().filter(|resource| resource.kind != "IngressDNSRecord") {
        server.add_resource(resource);
    }
    server.put_at(&format!("/api/v1/namespaces/{NS}"), json!({"metadata": {"uid": "host"}}));
    server
}

fn new_host() -> ApiServer {
    install(new_cluster("this host"))
}

fn new_member() -> ApiServer {
    new_cluster("member")
}

/// The writes since the last call: the method and the last two segments of the path.
fn take_writes(server: &ApiServer) -> Vec<String> {
    let writes = server.take_log().into_iter().filter(|request| request.method != "GET");
    writes
        .map(|write| {
            let end: Vec<&str> = write.path.rsplit('/').take(2).collect();
            format!("{} {}/{}", write.method, end[1], end[0])
        })
        .collect()
}

/// The KubeFedCluster, without the metadata that the server updates with a write.
fn stored_cluster(host: &ApiServer) -> Option<Value> {
    let mut object = host.get(CLUSTER)?;
    for field in ["resourceVersion", "generation", "managedFields"] {
        object["metadata"].as_object_mut().expect("metadata").remove(field);
    }
    Some(object)
}

fn request() -> JoinRequest {
    JoinRequest {
        member: "c1".parse().expect("a name"),
        host: "host".to_owned(),
        namespace: NS.to_owned(),
        secret_name: None,
        // Nothing listens here, so the token's permissions are not verified.
        endpoint: MemberEndpoint {
            url: "http://127.0.0.1:1".to_owned(),
            authority: None,
            insecure: false,
            proxy: None,
        },
    }
}

async fn join_with(host: &ApiServer, member: &ApiServer, existing: Existing) -> Result<Joined, ControlError> {
    let clients = Clients { host: host.client(), member: member.client() };
    let options = JoinOptions { existing, timeout: Duration::ZERO };
    Ok(join(&clients, &request(), options, &Access::default(), &mut |_| {}).await?.joined)
}

async fn unjoin_with(
    host: &ApiServer,
    member: Option<&ApiServer>,
    force: bool,
) -> Result<crate::unjoin::Unjoined, ControlError> {
    let request = UnjoinRequest {
        member: "c1".parse().expect("a name"),
        host: "host".to_owned(),
        namespace: NS.to_owned(),
        server: Some("http://127.0.0.1:1".to_owned()),
        timeout: Duration::from_secs(5),
        force,
    };
    unjoin(&host.client(), member.map(ApiServer::client).as_ref(), &request, &mut |_| {}).await
}

fn record_with_targets() -> Value {
    json!({"status": {"dns": [{"cluster": "c1", "loadBalancer": {"ingress": [{"ip": "10.0.0.1"}]}}]}})
}

#[tokio::test]
async fn objects_are_created_in_order_with_the_cluster_last() {
    let (host, member) = (new_host(), new_member());
    let joined = join_with(&host, &member, Existing::Repeat).await.expect("it joins");
    assert_eq!(joined.expires, "2030-01-01T00:00:00Z");
    assert!(joined.unanswered.is_some() && joined.missing.is_empty());
    assert_eq!(
        take_writes(&member),
        [
            "POST v1/namespaces",
            "PATCH serviceaccounts/c1-host",
            "PATCH clusterroles/mcdns:c1-host",
            "PATCH clusterrolebindings/mcdns:c1-host",
            "PATCH roles/mcdns:c1-host",
            "PATCH rolebindings/mcdns:c1-host",
            "POST c1-host/token",
        ]
    );
    assert_eq!(take_writes(&host), ["PATCH secrets/c1-mcdns", "PATCH kubefedclusters/c1"]);
    assert_eq!(host.get(SECRET).expect("a Secret")["stringData"]["token"], "t0ken");
}

#[tokio::test]
async fn a_cluster_that_is_a_member_under_another_name_is_refused() {
    for (url, identity, joined_by, is_duplicate) in [
        ("http://127.0.0.1:1", "member", "other host", true),
        ("https://c0.example", "this host", "other host", true),
        ("https://c0.example", "member", "this host", true),
        ("https://c0.example", "member", "other host", false),
    ] {
        let (host, member) = (new_host(), new_cluster(identity));
        let metadata = json!({"annotations": {"mcdns.io/in-cluster": "true"}});
        host.put_at(&CLUSTER.replace("c1", "c0"), json!({"metadata": metadata, "spec": {"apiEndpoint": url}}));
        let annotations = json!({"mcdns.io/member": "c0", "mcdns.io/host": joined_by});
        let metadata = json!({"labels": {"app.kubernetes.io/managed-by": "mcdns"}, "annotations": annotations});
        member.put_at(&CLUSTER_ROLE.replace("c1", "c0"), json!({"metadata": metadata}));
        if is_duplicate {
            let error =
                join_with(&host, &member, Existing::Repeat).await.expect_err("a duplicate").to_string_with_help();
            assert!(error.contains("kube-federation-system/c0"), "{error}");
            assert_eq!((take_writes(&host).len(), take_writes(&member).len()), (0, 0));
            join_with(&host, &member, Existing::TakeOver).await.expect("a rename");
        }
        join_with(&host, &member, Existing::Repeat).await.expect("it joins");
    }
}

#[tokio::test]
async fn a_join_can_be_repeated_unless_that_is_refused_or_it_is_another_cluster() {
    let (host, member) = (new_host(), new_member());
    join_with(&host, &member, Existing::Repeat).await.expect("it joins");
    take_writes(&host);
    take_writes(&member);
    let refused = async |existing| {
        let error = join_with(&host, &member, existing).await.expect_err("it exists").to_string_with_help();
        assert!(
            error.contains("KubeFedCluster kube-federation-system/c1 already exists in the host cluster"),
            "{error}"
        );
        assert_eq!((take_writes(&host).len(), take_writes(&member).len()), (0, 0));
        error
    };
    assert!(refused(Existing::Refuse).await.contains("--error-on-existing=false updates"));
    join_with(&host, &member, Existing::Repeat).await.expect("it joins again");
    assert_eq!((take_writes(&host).len(), take_writes(&member).len()), (2, 6));
    let mut other = stored_cluster(&host).expect("it has joined");
    other["spec"]["apiEndpoint"] = json!("https://other.example");
    other["metadata"]["annotations"]["mcdns.io/joined-server"] = json!("https://other.example");
    host.put_at(CLUSTER, other);
    assert!(refused(Existing::Repeat).await.contains("it joined from another server"));
    join_with(&host, &member, Existing::TakeOver).await.expect("it is replaced");
}

#[tokio::test]
async fn an_edited_endpoint_survives_a_rejoin_but_not_a_takeover() {
    let (host, member) = (new_host(), new_member());
    join_with(&host, &member, Existing::Repeat).await.expect("it joins");
    let joined = stored_cluster(&host).expect("it has joined");
    // The operator edits the endpoint, as join recommends for an API server at 127.0.0.1.
    let mut changed = joined.clone();
    changed["spec"]["apiEndpoint"] = json!("https://172.18.0.3:6443");
    changed["spec"]["caBundle"] = json!("UEVN");
    host.put_at(CLUSTER, changed.clone());
    join_with(&host, &member, Existing::Repeat).await.expect("its token is renewed");
    assert_eq!(stored_cluster(&host), Some(changed.clone()));
    join_with(&host, &member, Existing::TakeOver).await.expect("it is taken over");
    assert_eq!(stored_cluster(&host), Some(joined.clone()));
    // Take over directly after the edit. Join is then not the field manager of `caBundle`, so server-side apply alone
    // would not remove it.
    host.put_at(CLUSTER, changed);
    join_with(&host, &member, Existing::TakeOver).await.expect("it is taken over again");
    assert_eq!(stored_cluster(&host), Some(joined));
}

#[tokio::test]
async fn a_rejoin_follows_a_rotated_ca_although_the_endpoint_was_edited() {
    let host = new_host();
    let member = new_member();
    let clients = Clients { host: host.client(), member: member.client() };
    let join_with_ca = async |authority: &str| {
        let mut request = request();
        request.endpoint.authority = Some(authority.to_owned());
        let options = JoinOptions { existing: Existing::Repeat, timeout: Duration::ZERO };
        join(&clients, &request, options, &Access::default(), &mut |_| {}).await.expect("it joins");
        request.endpoint.ca_bundle()
    };
    let old = join_with_ca("old").await;
    // A real API server stores `stringData` in `data`.
    let mut secret = host.get(SECRET).expect("a Secret");
    secret["data"] = json!({"ca.crt": old});
    host.put_at(SECRET, secret);
    let mut edited = stored_cluster(&host).expect("it has joined");
    edited["spec"]["apiEndpoint"] = json!("https://127.0.0.2:6443");
    host.put_at(CLUSTER, edited.clone());

    edited["spec"]["caBundle"] = json!(join_with_ca("new").await);
    assert_eq!(stored_cluster(&host), Some(edited));
}

#[tokio::test]
async fn a_refusal_by_a_gateway_is_told_from_an_outage() {
    for (status, is_refused) in [(401, true), (403, true), (502, false)] {
        let gateway = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut request = request();
        request.endpoint.url = format!("http://{}", gateway.local_addr().unwrap());
        tokio::spawn(async move {
            let mut lines = BufReader::new(gateway.accept().await.unwrap().0).lines();
            while !lines.next_line().await.unwrap().unwrap().is_empty() {}
            let response = format!("HTTP/1.0 {status} No\r\n\r\n{}", json!({"message": "go away"}));
            lines.into_inner().write_all(response.as_bytes()).await.unwrap();
            // Later attempts get no answer.
            std::future::pending::<()>().await;
        });
        let host = new_host();
        let member = new_member();
        let clients = Clients { host: host.client(), member: member.client() };
        let options = JoinOptions { existing: Existing::Repeat, timeout: Duration::from_secs(8) };
        let mut skip_waiting = |step: String| {
            if step.ends_with("go away") {
                tokio::time::pause();
            }
        };
        let outcome = join(&clients, &request, options, &Access::default(), &mut skip_waiting).await;
        assert_eq!(outcome.unwrap().is_token_refused, is_refused, "{status}");
        tokio::time::resume();
    }
}

#[tokio::test]
async fn only_a_join_with_a_check_changes_the_check() {
    let host = new_host();
    let member = new_member();
    let clients = Clients { host: host.client(), member: member.client() };
    let options = JoinOptions { existing: Existing::Repeat, timeout: Duration::ZERO };
    let check = || host.get(CLUSTER).expect("a member")["metadata"]["annotations"]["mcdns.io/check"].clone();
    for url in ["http://127.0.0.1:1/first", "http://127.0.0.1:1/second"] {
        let access = Access { check: Some(url.to_owned()), ..Access::default() };
        join(&clients, &request(), options, &access, &mut |_| {}).await.expect("it joins");
        assert_eq!(check(), url);
        join_with(&host, &member, Existing::Repeat).await.expect("it joins again");
        join_with(&host, &member, Existing::TakeOver).await.expect("it takes over");
        cordon::set(&clients.host, NS, "c1", Some("")).await.expect("it cordons");
        assert_eq!(check(), url);
    }
}

#[tokio::test]
async fn a_rejoin_removes_a_ca_that_the_kubeconfig_no_longer_has() {
    let (host, member) = (new_host(), new_member());
    join_with(&host, &member, Existing::Repeat).await.expect("it joins");
    // A real API server stores the `stringData` of the earlier join in `data`.
    let mut secret = host.get(SECRET).expect("a Secret");
    secret["data"] = json!({"token": "dDBrZW4=", "ca.crt": "UEVN"});
    host.put_at(SECRET, secret);
    join_with(&host, &member, Existing::Repeat).await.expect("it joins again");
    assert_eq!(host.get(SECRET).expect("a Secret")["data"], json!({"token": "dDBrZW4="}));
}

#[tokio::test]
async fn a_join_that_was_interrupted_is_completed() {
    let (host, member) = (new_host(), new_member());
    for part in ["clusterrolebindings", "/token", "secrets", "kubefedclusters/"] {
        let server = if part == "secrets" || part.starts_with("kube") { &host } else { &member };
        server.fail(part, Fault::Status(500));
        let error = join_with(&host, &member, Existing::Repeat).await.expect_err(part);
        assert!(matches!(error, ControlError::Api { .. }), "{error}");
        server.clear_faults();
    }
    join_with(&host, &member, Existing::Repeat).await.expect("it is completed");
    assert!(stored_cluster(&host).is_some());
}

#[tokio::test]
async fn foreign_objects_are_not_modified() {
    for (path, kind) in [(SERVICE_ACCOUNT, "ServiceAccount"), (CLUSTER_ROLE, "ClusterRole")] {
        let (host, member) = (new_host(), new_member());
        member.put_at(path, json!({}));
        let error =
            join_with(&host, &member, Existing::Repeat).await.expect_err("a foreign object").to_string_with_help();
        assert!(error.contains(kind) && error.contains("was not created by mcdns join"), "{error}");
        assert_eq!((take_writes(&host).len(), take_writes(&member).len()), (0, 0));
    }
}

#[tokio::test]
async fn a_rejoin_keeps_object_names_whatever_the_host_context_is_called() {
    let (host, member) = (new_host(), new_member());
    let before = member.objects();
    let clients = Clients { host: host.client(), member: member.client() };
    let options = JoinOptions { existing: Existing::Repeat, timeout: Duration::ZERO };
    for (name, secret_name) in [("alice@host", Some("mine".to_owned())), ("bob@host", None)] {
        let request = JoinRequest { host: name.to_owned(), secret_name, ..request() };
        join(&clients, &request, options, &Access::default(), &mut |_| {}).await.expect(name);
        let account = "c1-alice-host";
        assert!(take_writes(&member).contains(&format!("PATCH serviceaccounts/{account}")), "{name}");
        assert_eq!(take_writes(&host), ["PATCH secrets/mine", "PATCH kubefedclusters/c1"], "{name}");
    }
    unjoin_with(&host, Some(&member), false).await.expect("it leaves");
    assert_eq!(member.objects(), before);
}

#[tokio::test]
async fn two_hosts_with_the_same_name_do_not_share_an_account() {
    let (old, new, member) = (new_host(), install(new_cluster("new host")), new_member());
    join_with(&old, &member, Existing::Repeat).await.expect("it joins");
    let error = join_with(&new, &member, Existing::Repeat).await.expect_err("it is taken").to_string_with_help();
    assert!(error.contains("with --host-cluster-name"), "{error}");
    join_with(&new, &member, Existing::TakeOver).await.expect("it is taken over");
    let unjoined = unjoin_with(&old, Some(&member), false).await.expect("it leaves");
    assert!(unjoined.left.iter().any(|left| left.contains("c1-host in the member, which another host uses")));
    assert!(member.get(SERVICE_ACCOUNT).is_some() && member.get(CLUSTER_ROLE).is_some());
}

#[tokio::test]
async fn a_kubefedctl_binding_of_the_same_account_is_reported() {
    let (host, member) = (new_host(), new_member());
    let binding = "kubefed-controller-manager:c1-host";
    let path = format!("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/{binding}");
    member.put_at(&path, json!({}));
    let joined = join_with(&host, &member, Existing::Repeat).await.expect("it joins");
    assert_eq!(joined.excess.as_deref(), Some(binding));
    // Without the label of mcdns, the KubeFedCluster looks like one from kubefedctl, which needs no second join.
    let mut cluster = stored_cluster(&host).expect("it has joined");
    cluster["metadata"]["labels"] = json!({});
    host.put_at(CLUSTER, cluster);
    let error = join_with(&host, &member, Existing::Repeat).await.expect_err("it exists").to_string_with_help();
    assert!(error.contains("it is a member already, and mcdns observes it as it is"), "{error}");
}

#[tokio::test]
async fn missing_crds_or_a_missing_namespace_are_reported() {
    let member = new_member();
    let error = join_with(&new_member(), &member, Existing::Repeat).await.expect_err("no CRDs").to_string_with_help();
    assert!(error.contains("or install the CRDs first: kubectl apply -f deploy/crds"), "{error}");
    let host = new_host();
    host.delete_at(&format!("/api/v1/namespaces/{NS}"));
    let error = join_with(&host, &member, Existing::Repeat).await.expect_err("no namespace").to_string_with_help();
    assert!(error.contains("the host cluster has no namespace kube-federation-system"), "{error}");
    assert_eq!(take_writes(&member).len(), 0);
}

#[tokio::test]
async fn a_cordon_is_an_annotation_and_nothing_else() {
    let host = new_host();
    let error = cordon::set(&host.client(), NS, "c1", Some("why")).await.expect_err("no cluster").to_string_with_help();
    assert!(error.contains("has no KubeFedCluster kube-federation-system/c1"), "{error}");
    join_with(&host, &new_member(), Existing::Repeat).await.expect("it joins");
    let before = stored_cluster(&host);
    assert_eq!(cordon::set(&host.client(), NS, "c1", Some("why")).await.expect("cordoned"), None);
    assert_eq!(stored_cluster(&host).expect("there")["metadata"]["annotations"]["mcdns.io/cordon"], "why");
    // A second cordon without a reason keeps the first reason.
    assert_eq!(cordon::set(&host.client(), NS, "c1", Some("")).await.expect("again").as_deref(), Some("why"));
    assert_eq!(cordon::set(&host.client(), NS, "c1", None).await.expect("back").as_deref(), Some("why"));
    let mut after = stored_cluster(&host).expect("there");
    after["metadata"]["annotations"].as_object_mut().expect("annotations").remove("mcdns.io/cordon");
    assert_eq!(Some(after), before);
}

#[tokio::test]
async fn unjoin_undoes_join() {
    let (host, member) = (new_host(), new_member());
    let before = member.objects();
    join_with(&host, &member, Existing::Repeat).await.expect("it joins");
    take_writes(&host);
    take_writes(&member);
    let unjoined = unjoin_with(&host, Some(&member), false).await.expect("it leaves");
    assert_eq!(unjoined.left, Vec::<String>::new());
    assert_eq!(
        take_writes(&member),
        [
            "DELETE clusterrolebindings/mcdns:c1-host",
            "DELETE rolebindings/mcdns:c1-host",
            "DELETE clusterroles/mcdns:c1-host",
            "DELETE roles/mcdns:c1-host",
            "DELETE serviceaccounts/c1-host",
            "DELETE namespaces/kube-federation-system",
        ]
    );
    assert_eq!(
        take_writes(&host),
        ["PATCH kubefedclusters/c1", "DELETE secrets/c1-mcdns", "DELETE kubefedclusters/c1"]
    );
    assert_eq!(member.objects(), before);
}

#[tokio::test]
async fn a_context_that_leads_to_another_cluster_changes_nothing() {
    let (host, member) = (new_host(), new_member());
    join_with(&host, &member, Existing::Repeat).await.expect("it joins");
    let mut cluster = stored_cluster(&host).expect("it has joined");
    cluster["spec"]["apiEndpoint"] = json!("https://172.18.0.3:6443");
    host.put_at(CLUSTER, cluster.clone());
    take_writes(&host);
    cluster["metadata"]["annotations"]["mcdns.io/joined-server"] = json!("https://c1.example");
    host.put_at(CLUSTER, cluster);
    let error =
        unjoin_with(&host, Some(&new_member()), false).await.expect_err("another cluster").to_string_with_help();
    assert!(error.contains("joined from https://c1.example") && error.contains("--cluster-context"), "{error}");
    assert_eq!(take_writes(&host), Vec::<String>::new());
    // A different URL is accepted if the cluster has the objects that join created.
    unjoin_with(&host, Some(&member), false).await.expect("it leaves");
    assert!(stored_cluster(&host).is_none());
}

#[tokio::test]
async fn a_rejoin_reports_an_existing_cordon() {
    let (host, member) = (new_host(), new_member());
    assert!(!join_with(&host, &member, Existing::Repeat).await.expect("it joins").is_cordoned);
    cordon::set(&host.client(), NS, "c1", Some("unjoin")).await.expect("it is cordoned");
    assert!(join_with(&host, &member, Existing::Repeat).await.expect("it joins again").is_cordoned);
}

#[tokio::test]
async fn unjoin_keeps_a_secret_that_join_did_not_create() {
    let (host, member) = (new_host(), new_member());
    join_with(&host, &member, Existing::Repeat).await.expect("it joins");
    let path = format!("/api/v1/namespaces/{NS}/secrets/c1-mcdns");
    let mut secret = host.get(&path).expect("there");
    secret["metadata"].as_object_mut().expect("metadata").remove("labels");
    host.put_at(&path, secret);
    take_writes(&host);
    let unjoined = unjoin_with(&host, Some(&member), false).await.expect("it leaves");
    assert_eq!(unjoined.left, [format!("Secret {NS}/c1-mcdns in the host, because join did not create it")]);
    assert_eq!(take_writes(&host), ["PATCH kubefedclusters/c1", "DELETE kubefedclusters/c1"]);
}

#[tokio::test]
async fn unjoin_keeps_a_namespace_that_is_in_use_or_belongs_to_the_host() {
    let (host, member) = (new_host(), new_member());
    join_with(&host, &member, Existing::Repeat).await.expect("it joins");
    member.put_at(&format!("/api/v1/namespaces/{NS}/secrets/theirs"), json!({}));
    let unjoined = unjoin_with(&host, Some(&member), false).await.expect("it leaves");
    assert_eq!(unjoined.left, ["Namespace kube-federation-system in the member, because it contains Secret theirs"]);

    // A host that is its own member.
    let both = new_host();
    join_with(&both, &both, Existing::Repeat).await.expect("it joins itself");
    take_writes(&both);
    unjoin_with(&both, Some(&both), false).await.expect("it leaves itself");
    assert!(!take_writes(&both).contains(&format!("DELETE namespaces/{NS}")));
}

#[tokio::test(start_paused = true)]
async fn nothing_is_deleted_before_records_have_lost_their_targets() {
    let (host, member) = (new_host(), new_member());
    join_with(&host, &member, Existing::Repeat).await.expect("it joins");
    host.put_at(RECORD, record_with_targets());
    take_writes(&host);
    take_writes(&member);
    let error = unjoin_with(&host, Some(&member), false).await.expect_err("still used").to_string_with_help();
    assert!(error.contains("1 record still has targets of c1"), "{error}");
    assert!(error.contains("ServiceDNSRecord shop/web") && error.contains("--force"), "{error}");
    assert_eq!((take_writes(&host), take_writes(&member).len()), (vec!["PATCH kubefedclusters/c1".to_owned()], 0));
    // Once the cordon has removed the targets, the wait ends.
    let later = host.clone();
    let follow = tokio::spawn(async move {
        tokio::time::sleep(Duration::from_secs(2)).await;
        later.delete_at(RECORD);
    });
    unjoin_with(&host, Some(&member), false).await.expect("it leaves");
    follow.await.expect("no panic");
    assert!(stored_cluster(&host).is_none());
}

#[tokio::test]
async fn an_unreachable_member_fails_unjoin_unless_forced() {
    let (host, member) = (new_host(), new_member());
    join_with(&host, &member, Existing::Repeat).await.expect("it joins");
    member.fail("/", Fault::Status(500));
    let error = unjoin_with(&host, Some(&member), false).await.expect_err("it is gone").to_string_with_help();
    assert!(error.contains("ServiceAccount kube-federation-system/c1-host") && error.contains("--force"), "{error}");
    assert!(stored_cluster(&host).is_some() && host.get(SECRET).is_some());
    host.put_at(RECORD, record_with_targets());
    let unjoined = unjoin_with(&host, Some(&member), true).await.expect("it is forced");
    assert!(unjoined.left[0].starts_with("ServiceAccount kube-federation-system/c1-host"), "{:?}", unjoined.left);
    assert!(stored_cluster(&host).is_none() && host.get(SECRET).is_none());
    // A repeated forced unjoin has nothing to do, and succeeds.
    assert!(!unjoin_with(&host, None, true).await.expect("nothing is left").was_member);
    let error = unjoin_with(&host, Some(&member), false).await.expect_err("unknown").to_string_with_help();
    assert!(error.contains("has no KubeFedCluster"), "{error}");
}
