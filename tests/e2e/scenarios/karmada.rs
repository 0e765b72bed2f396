//! The real Karmada, with the rights and policies from the manual. It is slow to start, so one test takes all steps.

use std::{
    fs,
    path::{Path, PathBuf},
};

use data_encoding::BASE64;
use e2e::{
    Api, Mcdns, World,
    api::kinds,
    controllers::POD,
    karmada::{BINDING, CLUSTER, Karmada, MEMBERS, fixture},
    mcdns::{FINDINGS, Wanted},
    objects::{SYSTEM, domain},
    programs,
    recorder::Recorder,
    until_equal, wait_for,
};
use serde_json::{Value, json};

use crate::{
    common::{ONE, TWO},
    tutorials::blocks,
};

/// The names of the Service and the Ingress `web`.
const WEB: [&str; 2] = ["web.shop.galactic.svc.example.com", "www.example.com"];
const EDGE: &str = "edge.shop.galactic.svc.example.com";

#[test]
fn names_follow_the_real_karmada() {
    let world = World::with_members(0);
    world.host().create(kinds::DOMAIN, &domain("galactic", "example.com"));
    let mut karmada = Karmada::start(&world);
    deploy(&karmada);
    read_with_a_certificate(&world, &karmada);
    let (mcdns, kubeconfig) = read_with_a_service_account(&world, &karmada);
    evict(&karmada, &mcdns);

    let recorder = Recorder::start(&mcdns, &WEB);
    let mut bindings_only = replica(&world, &kubeconfig, "none");
    end_eviction(&karmada);
    // This change arrives over the same watch, so the end of the eviction has been processed afterwards.
    release_load_balancer(&karmada, [&mcdns, &bindings_only]);
    bindings_only.stop();
    assert_steady(recorder, TWO);

    lose_aggregated_api_server(&world, &mut karmada, mcdns, &kubeconfig);
}

/// Propagates the applications, and plays kubelet and cloud controller.
fn deploy(karmada: &Karmada) {
    for member in MEMBERS {
        let api = karmada.api(member);
        api.node("node-1", member, "a");
        api.patch(kinds::NODE, "node-1", "status", &json!({"status": {"allocatable": {"pods": "10"}}}));
    }
    karmada.apply("karmada", &fixture("shop.yaml"));
    karmada.apply("karmada", &manual("kind: PropagationPolicy"));
    for (member, address) in MEMBERS.into_iter().zip([ONE, TWO]) {
        for (kind, name) in [(kinds::SERVICE, "shop/web"), (kinds::SERVICE, "shop/edge"), (kinds::INGRESS, "shop/web")]
        {
            wait_for(&format!("{name} is in {member}"), || karmada.api(member).read(kind, name));
            karmada.api(member).balance(kind, name, &[address]);
        }
    }
    set_pod(karmada.api("ohio"), true);
}

/// A user without groups reads both members through the proxy.
fn read_with_a_certificate(world: &World, karmada: &Karmada) {
    let account = "{kind: ServiceAccount, name: mcdns, namespace: karmada-system}";
    let for_user = |part| manual(part).replace(account, "{kind: User, name: mcdns}");
    karmada.apply("karmada", &for_user("clusters/proxy"));
    for member in MEMBERS {
        karmada.apply(member, &for_user("endpointslices"));
    }
    let (user, kubeconfig) =
        (world.authority().issue("mcdns", &[]), world.kubeconfig_for(&[("k", &karmada.url(), "")]));
    let mut config: Value = serde_json::from_slice(&fs::read(&kubeconfig).expect("a file")).expect("JSON");
    config["users"][0]["user"] = json!({"client-certificate-data": BASE64.encode(user.certificate.pem().as_bytes()),
        "client-key-data": BASE64.encode(user.key.serialize_pem().as_bytes())});
    fs::write(&kubeconfig, config.to_string()).expect("a writable file");
    let mut mcdns = replica(world, &kubeconfig, "proxy");
    until_members_are_read(karmada, &mut mcdns, "certificate");
    mcdns.stop();
}

/// A ServiceAccount reads the Push member directly, and the Pull member once its groups may be impersonated there.
fn read_with_a_service_account(world: &World, karmada: &Karmada) -> (Mcdns, PathBuf) {
    karmada.apply("karmada", &manual("clusters/proxy"));
    karmada.apply("paris", &manual("endpointslices"));
    let token = karmada.api("karmada").token("karmada-system/mcdns", 3600);
    let kubeconfig = world.kubeconfig_for(&[("k", &karmada.url(), &token)]);
    let mut mcdns = replica(world, &kubeconfig, "auto");
    mcdns.until_page(FINDINGS, |_, page| page.contains("cannot impersonate") && page.contains("sources/karmada.md"));
    mcdns.until_data(EDGE, &[ONE, TWO]);

    let recorder = Recorder::start(&mcdns, &[EDGE]);
    karmada.apply("paris", &manual("verbs: [impersonate]"));
    until_members_are_read(karmada, &mut mcdns, "account");
    recorder.finish().assert_ready_with(EDGE, &[ONE, TWO]);

    // These rights open the proxy to no other account.
    karmada
        .apply("karmada", "apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: other, namespace: karmada-system}");
    let token = karmada.api("karmada").token("karmada-system/other", 3600);
    let other = Api::new(&karmada.url(), world.authority().der(), &token);
    let response =
        other.try_request(&http::Method::GET, &format!("/{}/clusters/paris/proxy/version", CLUSTER.group), None);
    assert_eq!(response.map_err(|refused| refused.code), Err(403));
    (mcdns, kubeconfig)
}

/// Moves the members to new regions, which only their Nodes show, and waits for the regional names.
fn until_members_are_read(karmada: &Karmada, mcdns: &mut Mcdns, suffix: &str) {
    for (member, address) in MEMBERS.into_iter().zip([ONE, TWO]) {
        // Without an availability zone, each Cluster has a finding.
        karmada.api(member).node("node-1", &format!("{member}-{suffix}"), "");
        mcdns.until_data(&format!("edge.shop.galactic.svc.{member}-{suffix}.example.com"), &[address]);
    }
    mcdns.until_page(FINDINGS, |_, page| !page.contains("cannot be read") && !page.contains("cannot read"));
}

/// The tainted cluster keeps the traffic until the other one has a ready pod.
fn evict(karmada: &Karmada, mcdns: &Mcdns) {
    until_web(mcdns, ONE);
    let (whole, before) = (Recorder::start(mcdns, &WEB), Recorder::start(mcdns, &WEB));
    let taint = json!({"key": "maintenance", "effect": "NoExecute"});
    karmada.api("karmada").patch(CLUSTER, "ohio", "", &json!({"spec": {"taints": [taint]}}));
    set_pod(karmada.api("paris"), false);
    assert_eq!(binding(karmada)["spec"]["gracefulEvictionTasks"][0]["fromCluster"], "ohio");
    assert_steady(before, ONE);
    set_pod(karmada.api("paris"), true);
    until_web(mcdns, TWO);
    let whole = whole.finish();
    for name in WEB {
        whole.assert_never_denied(name);
    }
}

/// Waits until the binding has no trace of the evicted cluster, whose pod is still ready.
fn end_eviction(karmada: &Karmada) {
    until_equal("the eviction ends", &(Value::Null, Some(1)), || {
        let binding = binding(karmada);
        (
            binding["spec"]["gracefulEvictionTasks"].clone(),
            binding["status"]["aggregatedStatus"].as_array().map(Vec::len),
        )
    });
    let slices = karmada.api("ohio").list(kinds::ENDPOINT_SLICE).expect("slices");
    assert!(slices.iter().any(|slice| slice["endpoints"][0]["conditions"]["ready"] == true), "{slices:?}");
}

fn release_load_balancer(karmada: &Karmada, replicas: [&Mcdns; 2]) {
    for mcdns in replicas {
        mcdns.until_data(EDGE, &[ONE, TWO]);
    }
    karmada.api("karmada").patch(kinds::SERVICE, "shop/edge", "", &json!({"spec": {"type": "ClusterIP"}}));
    for mcdns in replicas {
        mcdns.until_code(EDGE, "NXDOMAIN");
    }
}

/// Neither a running replica nor a new one without state denies a name or changes a DNSEndpoint.
fn lose_aggregated_api_server(world: &World, karmada: &mut Karmada, mut old: Mcdns, kubeconfig: &Path) {
    let endpoint = format!("{SYSTEM}/mcdns.service.shop.web");
    let line = format!("{} 60 A {TWO}", WEB[0]);
    until_equal(&line, &true, || world.endpoints(&endpoint).contains(&line));
    let version = || {
        let metadata = &world.host().read(kinds::DNS_ENDPOINT, &endpoint).expect("a DNSEndpoint")["metadata"];
        (metadata["uid"].clone(), metadata["generation"].clone())
    };
    let (before, recorder) = (version(), Recorder::start(&old, &WEB));
    karmada.kill("aggregated-apiserver");
    old.until_page(FINDINGS, |_, page| page.contains("cannot read this cluster"));
    assert_steady(recorder, TWO);
    old.stop();

    let mut new = replica(world, kubeconfig, "auto");
    let recorder = Recorder::start(&new, &WEB);
    // A replica takes the Lease only after it has stopped waiting for its first lists.
    until_equal("the new replica leads", &Some(1.0), || new.metric("mcdns_leader", ""));
    new.until_page("/readyz", |status, page| status == 200 && page.contains("503"));
    assert_eq!(version(), before);
    new.until_page(FINDINGS, |_, page| page.contains("\"Cluster ohio\"") && !page.contains("KubeFedCluster"));

    // The replica now reads both members for the first time.
    karmada.run("aggregated-apiserver");
    karmada.api("paris").node("node-1", "restored", "a");
    new.until_data("web.shop.galactic.svc.restored.example.com", &[TWO]);
    assert_steady(recorder, TWO);
}

fn replica(world: &World, kubeconfig: &Path, members: &str) -> Mcdns {
    let sources =
        json!({"discovery": {"domain": "galactic"}, "karmada": {"kubeconfig": kubeconfig, "members": members}});
    Wanted::new(world).settings(&json!({"sources": sources})).start()
}

/// Returns the YAML block of the manual that contains `part`.
fn manual(part: &str) -> String {
    let page = fs::read_to_string(programs::repository().join("docs/reference/sources/karmada.md")).expect("a page");
    blocks(&page, "yaml").into_iter().find(|block| block.contains(part)).expect("a block").to_owned()
}

fn binding(karmada: &Karmada) -> Value {
    karmada.api("karmada").read(BINDING, "shop/web-deployment").expect("a binding")
}

/// Waits for the only pod of a member, and writes its status.
fn set_pod(member: &Api, is_ready: bool) {
    let pod = wait_for("a pod is created", || member.list(POD).unwrap_or_default().pop().ok_or("there is none"));
    let name = format!("shop/{}", pod["metadata"]["name"].as_str().expect("a name"));
    let status = json!({"phase": "Running", "podIP": "192.0.2.80", "podIPs": [{"ip": "192.0.2.80"}],
        "conditions": [{"type": "Ready", "status": if is_ready { "True" } else { "False" }}]});
    member.patch(POD, &name, "status", &json!({"status": status}));
}

#[track_caller]
fn until_web(mcdns: &Mcdns, address: &str) {
    for name in WEB {
        mcdns.until_data(name, &[address]);
    }
}

#[track_caller]
fn assert_steady(recorder: Recorder, address: &str) {
    let recording = recorder.finish();
    for name in WEB {
        recording.assert_ready_with(name, &[address]);
        recording.assert_never_denied(name);
    }
}
