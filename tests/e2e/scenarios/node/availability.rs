//! Replaces the Pods under load, with the chart's default timing.

#![allow(clippy::print_stderr, reason = "the test reports the loss of each operation")]

use e2e::{
    node::{Cluster, OHIO, images::artifact, load, with_clusters},
    objects::SYSTEM,
};
use serde_json::json;

use super::{NAME, name_of, prepare_host, read, server_pods, until_served, until_two_replicas};
use crate::tutorials::blocks;

const UPGRADE: &str = "helm upgrade mcdns deploy/chart -f values.yaml";
const AWAIT_ROLLOUT: &str = "kubectl rollout status deployment/mcdns --timeout 5m";
/// Restarts the Pods, and saves the log of each old one in the directory `pod`.
const RESTART: &str = "
    mkdir pod
    for pod in $(kubectl get pods -o name); do timeout 5m kubectl logs --follow $pod > $pod & done
    kubectl rollout restart deployment/mcdns
    wait";

#[test]
fn replacing_pods_loses_no_query() {
    with_clusters([OHIO], |[cluster]| {
        let terminal = &cluster.terminal;
        prepare_host(&cluster, SYSTEM);
        cluster.import_mcdns("previous.tar", "previous");
        let chart = artifact("previous-chart.tgz");
        terminal.run(&format!("helm install mcdns '{}' -f values.yaml --set image.tag=previous", chart.display()));
        cluster.provision_load_balancers();
        until_served(&cluster, &[OHIO.web]);

        let assert_lossless = |operation: &str, script: &str, replaced| {
            let report = measure(&cluster, operation, script, replaced);
            assert!(report.lost.is_empty(), "{operation}: {report}\n{}", report.lost.join("\n"));
        };
        assert_lossless("upgrade from the last release", &format!("{UPGRADE}\n{AWAIT_ROLLOUT}"), 2);
        assert_lossless("rollout", RESTART, 2);
        for log in terminal.run("ls pod/*").lines().map(|file| terminal.run(&format!("cat {file}"))) {
            assert!(log.split_once("shutting down").is_some_and(|(_, rest)| !rest.contains("WARN")), "{log}");
        }

        let pods = server_pods(&cluster);
        let pod = name_of(&pods[0]);
        let eviction = json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}});
        let path = format!("/api/v1/namespaces/{SYSTEM}/pods/{pod}/eviction");
        assert_lossless("eviction", &format!("echo '{eviction}' | kubectl create --raw {path} -f -"), 1);

        assert_lossless("upgrade", &format!("{UPGRADE} --set settings.serve.workers=1\n{AWAIT_ROLLOUT}"), 2);
        assert_lossless("rollback", &format!("helm rollback mcdns\n{AWAIT_ROLLOUT}"), 2);

        let refusal = terminal.try_run(&format!("{UPGRADE} --set state.kind=persistent")).expect_err("a refusal");
        assert!(refusal.contains("helm.sh/resource-policy=keep"), "{refusal}");
        let guide = read("docs/guides/upgrade.md");
        let procedure = blocks(&guide, "sh").into_iter().find(|block| block.contains("state.kind=persistent"));
        let procedure = procedure.expect("the procedure");
        assert_lossless("change to persistent state", procedure, 2);
        let reverse = procedure.replace("deployment", "statefulset").replace("persistent", "emptyDir");
        assert_lossless("change to emptyDir", &reverse, 2);
    });
}

/// Runs a script that replaces `replaced` Pods. The load lasts until the old Pods are gone.
fn measure(cluster: &Cluster, operation: &str, script: &str, replaced: usize) -> load::Report {
    let before = server_pods(cluster);
    let report = load::during(cluster, NAME, || {
        cluster.terminal.run(script);
        let after = until_two_replicas(cluster);
        let new = after.iter().filter(|pod| before.iter().all(|old| name_of(old) != name_of(pod)));
        assert_eq!(new.count(), replaced, "Pods replaced by the {operation}");
    });
    eprintln!("{operation}: {report}");
    assert!(report.answered > 0);
    report
}
