//! From the chart to a first name and its failover, and the rights that the chart and `mcdns join` grant.

use std::{collections::BTreeSet, fs};

use e2e::{
    World,
    api::kinds,
    manifests::{self, Manifests},
    mcdns::command,
    objects::{SYSTEM, service},
    programs,
};
use serde_json::{Value, json};

use crate::{
    traffic::{ONE, TWO, backends},
    tutorials::{Shell, blocks, provision_service, start_pod},
};

const NAME: &str = "web.shop.galactic.svc.example.com";
const SHORT_NAME: &str = "hello.example.com";

/// Runs the commands of the README, unchanged. mcdns has only the rights that they grant.
#[test]
fn the_readme_gives_a_name_that_fails_over() {
    let readme = fs::read_to_string(programs::repository().join("README.md")).expect("the README");
    let script = blocks(&readme, "sh").into_iter().find(|block| block.starts_with("helm install"));
    let script = script.expect("commands for Kubernetes").replace("\\\n", "");
    let (first_name, failover) = script.split_once("\n\n").expect("two groups of commands");
    let [install, join, label, annotate] = first_name.lines().collect::<Vec<_>>()[..] else {
        panic!("not four commands: {first_name}")
    };
    let world = World::empty(2);
    let host = world.host();
    let member = world.api(1);
    let mut application = service("shop/web");
    application["metadata"]["labels"] = json!({});
    for cluster in [member, world.api(2)] {
        cluster.namespace("shop");
        cluster.apply(kinds::SERVICE, &application);
    }
    let _controllers = [1, 2].map(|number| world.start_controllers(number));
    for (number, region, address) in [(1, "us-east-2", ONE), (2, "ap-northeast-1", TWO)] {
        let cluster = world.api(number);
        cluster.node("node-1", region, &format!("{region}a"));
        cluster.pod("shop/web-1", "web", "192.0.2.80", true);
        cluster.balance(kinds::SERVICE, "shop/web", &[address]);
    }
    let shell = Shell::new(&world, &[("host", 0), ("ohio-1", 1), ("tokyo-1", 2)]);

    shell.run(install);
    let mcdns = start_pod(&world, &[("MCDNS_ALLOW_LOOPBACK_TARGETS", "true".to_owned())]);
    shell.run(join);
    world.until_cluster("ohio-1", "Ready", "True", "ClusterReady");
    mcdns.until_code(NAME, "NXDOMAIN");
    shell.run(label);
    mcdns.until_data(NAME, &[ONE]);
    shell.run(annotate);
    mcdns.until_data(SHORT_NAME, &[ONE]);
    let answer =
        shell.run(&format!("dig @{} -p {} +noall +answer {SHORT_NAME}", mcdns.server.ip(), mcdns.server.port()));
    assert_eq!(answer.split_whitespace().nth(1), Some("30"), "{answer}");

    // Only the port of the policy differs from the README, because port 80 needs root.
    let [mut ohio, _tokyo] = backends();
    let (_, policy) = blocks(&readme, "yaml")[0].split_once("\n---").expect("a policy after the Service");
    let policy = policy.replace("port: 80", &format!("port: {}", ohio.address.port()));
    shell.run(&format!("cat > ~/policy.yaml <<'END'\n{policy}END\n{failover}"));
    ohio.stop();
    mcdns.until_data(SHORT_NAME, &[TWO]);
    ohio.revive();
    mcdns.until_data(SHORT_NAME, &[ONE]);
    shell.run("kubectl delete --filename ~/policy.yaml");
    mcdns.until_data(NAME, &[ONE, TWO]);

    // The host is a member too, without a Secret.
    host.apply(kinds::SERVICE, &application);
    shell.run(&label.replace("ohio-1", "host"));
    provision_service(host, "198.51.100.11", true);
    mcdns.until_data(NAME, &[ONE, TWO, "198.51.100.11"]);
    world.until_cluster("host", "Ready", "True", "ClusterReady");
    let secrets = shell.run(&format!("kubectl -n {SYSTEM} get secrets --field-selector type=Opaque --output name"));
    assert_eq!(secrets, "secret/ohio-1-mcdns\nsecret/tokyo-1-mcdns\n");

    // The same join follows the installed settings, in both directions.
    let may_list_routes = || {
        let role = member.read(kinds::CLUSTER_ROLE, "mcdns:ohio-1-host").expect("the role");
        permissions(&role).iter().any(|permission| permission.contains("httproutes"))
    };
    assert!(!may_list_routes());
    for (sources, expected) in [("labels,gatewayRoutes", true), ("labels", false)] {
        let set = format!("--reuse-values --set 'settings.sources.discovery.from={{{sources}}}'");
        shell.run(&format!("helm upgrade mcdns deploy/chart --namespace {SYSTEM} {set}\n{join}"));
        assert_eq!(may_list_routes(), expected, "{sources}");
    }

    // The zone and the host as a member outlive the release, and the next release adopts them.
    drop(mcdns);
    let domain =
        || host.read(kinds::DOMAIN, &format!("{SYSTEM}/galactic")).expect("the Domain")["metadata"]["uid"].clone();
    let before = domain();
    shell.run(&format!("helm uninstall mcdns --namespace {SYSTEM}"));
    assert_eq!(host.list(kinds::CLUSTER).expect("clusters").len(), 3);
    shell.run(install);
    assert_eq!(domain(), before);
}

#[test]
fn the_chart_grants_in_the_host_what_join_grants_in_a_member() {
    let kubeconfig = programs::repository().join("tests/kubeconfigs/eksctl.yaml");
    let listed =
        ["labels", "annotations", "gatewayRoutes", "istio", "openshiftRoutes", "traefik", "serviceExports", "flomesh"];
    let listed = listed.map(|source| (source, format!("settings.sources.discovery.from[0]={source}")));
    let sections = [
        ("none", "replicas=2"),
        ("clusterSet", "settings.sources.clusterSet.cluster=host"),
        ("karmada", "karmada.kubeconfigSecret=karmada"),
        ("argocd", "settings.sources.argocd.namespace=argo"),
        ("nacos", "settings.sources.nacos[0].servers[0]=nacos:8848"),
    ];
    for (source, value) in listed.into_iter().chain(sections.map(|(source, value)| (source, value.to_owned()))) {
        let arguments = ["join", "silent", "--dry-run", "-o", "yaml", "--sources", source, "--kubeconfig"];
        let (succeeded, printed, log) = command(&[&arguments[..], &[kubeconfig.to_str().expect("a path")]].concat());
        assert!(succeeded, "{log}");
        let joined = manifests::parse(&printed);
        let joined = joined.iter().find(|object| object["kind"] == "ClusterRole").expect("a role");

        let chart = Manifests::of_chart_with(&["hostMember.name=host", &value]);
        let role = |name: &str| {
            chart.objects().iter().find(|object| object["rules"].is_array() && object["metadata"]["name"] == name)
        };
        assert_eq!(permissions(role("mcdns-host-member").expect("a role")), permissions(joined), "{source}");
        assert_eq!(role("mcdns-sources").is_some(), source == "flomesh", "{source}");
        let secrets = role("mcdns-argocd").map(|role| (role["kind"].clone(), role["metadata"]["namespace"].clone()));
        assert_eq!(secrets, (source == "argocd").then(|| (json!("Role"), json!("argo"))));
    }
}

/// Returns every combination of verb, group and resource or path that a role allows.
fn permissions(role: &Value) -> BTreeSet<String> {
    let items = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let mut all = BTreeSet::new();
    for rule in items(&role["rules"]) {
        for verb in items(&rule["verbs"]) {
            all.extend(items(&rule["nonResourceURLs"]).iter().map(|path| format!("{verb} {path}")));
            for group in items(&rule["apiGroups"]) {
                let describe = |resource| format!("{verb} {group} {resource} {}", rule["resourceNames"]);
                all.extend(items(&rule["resources"]).into_iter().map(describe));
            }
        }
    }
    all
}
