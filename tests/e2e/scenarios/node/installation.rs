//! What the kubelet makes of the chart's Pods: their user, their mounted files and their restarts.

use data_encoding::BASE64;
use e2e::node::{Cluster, OHIO, poll, with_clusters};
use serde_json::json;

use super::{NAME, container, dig_target, name_of, prepare_host, server_pods, until_served, until_two_replicas};

const UPGRADE: &str = "helm upgrade mcdns deploy/chart --reuse-values";

#[test]
fn a_release_in_another_namespace_survives_changed_secrets_settings_and_images() {
    with_clusters([OHIO], |[cluster]| {
        let terminal = &cluster.terminal;
        prepare_host(&cluster, "dns");
        let key = store_key(&cluster, 1);
        terminal.save("tsig.yaml", include_str!("tsig.yaml"));
        let install = "helm install mcdns deploy/chart -f values.yaml -f tsig.yaml --set user=null,drainSeconds=0";
        let refusal = terminal.try_run(install).expect_err("a refusal");
        assert!(refusal.contains("systemNamespace"), "{refusal}");
        terminal.run(&format!("{install} --set systemNamespace=dns"));
        cluster.provision_load_balancers();
        until_served(&cluster, &[OHIO.web]);
        for pod in server_pods(&cluster) {
            let context = &pod["spec"]["securityContext"];
            assert!(["runAsUser", "runAsGroup", "fsGroup"].iter().all(|field| context[field].is_null()), "{context}");
        }
        terminal.run("helm test mcdns --logs");

        check_key_change(&cluster, &key);
        check_unusable_settings(&cluster);
        upgrade(&cluster, "settingsInAnnotation=false");
        check_unusable_settings(&cluster);

        cluster.import_mcdns("previous.tar", "previous");
        upgrade(&cluster, "image.tag=previous,settingsInAnnotation=true,drainSeconds=10");
    });
}

fn upgrade(cluster: &Cluster, values: &str) {
    cluster.terminal.run(&format!("{UPGRADE} --set {values}\nkubectl rollout status deployment/mcdns --timeout 5m"));
    until_served(cluster, &[OHIO.web]);
}

/// Stores a TSIG key that repeats `octet`, and returns it.
fn store_key(cluster: &Cluster, octet: u8) -> String {
    let key = BASE64.encode(&[octet; 32]);
    let secret =
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "keys"}, "stringData": {"transfer": key}});
    cluster.terminal.apply(&secret.to_string());
    key
}

/// Each Pod accepts a new TSIG key and rejects the old one, without a restart.
fn check_key_change(cluster: &Cluster, old: &str) {
    let pods = server_pods(cluster);
    let until_transfers_show = |key: &str, expected: &str| {
        for server in pods.iter().map(dig_target) {
            poll(&format!("a transfer shows {expected}"), || {
                let output = cluster
                    .terminal
                    .try_run(&format!("dig {server} -y hmac-sha256:transfer:{key} example.com AXFR"))?;
                output.contains(expected).then_some(()).ok_or(output)
            });
        }
    };
    until_transfers_show(old, NAME);
    until_transfers_show(&store_key(cluster, 2), NAME);
    until_transfers_show(old, "BADSIG");
    assert!(server_pods(cluster).iter().all(|pod| container(pod)["restartCount"] == 0));
}

/// A new Pod reports unusable settings in its status, and an old one restarts with the settings that it had.
fn check_unusable_settings(cluster: &Cluster) {
    let old = until_two_replicas(cluster).remove(0);
    cluster.terminal.run(&format!("{UPGRADE} --set settings.serve.workers=0"));
    // The back-off before the second restart is longer than the kubelet takes to update the volumes of old Pods.
    let crashed = poll("the new Pod has restarted twice", || {
        let mut pods = server_pods(cluster).into_iter();
        pods.find(|pod| container(pod)["restartCount"].as_u64() >= Some(2)).ok_or("no Pod has")
    });
    let status = container(&crashed).to_string();
    assert!(status.contains("is not a valid number of workers"), "{status}");
    cluster.terminal.until_success("(mcdns status || true) | grep 'has crashed: .*is not a valid number of workers'");

    cluster.kill_container(&old);
    let fields = "{.status.containerStatuses[0].restartCount} {.status.containerStatuses[0].ready}";
    cluster.terminal.until_output(&format!("kubectl get pod {} -o jsonpath='{fields}'", name_of(&old)), "1 true");
    cluster.terminal.until_output(&format!("dig {} +short {NAME}", dig_target(&old)), OHIO.web);
    cluster.terminal.run("helm rollback mcdns");
}
