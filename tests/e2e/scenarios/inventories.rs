//! Members from Karmada and Argo CD, and IAM authentication.
//!
//! A plain API server with stand-in CRDs holds the objects that Karmada would write, and a reverse proxy in front of it
//! plays the cluster proxy. The module `karmada` runs the real one.

use std::{
    io,
    process::Command,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
};

use data_encoding::{BASE64, BASE64URL_NOPAD, HEXLOWER};
use e2e::{
    Api, World,
    api::{Kind, RUNTIME, kinds},
    manifests,
    mcdns::{FINDINGS, Wanted},
    objects::{SYSTEM, domain, load_balancer, service_record},
    programs,
    recorder::Recorder,
    server::{ADMINISTRATOR, ApiServer},
    until_equal,
};
use ring::{digest, hmac};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWriteExt, copy_bidirectional},
    net::{TcpListener, TcpStream},
};
use tokio_rustls::{TlsAcceptor, TlsConnector, server::TlsStream};

use crate::{
    common::{GLOBAL, ONE, TWO},
    traffic::host_only,
};

const CLUSTER: Kind = Kind { group: "apis/cluster.karmada.io/v1alpha1", plural: "clusters", namespaced: false };
const BINDING: Kind = Kind { group: "apis/work.karmada.io/v1alpha2", plural: "resourcebindings", namespaced: true };
const PULL_PROXY: &str = "/apis/cluster.karmada.io/v1alpha1/clusters/pull/proxy";
const AWS_SECRET: &str = "made-up-secret";

/// Makes the third member Karmada, with the Service `test/nginx` in the clusters `push` and `pull`. Returns its CRDs.
fn install_karmada(world: &World) -> [String; 2] {
    let karmada = world.api(3);
    let definitions = [define(karmada, CLUSTER, "Cluster"), define(karmada, BINDING, "ResourceBinding")];
    world.host().create(kinds::DOMAIN, &domain("galactic", "example.com"));
    let direct = world.credentials(1);
    karmada.namespace("karmada-cluster");
    karmada.namespace("test");
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "push", "namespace": "karmada-cluster"},
        "data": {"token": BASE64.encode(direct.token.as_bytes()), "caBundle": direct.bundle}});
    karmada.apply(kinds::SECRET, &secret);
    let push = json!({"syncMode": "Push", "apiEndpoint": direct.endpoint,
        "secretRef": {"namespace": "karmada-cluster", "name": "push"}});
    for (name, spec) in [("push", push), ("pull", json!({"syncMode": "Pull"}))] {
        let cluster = json!({"apiVersion": "cluster.karmada.io/v1alpha1", "kind": "Cluster", "metadata": {"name": name},
            "spec": spec, "status": {"conditions": [{"type": "Ready", "status": "True"}]}});
        karmada.apply(CLUSTER, &cluster);
    }
    let balanced = [ONE, TWO].map(|address| json!({"loadBalancer": load_balancer(&[address])}));
    karmada.apply(BINDING, &binding("v1", "Service", balanced));
    karmada.apply(BINDING, &binding("apps/v1", "Deployment", [1, 1].map(|ready| json!({"readyReplicas": ready}))));
    for (number, address) in [(1, ONE), (2, TWO)] {
        world.api(number).serve("test/nginx", &[address]);
    }
    definitions
}

/// A replica that reads Karmada. While `is_broken`, requests that contain `path` get 503.
fn karmada_reader(world: &World, path: &'static str, is_broken: &Arc<AtomicBool>) -> Wanted {
    let kubeconfig = world.kubeconfig_for(&[("karmada", &cluster_proxy(world, path, is_broken), ADMINISTRATOR)]);
    let sources = json!({"discovery": {"domain": "galactic"}, "karmada": {"kubeconfig": kubeconfig}});
    Wanted::new(world).impatient().settings(&json!({"sources": sources}))
}

#[test]
fn karmada_members_are_read_directly_and_through_the_cluster_proxy() {
    let world = World::with_members(3);
    let (karmada, definitions) = (world.api(3), install_karmada(&world));
    let is_broken = Arc::new(AtomicBool::new(false));
    let mcdns = karmada_reader(&world, PULL_PROXY, &is_broken).start();
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    // Only the members know of these changes.
    for (number, is_ready, addresses) in [(1, false, &[TWO][..]), (1, true, &[ONE, TWO]), (2, false, &[ONE])] {
        world.api(number).slice("test/nginx", &["192.0.2.80"], is_ready);
        mcdns.until_data(GLOBAL, addresses);
    }
    // The member is not taken for dead, and the replicas in its binding count again.
    is_broken.store(true, Ordering::Relaxed);
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    karmada.patch(CLUSTER, "push", "", &json!({"status": {"remedyActions": ["TrafficControl"]}}));
    mcdns.until_data(GLOBAL, &[TWO]);

    let mut command = Command::new(programs::mcdns());
    command.env_clear().args(["clusters", "-o", "json", "--settings"]).arg(mcdns.folder().join("settings.yaml"));
    let listed = programs::output(command.arg("--kubeconfig").arg(world.kubeconfig("host", ADMINISTRATOR)));
    let rows: Vec<Value> = serde_json::from_str(&listed).expect("JSON");
    let rows: Vec<Value> = rows.iter().map(|row| json!([row["name"], row["inventory"], row["reason"]])).collect();
    assert_eq!(rows, [json!(["pull", "karmada", null]), json!(["push", "karmada", "TrafficControl"])]);
    assert_eq!(world.host().list(kinds::CLUSTER), Ok(Vec::new()));
    let events = world.host().list(kinds::EVENT).expect("Events");
    assert!(events.iter().all(|event| event["involvedObject"]["kind"] != "KubeFedCluster"), "{events:?}");
    for definition in definitions {
        karmada.delete(kinds::DEFINITION, &definition);
    }
}

#[test]
fn a_replica_without_state_denies_and_empties_nothing_while_karmada_cannot_list_its_clusters() {
    let world = World::with_members(3);
    let (definitions, is_down) = (install_karmada(&world), Arc::new(AtomicBool::new(false)));
    // Karmada's aggregated API server has this group alone.
    let start = || karmada_reader(&world, "/apis/cluster.karmada.io/", &is_down).start();
    let endpoint = format!("{SYSTEM}/mcdns.service.test.nginx");
    let until_endpoint = |addresses: &str| {
        let line = format!("{GLOBAL} 60 A {addresses}");
        until_equal(&line, &true, || world.endpoints(&endpoint).contains(&line));
        let metadata = &world.host().read(kinds::DNS_ENDPOINT, &endpoint).expect("a DNSEndpoint")["metadata"];
        (metadata["uid"].clone(), metadata["generation"].as_u64().expect("a generation"))
    };
    let mut first = start();
    first.until_data(GLOBAL, &[ONE, TWO]);
    host_only(&world).start().until_data(GLOBAL, &[ONE, TWO]);
    until_endpoint(&format!("{ONE} {TWO}"));
    first.stop();
    let (uid, generation) = until_endpoint(&format!("{ONE} {TWO}"));
    is_down.store(true, Ordering::Relaxed);

    for has_report in [true, false] {
        let mut new = start();
        let recorder = Recorder::start(&new, &[GLOBAL]);
        // A replica takes the Lease only after it has stopped waiting for its first lists.
        until_equal("the new replica leads", &Some(1.0), || new.metric("mcdns_leader", ""));
        let page = new.until_page("/readyz", |status, page| (status == 200) == has_report && page.contains("503"));
        let answer = new.ask(GLOBAL).expect("an answer");
        if has_report {
            recorder.finish().assert_ready_with(GLOBAL, &[ONE, TWO]);
            new.stop();
            world.host().clear(kinds::SITE_REPORT).expect("the reports are deleted");
        } else {
            assert_eq!(answer.code, "SERVFAIL");
            assert!(page.contains("not ready: no name has a known address"), "{page}");
            assert!(page.contains("neither read nor reported") && !page.contains("last known state"), "{page}");
            is_down.store(false, Ordering::Relaxed);
            new.until_data(GLOBAL, &[ONE, TWO]);
            recorder.finish().assert_never_denied(GLOBAL);
            // Any other write since the first replica stopped would have raised the generation too.
            world.api(1).slice("test/nginx", &["192.0.2.80"], false);
            assert_eq!(until_endpoint(TWO), (uid.clone(), generation + 1));
        }
    }
    for definition in definitions {
        world.api(3).delete(kinds::DEFINITION, &definition);
    }
}

#[test]
fn an_argo_cd_member_accepts_the_iam_token_and_is_recognised_under_another_address() {
    let mut world = World::with_members(0);
    let reviews = Arc::new(Mutex::new(Vec::new()));
    let webhook = world.kubeconfig_for(&[("webhook", &token_webhook(&world, &reviews), "none")]);
    let flag = format!("--authentication-token-webhook-config-file={}", webhook.display());
    let (etcd, name) = (world.etcd().port(), format!("eks-{}", support::free_address().port()));
    let mut eks = ApiServer::start_with(&name, etcd, world.authority(), world.identity(), vec![flag]);
    eks.until_ready();
    eks.api.serve("test/nginx", &[ONE]);
    let (host, bundle) = (world.host(), world.authority().bundle());
    host.namespace("test");
    host.namespace("argocd");
    host.create(kinds::DOMAIN, &domain("galactic", "example.com"));
    host.create(kinds::SERVICE_RECORD, &service_record("test/nginx", "galactic", &json!({})));
    let config = json!({"awsAuthConfig": {"clusterName": "prod"}, "tlsClientConfig": {"caData": bundle}});
    let secret = json!({"apiVersion": "v1", "kind": "Secret",
        "metadata": {"name": "cluster-1", "namespace": "argocd", "labels": {"argocd.argoproj.io/secret-type": "cluster"}},
        "stringData": {"name": "Prod", "server": eks.url(), "config": config.to_string()}});
    host.create(kinds::SECRET, &secret);

    let sources = json!({"argocd": {}, "eks": {"servers": ["127.0.0.1", "localhost"]}});
    let wanted = Wanted::new(&world).kubeconfig(&world.kubeconfig("host", ADMINISTRATOR));
    let wanted = wanted.settings(&json!({"sources": sources})).variable("AWS_EC2_METADATA_DISABLED", "true");
    let wanted = wanted.variable("HOME", &world.folder("home").to_string_lossy());
    let mut mcdns =
        wanted.variable("AWS_ACCESS_KEY_ID", "AKIDMADEUP").variable("AWS_SECRET_ACCESS_KEY", AWS_SECRET).start();
    mcdns.until_data(GLOBAL, &[ONE]);
    assert!(reviews.lock().unwrap().contains(&true));

    // The same cluster as a KubeFedCluster without a stored token.
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "joined", "namespace": SYSTEM},
        "stringData": {"eks-cluster": "prod", "eks-region": "eu-west-1"}});
    host.create(kinds::SECRET, &secret);
    let cluster = json!({"apiVersion": "core.kubefed.io/v1beta1", "kind": "KubeFedCluster",
        "metadata": {"name": "joined", "namespace": SYSTEM},
        "spec": {"apiEndpoint": format!("localhost:{}", eks.port), "caBundle": bundle, "secretRef": {"name": "joined"}}});
    host.create(kinds::CLUSTER, &cluster);
    world.until_cluster("joined", "Ready", "True", "ClusterReady");
    mcdns.until_page(FINDINGS, |_, page| page.contains("already the member joined"));
    mcdns.until_data(GLOBAL, &[ONE]);
    assert!(!reviews.lock().unwrap().contains(&false));
    assert!(!mcdns.log().contains("k8s-aws-v1") && !mcdns.log().contains(AWS_SECRET));
}

/// Installs a CRD without a schema, and returns its name.
fn define(api: &Api, resource: Kind, kind: &str) -> String {
    let (group, version) = resource.group.trim_start_matches("apis/").split_once('/').expect("a group");
    let name = format!("{}.{group}", resource.plural);
    let definition = json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": name},
        "spec": {"group": group, "names": {"kind": kind, "plural": resource.plural},
            "scope": if resource.namespaced { "Namespaced" } else { "Cluster" },
            "versions": [{"name": version, "served": true, "storage": true,
                "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}}]}});
    api.apply(kinds::DEFINITION, &definition);
    manifests::until_served(api, &definition);
    name
}

fn binding(api_version: &str, kind: &str, [push, pull]: [Value; 2]) -> Value {
    json!({"apiVersion": "work.karmada.io/v1alpha2", "kind": "ResourceBinding",
        "metadata": {"name": format!("nginx-{}", kind.to_lowercase()), "namespace": "test"},
        "spec": {"resource": {"apiVersion": api_version, "kind": kind, "namespace": "test", "name": "nginx"},
            "clusters": [{"name": "push"}, {"name": "pull"}]},
        "status": {"aggregatedStatus": [{"clusterName": "push", "applied": true, "status": push},
            {"clusterName": "pull", "applied": true, "status": pull}]}})
}

/// Starts an HTTPS server that hands the head of each connection's only request to `handle`. Returns its URL.
fn serve<F>(world: &World, handle: impl Fn(String, TlsStream<TcpStream>) -> F + Clone + Send + 'static) -> String
where
    F: Future<Output = io::Result<()>> + Send,
{
    let acceptor = TlsAcceptor::from(world.identity().server_settings());
    let listener = RUNTIME.block_on(TcpListener::bind("127.0.0.1:0")).expect("a port");
    let url = format!("https://{}", listener.local_addr().expect("an address"));
    RUNTIME.spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            let (accepted, handle) = (acceptor.accept(client), handle.clone());
            tokio::spawn(async move {
                let mut client = accepted.await?;
                let head = read_head(&mut client).await?;
                let handled = handle(head, client);
                handled.await
            });
        }
    });
    url
}

async fn read_head(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<String> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(stream.read_u8().await?.into());
    }
    Ok(head)
}

async fn respond(mut client: TlsStream<TcpStream>, status: &str, body: &str) -> io::Result<()> {
    let headers = format!("Content-Type: application/json\r\nContent-Length: {}\r\nConnection: close", body.len());
    client.write_all(format!("HTTP/1.1 {status}\r\n{headers}\r\n\r\n{body}").as_bytes()).await?;
    client.shutdown().await
}

/// Forwards to the third member, which stands for Karmada, and the proxy paths of the cluster `pull` to the second.
fn cluster_proxy(world: &World, path: &'static str, is_broken: &Arc<AtomicBool>) -> String {
    let [member, karmada] = [2, 3].map(|number| world.port(number).expect("a server"));
    let (connector, is_broken) = (TlsConnector::from(world.authority().client()), is_broken.clone());
    serve(world, move |head, mut client| {
        let (connector, is_broken) = (connector.clone(), is_broken.load(Ordering::Relaxed));
        async move {
            let is_proxied = head.contains(PULL_PROXY);
            if is_broken && head.contains(path) {
                return respond(client, "503 Service Unavailable", "service unavailable").await;
            }
            let server = TcpStream::connect(("127.0.0.1", if is_proxied { member } else { karmada })).await?;
            let mut server = connector.connect("localhost".try_into().expect("a name"), server).await?;
            let head = head.replacen(PULL_PROXY, "", 1).replacen("\r\n", "\r\nConnection: close\r\n", 1);
            server.write_all(head.as_bytes()).await?;
            copy_bidirectional(&mut client, &mut server).await.map(drop)
        }
    })
}

/// Answers `TokenReview`s as EKS does, but computes the signature itself instead of asking STS. Notes each verdict.
fn token_webhook(world: &World, reviews: &Arc<Mutex<Vec<bool>>>) -> String {
    let reviews = reviews.clone();
    serve(world, move |_, mut client| {
        let reviews = reviews.clone();
        async move {
            // The body may be chunked; its only JSON value is complete once it parses.
            let mut body = String::new();
            let mut review: Value = loop {
                body.push(client.read_u8().await?.into());
                if let Some(Ok(review)) = body.find('{').map(|start| serde_json::from_str(&body[start..])) {
                    break review;
                }
            };
            let is_valid = review["spec"]["token"].as_str().and_then(|token| is_signed(token, "prod")) == Some(true);
            reviews.lock().expect("no panic").push(is_valid);
            review["status"] =
                json!({"authenticated": is_valid, "user": {"username": "mcdns", "groups": ["system:masters"]}});
            respond(client, "200 OK", &review.to_string()).await
        }
    })
}

/// Verifies a presigned request by the rules of AWS Signature Version 4.
fn is_signed(token: &str, cluster: &str) -> Option<bool> {
    let url = String::from_utf8(BASE64URL_NOPAD.decode(token.strip_prefix("k8s-aws-v1.")?.as_bytes()).ok()?).ok()?;
    let (host, query) = url.strip_prefix("https://")?.split_once("/?")?;
    let (query, signature) = query.split_once("&X-Amz-Signature=")?;
    let mut pairs: Vec<&str> = query.split('&').collect();
    pairs.sort_unstable();
    let date = pairs.iter().find_map(|pair| pair.strip_prefix("X-Amz-Date="))?;
    let scope = [&date[..8], host.strip_prefix("sts.")?.strip_suffix(".amazonaws.com")?, "sts", "aws4_request"];
    let hash = |text: &str| HEXLOWER.encode(digest::digest(&digest::SHA256, text.as_bytes()).as_ref());
    let request =
        format!("GET\n/\n{}\nhost:{host}\nx-k8s-aws-id:{cluster}\n\nhost;x-k8s-aws-id\n{}", pairs.join("&"), hash(""));
    let text = format!("AWS4-HMAC-SHA256\n{date}\n{}\n{}", scope.join("/"), hash(&request));
    let sign = |key: Vec<u8>, text: &str| {
        hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), text.as_bytes()).as_ref().to_vec()
    };
    let key = scope.into_iter().fold(format!("AWS4{AWS_SECRET}").into_bytes(), sign);
    Some(HEXLOWER.encode(&sign(key, &text)) == signature)
}
