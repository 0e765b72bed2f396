//! What the rollout of an application does to its published name.

use std::{
    net::SocketAddr,
    sync::mpsc::{self, RecvTimeoutError},
    thread,
    time::Duration,
};

use e2e::{
    dns::{self, Answer},
    node::{Cluster, OHIO, with_clusters},
    objects::SYSTEM,
    unbound::Unbound,
};
use serde_json::json;
use support::primary::{KEY_NAME, Kind, Options, Primary, SECRET_BASE64};

use super::{NAME, prepare_host, until_served};

const ZONE: &str = "example.com";

#[test]
fn recreating_the_only_deployment_writes_nothing_and_fails_no_lookup() {
    with_clusters([OHIO], |[cluster]| {
        let terminal = &cluster.terminal;
        let address = Some(SocketAddr::new(OHIO.gateway().parse().expect("an address"), 5300));
        let bind = Primary::start_with(Kind::Bind, &[(ZONE, "")], Options { address, ..Options::default() });
        install(&cluster, &bind);
        let unbound = Unbound::start(ZONE, &[bind.address]);
        let written = || (bind.serial(ZONE), bind.log().matches("updating zone").count());
        let before = written();
        assert!(before.1 > 0, "BIND does not log updates: {}", bind.log());

        let answers = lookups_during(unbound.address, || {
            // The new Pod stays unready until mcdns has reported the outage.
            let probe = json!({"exec": {"command": ["/busybox", "test", "-e", "/ready"]}, "periodSeconds": 1});
            let patch = json!({"spec": {
                "strategy": {"type": "Recreate", "rollingUpdate": null},
                "template": {"spec": {"containers": [{"name": "nginx", "readinessProbe": probe}]}},
            }});
            terminal.run(&format!(
                "old=$(kubectl -n shop get pods -o name)
                kubectl -n shop patch deployment web -p '{patch}'
                kubectl -n shop wait --for delete $old --timeout 2m"
            ));
            terminal.until_success("kubectl get domain | grep Error");
            terminal.until_success("kubectl -n shop exec deployment/web -- /busybox touch /ready");
            terminal.run("kubectl -n shop rollout status deployment/web --timeout 2m");
            terminal.run("mcdns status --wait --timeout 2m");
        });

        let failed = answers.iter().filter(|answer| !answer.as_ref().is_ok_and(|answer| answer.data == [OHIO.web]));
        let failed: Vec<_> = failed.collect();
        assert!(failed.is_empty(), "{} of {} lookups failed, first {:?}", failed.len(), answers.len(), failed[0]);
        assert_eq!(written(), before, "{}", bind.log());

        // A publisher that is stuck would have passed so far.
        terminal.run("kubectl -n shop delete service web");
        dns::until_data(unbound.address, NAME, &[]);
    });
}

/// Publishes [`NAME`] to BIND, with a TTL so short that no cache hides a deletion.
fn install(cluster: &Cluster, bind: &Primary) {
    let terminal = &cluster.terminal;
    prepare_host(cluster, SYSTEM);
    let values = json!({"settings": {
        "serve": {"keys": [{"name": KEY_NAME, "secret": SECRET_BASE64}]},
        "publish": {"manager": "test", "to": [{"name": "bind", "zones": [ZONE], "rfc2136": bind.section()}]},
    }});
    terminal.save("bind.yaml", &values.to_string());
    terminal.run(
        "kubectl -n shop annotate service web mcdns.io/ttl=1
        kubectl -n shop rollout status deployment/web --timeout 2m
        helm install mcdns deploy/chart -f values.yaml -f bind.yaml --set domain.nameServer=ns.example.net",
    );
    cluster.provision_load_balancers();
    until_served(cluster, &[OHIO.web]);
    dns::until_data(bind.address, NAME, &[OHIO.web]);
    terminal.run("mcdns status --wait --timeout 2m");
    terminal.until_success("kubectl get domain | grep -iw ok");
}

/// Looks [`NAME`] up every 20 ms while `action` runs.
fn lookups_during(resolver: SocketAddr, action: impl FnOnce()) -> Vec<Result<Answer, String>> {
    thread::scope(|scope| {
        let (running, stop) = mpsc::channel::<()>();
        let client = scope.spawn(move || {
            let mut answers = vec![dns::ask(resolver, NAME)];
            while stop.recv_timeout(Duration::from_millis(20)) == Err(RecvTimeoutError::Timeout) {
                answers.push(dns::ask(resolver, NAME));
            }
            answers
        });
        action();
        drop(running);
        client.join().expect("the answers")
    })
}
