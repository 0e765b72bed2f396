//! Members that come, go, and are taken out by hand, with the commands for it.

use std::{collections::BTreeSet, fs};

use data_encoding::BASE64;
use e2e::{
    Api, Mcdns, World,
    api::kinds,
    backend::Backend,
    kubelet::Kubelet,
    manifests::{MEMBER_ACCOUNT, parse},
    mcdns::{Wanted, command},
    objects::{SYSTEM, domain, service_record},
    server::ADMINISTRATOR,
    until_equal, wait_for,
};
use mcdns_crds::token::SERVICE_ACCOUNT_ANNOTATION;
use serde_json::{Value, json};

use crate::{
    admin::assert_contains,
    common::{ENDPOINTS, FIRST, GLOBAL, ONE, SECOND, TWO, galactic},
};

#[test]
fn a_member_that_is_joined_is_answered_for_and_one_that_is_unjoined_is_withdrawn_first() {
    let world = World::with_members(2);
    let host = world.host();
    host.namespace("test");
    host.create(kinds::DOMAIN, &domain("galactic", "example.com"));
    host.create(kinds::SERVICE_RECORD, &service_record("test/nginx", "galactic", &json!({})));
    for (number, address) in [(1, ONE), (2, TWO)] {
        world.api(number).node("node-1", &format!("r{number}"), &format!("z{number}"));
        world.api(number).serve("test/nginx", &[address]);
    }
    let mcdns = Mcdns::start(&world);
    let config = administrators(&world);
    for cluster in ["c1", "c2"] {
        run(&["join", cluster, "--host-cluster-context", "host", "--kubeconfig", &config]);
        world.until_cluster(cluster, "Ready", "True", "ClusterReady");
    }
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    mcdns.until_data(SECOND, &[TWO]);

    // Once more renews the token, and stops only where it is told to.
    run(&["join", "c1", "--host-cluster-context", "host", "--kubeconfig", &config]);
    let strict = ["join", "c1", "--host-cluster-context", "host", "--kubeconfig", &config, "--error-on-existing"];
    let (fine, ..) = command(&strict);
    assert!(!fine, "a member that is there already");

    let first = host.read(kinds::CLUSTER, &format!("{SYSTEM}/c1")).expect("a cluster");
    let (secret, before) = (first["spec"]["secretRef"]["name"].as_str().expect("a Secret"), token(&world, "c1"));
    let (fine, _, told) =
        command(&["join", "c2", "--host-cluster-context", "host", "--kubeconfig", &config, "--secret-name", secret]);
    assert!(!fine && told.contains("belongs to another member"), "{told}");
    assert_eq!(token(&world, "c1"), before);

    let token = token(&world, "c2");
    run(&["unjoin", "c2", "--host-cluster-context", "host", "--kubeconfig", &config]);
    // Not later than the command ends are its targets gone.
    let answer = mcdns.ask(GLOBAL).expect("an answer");
    assert_eq!(answer.data, [ONE], "{answer}");
    assert_eq!(host.read(kinds::CLUSTER, &format!("{SYSTEM}/c2")).expect_err("no cluster").code, 404);
    let secrets = host.list(kinds::SECRET).expect("secrets");
    assert!(!secrets.iter().any(|secret| secret["metadata"]["name"].as_str().is_some_and(|name| name.contains("c2"))));
    let left = Api::new(&format!("https://127.0.0.1:{}", port(&world, 2)), world.authority().der(), &token);
    // A server remembers for some seconds whom a token belongs to, and takes a moment to know new permissions.
    wait_for("no right any more", || match left.list(kinds::SERVICE) {
        Err(refused) if [401, 403].contains(&refused.code) => Ok(()),
        other => Err(format!("{other:?}")),
    });
    mcdns.until_data(GLOBAL, &[ONE]);
}

#[test]
fn join_sets_and_tries_a_check_and_clusters_asks_a_replica_for_its_state() {
    let world = World::with_members(1);
    let config = administrators(&world);
    let mut backend = Backend::start(support::free_address());
    let folder = world.folder("operator");
    let hosts = folder.join("hosts");
    fs::write(&hosts, format!("{} lb.test\n", backend.address.ip())).expect("a file");
    let settings = json!({"version": 1, "allowLoopbackTargets": true, "sources": {"hosts": hosts}});
    let file = folder.join("settings.yaml").to_string_lossy().into_owned();
    fs::write(&file, settings.to_string()).expect("a file");
    let host = ["--context", "host", "--kubeconfig", &config, "--settings", &file];
    let join = |flags: &[&str]| {
        let (fine, _, told) = command(&[&["join", "c1"], &host[..], flags].concat());
        assert!(fine, "{told}");
        told
    };
    let check = || {
        let printed = run(&[&["clusters", "-o", "json"], &host[..]].concat());
        serde_json::from_str::<Value>(&printed).expect("JSON")[0]["check"].clone()
    };

    let url = format!("http://lb.test:{}/healthz", backend.address.port());
    assert_contains(&join(&["--check", "http://absent.test/"]), &["absent.test has no address"]);
    backend.stop();
    assert_contains(&join(&["--check", &url]), &["does not pass"]);
    backend.revive();
    let told = join(&["--check", &url]);
    assert!(!told.contains("does not pass"), "{told}");
    join(&[]);
    assert_eq!(check(), json!({"url": url}));

    let mcdns = Wanted::new(&world).settings(&settings).start();
    let kubelet = Kubelet::start(&world);
    kubelet.run(&format!("{SYSTEM}/mcdns-0"), mcdns.admin, &json!({}));
    until_equal("the check passes", &json!({"url": url, "state": "passing"}), check);
}

#[test]
fn members_are_followed_on_when_their_tokens_run_out_while_the_host_is_down() {
    let mut world = galactic();
    let mcdns = Mcdns::start(&world);
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    let now = jiff::Timestamp::now().as_second();
    let old = world.member(1).token_between(now, now + 60);
    let metadata = json!({"name": "c1-token", "namespace": SYSTEM, "annotations": {
        SERVICE_ACCOUNT_ANNOTATION: format!("{SYSTEM}/{MEMBER_ACCOUNT}")}});
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata,
        "data": {"token": BASE64.encode(old.as_bytes())}});
    world.host().apply(kinds::SECRET, &secret);
    mcdns.until_log_has("the client of a member was recreated");
    world.host_server().kill();

    let left = Api::new(&world.member(1).url(), world.authority().der(), &old);
    wait_for("the token runs out", || match left.list(kinds::SERVICE) {
        Err(refused) if refused.code == 401 => Ok(()),
        other => Err(format!("{other:?}")),
    });
    // So that nothing comes over a connection from before.
    world.member(1).kill();
    world.member(1).revive();
    world.api(1).balance(kinds::SERVICE, "test/nginx", &["192.0.2.11"]);
    mcdns.until_data(GLOBAL, &["192.0.2.11", TWO]);

    world.host_server().revive();
    let held = json!(BASE64.encode(old.as_bytes()));
    wait_for("the Secret gets a new one", || match world.host().read(kinds::SECRET, &format!("{SYSTEM}/c1-token")) {
        Ok(secret) if secret["data"]["token"] != held => Ok(()),
        other => Err(format!("{other:?}")),
    });
}

#[test]
fn a_repeated_join_finds_the_context_of_the_member_by_its_server() {
    let world = World::with_members(1);
    let servers = [0, 1].map(|number| format!("https://127.0.0.1:{}", port(&world, number)));
    let join = |contexts: &[&str], flags: &[&str]| {
        let mut all = vec![("host", servers[0].as_str(), ADMINISTRATOR)];
        all.extend(contexts.iter().map(|name| (*name, servers[1].as_str(), ADMINISTRATOR)));
        let config = world.kubeconfig_for(&all).to_string_lossy().into_owned();
        command(&[&["join", "edge", "--context", "host", "--kubeconfig", &config], flags].concat())
    };
    assert_contains(&join(&["first"], &[]).2, &["has no context `edge`", "--cluster-context"]);
    assert_contains(&join(&["first"], &["--cluster-context", "first"]).2, &["edge has joined"]);
    let before = token(&world, "edge");

    assert_contains(&join(&["one", "other"], &[]).2, &["name one with --cluster-context: one, other"]);
    assert_eq!(token(&world, "edge"), before);
    assert_contains(&join(&["renamed"], &[]).2, &["using context renamed", "edge has joined"]);
    assert_ne!(token(&world, "edge"), before);
}

#[test]
fn joining_grants_what_is_read_and_nothing_else() {
    let world = World::with_members(1);
    let config = administrators(&world);
    run(&["join", "c1", "--host-cluster-context", "host", "--kubeconfig", &config]);
    let token = token(&world, "c1");
    let api = Api::new(&format!("https://127.0.0.1:{}", port(&world, 1)), world.authority().der(), &token);
    for kind in [kinds::SERVICE, kinds::ENDPOINT_SLICE, kinds::ENDPOINTS, kinds::INGRESS, kinds::NODE] {
        wait_for(kind.plural, || api.list(kind));
    }
    api.is_ready().expect("a server that is ready");
    for kind in [kinds::SECRET, kinds::NAMESPACE, kinds::EVENT, kinds::SERVICE_ACCOUNT, kinds::CLUSTER_ROLE] {
        assert_eq!(api.list(kind).expect_err("a refusal").code, 403, "{}", kind.plural);
    }
    // Its own rules, as the server itself lists them.
    let review = json!({"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectRulesReview",
        "spec": {"namespace": "default"}});
    let path = "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews";
    let rules = api.request(&http::Method::POST, path, Some(&review));
    for rule in rules["status"]["resourceRules"].as_array().expect("rules") {
        let verbs: Vec<&str> = rule["verbs"].as_array().expect("verbs").iter().filter_map(Value::as_str).collect();
        // Everybody may ask about themselves.
        let about_oneself = rule["resources"].to_string().contains("selfsubject");
        assert!(about_oneself || verbs.iter().all(|verb| ["get", "list", "watch"].contains(verb)), "{rule}");
    }
}

#[test]
fn rejoining_keeps_the_sources_and_the_kind_of_credential() {
    let world = World::with_members(1);
    let (host, member, config) = (world.host(), world.api(1), administrators(&world));
    let join = |more: &[&str]| {
        run(&[&["join", "c1", "--host-cluster-context", "host", "--kubeconfig", &config], more].concat());
        let secret = host.read(kinds::SECRET, &format!("{SYSTEM}/c1-mcdns")).expect("a Secret");
        let role = member.read(kinds::CLUSTER_ROLE, "mcdns:c1-host").expect("a role");
        let binding = member.read(kinds::CLUSTER_ROLE_BINDING, "mcdns:c1-host").expect("a binding");
        json!({
            "keys": secret["data"].as_object().expect("data").keys().collect::<BTreeSet<_>>(),
            "subject": binding["subjects"][0]["kind"],
            "account": member.read(kinds::SERVICE_ACCOUNT, &format!("{SYSTEM}/c1-host")).is_ok(),
            "routes": role["rules"].to_string().contains("httproutes"),
        })
    };
    let token =
        |routes| json!({"keys": ["ca.crt", "token"], "subject": "ServiceAccount", "account": true, "routes": routes});
    let iam =
        json!({"keys": ["ca.crt", "eks-cluster", "eks-region"], "subject": "Group", "account": false, "routes": true});
    assert_eq!(join(&["--sources", "gatewayRoutes"]), token(true));
    assert_eq!(join(&["--eks-cluster", "Ohio", "--eks-region", "us-east-2"]), iam);
    assert_eq!(join(&[]), iam);
    assert_eq!(join(&["--non-expiring-token=false", "--sources", "none"]), token(false));
    assert_eq!(join(&[]), token(false));

    join(&["--eks-cluster", "Ohio"]);
    run(&["unjoin", "c1", "--host-cluster-context", "host", "--kubeconfig", &config]);
    assert_eq!(member.read(kinds::CLUSTER_ROLE_BINDING, "mcdns:c1-host").expect_err("no binding").code, 404);
}

#[test]
fn a_dry_run_of_joining_prints_what_it_would_make_and_makes_nothing() {
    let world = World::with_members(1);
    let config = administrators(&world);
    let printed =
        run(&["join", "c1", "--host-cluster-context", "host", "--kubeconfig", &config, "--dry-run", "-o", "yaml"]);
    let kinds: Vec<String> =
        parse(&printed).iter().map(|object| object["kind"].as_str().unwrap_or_default().to_owned()).collect();
    for kind in ["Namespace", "ServiceAccount", "ClusterRole", "ClusterRoleBinding", "Secret", "KubeFedCluster"] {
        assert!(kinds.iter().any(|one| one == kind), "no {kind} in {kinds:?}");
    }
    assert!(world.host().list(kinds::CLUSTER).expect("clusters").is_empty());
    let roles = world.api(1).list(kinds::CLUSTER_ROLE).expect("roles");
    assert!(!roles.iter().any(|role| role["metadata"]["name"].as_str().is_some_and(|name| name.contains("c1"))));
}

#[test]
fn a_kubeconfig_as_eksctl_writes_it_can_be_joined_with() {
    let world = World::with_members(1);
    let port_of_host = port(&world, 0);
    let contexts = [
        ("Admin@Blue.eu-west-1.eksctl.io", format!("https://LocalHost:{}", port(&world, 1))),
        ("Admin@Green.eu-west-1.eksctl.io", format!("https://LOCALHOST:{port_of_host}")),
    ];
    let contexts: Vec<(&str, &str, &str)> =
        contexts.iter().map(|(name, server)| (*name, server.as_str(), ADMINISTRATOR)).collect();
    let config = world.kubeconfig_for(&contexts);
    let config = config.to_string_lossy();
    run(&[
        "join",
        "blue",
        "--cluster-context",
        contexts[0].0,
        "--host-cluster-context",
        contexts[1].0,
        "--kubeconfig",
        &config,
    ]);
    let _mcdns = Mcdns::start(&world);
    world.until_cluster("blue", "Ready", "True", "ClusterReady");
}

#[test]
fn a_cordoned_cluster_is_out_of_all_answers_at_once_and_back_when_it_is_uncordoned() {
    let world = galactic();
    let mcdns = Mcdns::start(&world);
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    let config = administrators(&world);
    run(&["cordon", "c2", "--context", "host", "--kubeconfig", &config]);
    mcdns.until_data(GLOBAL, &[ONE]);
    mcdns.until_data(SECOND, &[ONE]);
    // An operator sees the same in the host, without mcdns at hand.
    world.until_condition(kinds::SERVICE_RECORD, "test/nginx", "Degraded", "True", "ClusterCordoned");
    let live = |arguments: &[&str]| run(&[arguments, &["--context", "host", "--kubeconfig", &config]].concat());
    let explained = live(&["explain", SECOND]);
    for part in [ONE, "cluster c2 is cordoned and excluded from all answers", "the cluster is cordoned"] {
        assert!(explained.contains(part), "no {part} in\n{explained}");
    }
    let records = live(&["records"]);
    assert!(records.contains(ONE) && !records.contains(TWO), "{records}");
    assert!(live(&["clusters"]).lines().any(|line| line.starts_with("c2") && line.contains("cordoned")));
    run(&["uncordon", "c2", "--context", "host", "--kubeconfig", &config]);
    mcdns.until_data(SECOND, &[TWO]);
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
}

#[test]
fn with_the_host_down_a_cluster_is_cordoned_through_a_replica() {
    let mut world = galactic();
    let mcdns = Mcdns::start(&world);
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    world.host_server().kill();
    run(&["cordon", "c2", "--admin", &mcdns.admin.to_string()]);
    mcdns.until_data(GLOBAL, &[ONE]);
    run(&["uncordon", "c2", "--admin", &mcdns.admin.to_string()]);
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    run(&["cordon", "c1", "--admin", &mcdns.admin.to_string()]);
    mcdns.until_data(GLOBAL, &[TWO]);
    world.host_server().revive();
    world.until_condition(kinds::SERVICE_RECORD, "test/nginx", "Degraded", "True", "ClusterCordoned");
    mcdns.until_data(GLOBAL, &[TWO]);
    run(&["uncordon", "c1", "--admin", &mcdns.admin.to_string()]);
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
}

#[test]
fn a_token_of_a_secret_that_changes_is_used_without_a_restart() {
    let world = galactic();
    let mcdns = Mcdns::start(&world);
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    // The account is made anew, so its old tokens count no more.
    world.api(2).clear(kinds::SERVICE_ACCOUNT).expect("a member that is well");
    world.until_reason("c2", "Unauthorized");
    world.join(2);
    world.until_cluster("c2", "Ready", "True", "ClusterReady");
    world.api(2).balance(kinds::SERVICE, "test/nginx", &["192.0.2.12"]);
    mcdns.until_data(GLOBAL, &[ONE, "192.0.2.12"]);
}

#[test]
fn kubectl_shows_clusters_and_records_with_what_is_wrong_with_them() {
    let mut world = galactic();
    let mcdns = Wanted::new(&world).impatient().start();
    mcdns.until_data(FIRST, &[ONE]);
    world.member(2).kill();
    world.until_cluster("c2", "Offline", "True", "ClusterNotReachable");
    let config = administrators(&world);
    let shown = run(&["clusters", "--context", "host", "--kubeconfig", &config]);
    let line = |name: &str| shown.lines().find(|line| line.contains(name)).unwrap_or_default().to_owned();
    assert!(line("c1").contains("r1") && line("c2").contains("ClusterNotReachable"), "{shown}");
    let columns = wait_for("kubectl shows the record", || {
        let mut kubectl = std::process::Command::new(e2e::programs::kubectl());
        kubectl.args(["--kubeconfig", &config, "--context", "host", "--cache-dir"]).arg(world.folder("cache"));
        let shown = e2e::programs::output(kubectl.args(["get", "servicednsrecords", "-n", "test"]));
        if shown.contains("example.com") { Ok(shown) } else { Err(shown) }
    });
    assert!(columns.contains("nginx"), "{columns}");
}

#[test]
fn kubectl_runs_the_plugin_against_a_live_host() {
    let world = galactic();
    world.host().patch(kinds::DOMAIN, &format!("{SYSTEM}/galactic"), "", &json!({"nameServer": "127.0.53.53"}));
    let mcdns = Mcdns::start(&world);
    world.until_endpoints("test/service-nginx", &ENDPOINTS);
    let (folder, config) = (world.folder("plugins"), world.kubeconfig("host", ADMINISTRATOR));
    std::os::unix::fs::symlink(e2e::programs::mcdns(), folder.join("kubectl-mcdns")).expect("a link");
    let until_shown = |arguments: &[&str], part: &str| {
        wait_for(&format!("kubectl mcdns {arguments:?} shows {part}"), || {
            let mut kubectl = std::process::Command::new(e2e::programs::kubectl());
            kubectl.env_clear().env("PATH", &folder).env("KUBECONFIG", &config).arg("mcdns").args(arguments);
            let output = kubectl.output().expect("a program that starts");
            let shown = String::from_utf8_lossy(&output.stdout);
            if shown.contains(part) { Ok(()) } else { Err(format!("{output:?}")) }
        });
    };
    until_shown(&["clusters"], "z2");
    until_shown(&["records"], TWO);
    until_shown(&["explain", FIRST], ONE);
    until_shown(&["lookup", SECOND, "--server", &mcdns.server.to_string()], TWO);
    // The Domain's name server is asked on port 53, which a test may not take.
    until_shown(&["lookup", GLOBAL, "--table"], "127.0.53.53");
}

/// A kubeconfig with the administrator of each cluster in a context of its name.
#[track_caller]
fn administrators(world: &World) -> String {
    let names = ["host", "c1", "c2"];
    let servers: Vec<(&str, String)> = names
        .into_iter()
        .enumerate()
        .filter_map(|(number, name)| Some((name, format!("https://127.0.0.1:{}", world.port(number)?))))
        .collect();
    let contexts: Vec<(&str, &str, &str)> =
        servers.iter().map(|(name, server)| (*name, server.as_str(), ADMINISTRATOR)).collect();
    world.kubeconfig_for(&contexts).to_string_lossy().into_owned()
}

#[track_caller]
fn port(world: &World, number: usize) -> u16 {
    world.port(number).expect("a cluster")
}

/// What a command that must succeed prints.
#[track_caller]
fn run(arguments: &[&str]) -> String {
    let (fine, stdout, stderr) = command(arguments);
    assert!(fine, "mcdns {arguments:?}\n{stdout}{stderr}");
    stdout
}

/// The token by which the host reads a member.
#[track_caller]
fn token(world: &World, cluster: &str) -> String {
    let cluster = world.host().read(kinds::CLUSTER, &format!("{SYSTEM}/{cluster}")).expect("a cluster");
    let name = cluster["spec"]["secretRef"]["name"].as_str().expect("a Secret");
    let secret = world.host().read(kinds::SECRET, &format!("{SYSTEM}/{name}")).expect("a Secret");
    let token = secret["data"]["token"].as_str().expect("a token");
    String::from_utf8(data_encoding::BASE64.decode(token.as_bytes()).expect("base64")).expect("a token")
}
