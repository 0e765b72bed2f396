//! The default check, with load balancers in network namespaces of their own.

use std::time::Instant;

use e2e::{
    Asker, Mcdns, World,
    api::kinds,
    backend::Backend,
    network::{self, isolated},
    objects::SYSTEM,
    until_equal, wait_for,
};
use serde_json::json;
use support::process::Signal;

use crate::{
    common::{GLOBAL, galactic},
    replicas::holder,
    traffic::replica,
};

const ONE: &str = "127.1.1.1";
const TWO: &str = "127.2.1.1";

#[test]
fn a_dead_cluster_leaves_without_a_setting_and_a_live_one_stays() {
    isolated(2, |network| {
        let (mut world, [mut first, _second]) = with_load_balancers();
        // Without a grace period, only an answer can keep a member.
        let health = json!({"period": "1s", "timeout": "1s", "grace": "0s"});
        let settings = json!({"probes": {"defaultCheck": true}, "sources": {"kubernetes": {"health": health}}});
        let server = replica(&world).settings(&settings).start();
        for address in [ONE, TWO] {
            until_explained(&server, &format!("{address}:80 accepts connections"));
        }

        let start = Instant::now();
        network.disconnect(1);
        server.until_data(GLOBAL, &[TWO]);
        eprintln!("a silent load balancer has left after {:?}", start.elapsed());
        until_explained(&server, &format!("{ONE}:80 has stopped accepting connections (timed out)"));
        let published = || world.endpoints("test/service-nginx").into_iter().next();
        until_equal("the DNSEndpoint", &Some(format!("{GLOBAL} 60 A {TWO}")), published);
        let new_pod = replica(&world).settings(&settings).start();
        until_explained(&new_pod, &format!("{ONE}:80 has stopped accepting connections (as reported)"));
        new_pod.until_data(GLOBAL, &[TWO]);
        drop(new_pod);
        network.heal();
        server.until_data(GLOBAL, &[ONE, TWO]);

        let asker = Asker::start(&[server.server], &[(GLOBAL, &[&[ONE, TWO]])]);
        network.drop_packets(&["ip saddr != 127.0.0.1".to_owned()]);
        // That is more than twice the attempts that would stop both.
        wait_for("many lost connections", || if network.dropped() > 120 { Ok(()) } else { Err(network.dropped()) });
        server.until_log_has("no load balancer of any member accepts connections");
        network.heal();
        asker.finish(1);

        world.member(1).suspend();
        world.until_reason("c1", "ClusterNotReachable");
        until_explained(&server, &format!("{ONE}:80 answers requests"));
        server.until_data(GLOBAL, &[ONE, TWO]);

        first.stop();
        server.until_data(GLOBAL, &[TWO]);
    });
}

#[test]
fn a_server_that_was_paused_blames_no_load_balancer() {
    isolated(2, |_| {
        let (world, [mut first, _second]) = with_load_balancers();
        let start = || replica(&world).settings(&json!({"probes": {"defaultCheck": true}})).start();
        let mut paused = start();
        for address in [ONE, TWO] {
            until_explained(&paused, &format!("{address}:80 accepts connections"));
        }
        let leader = wait_for("a leader", || holder(&world));
        paused.signal(Signal::STOP);
        let _successor = start();
        until_equal("its Lease has expired", &true, || holder(&world).is_ok_and(|now| now != leader));
        paused.signal(Signal::CONT);

        // A false alarm would come before this true one.
        first.stop();
        paused.until_log_has(&format!("{ONE}:80 in c1 has stopped"));
        paused.until_data(GLOBAL, &[TWO]);
        assert!(!paused.log().contains(&format!("{TWO}:80 in c2 has stopped")), "{}", paused.log());
    });
}

#[test]
fn a_server_of_the_harness_sends_nothing_to_a_load_balancer() {
    isolated(2, |network| {
        let (world, [_first, second]) = with_load_balancers();
        network.disconnect(1);
        // The probes of a member's check show that the prober runs.
        let annotations = json!({"metadata": {"annotations": {"mcdns.io/check": format!("http://{TWO}/")}}});
        world.host().patch(kinds::CLUSTER, &format!("{SYSTEM}/c2"), "", &annotations);
        let server = replica(&world).start();
        server.until_data(GLOBAL, &[ONE, TWO]);
        let before = second.answers().len();
        until_equal("two more probes", &true, || second.answers().len() >= before + 2);
        assert_eq!(network.dropped(), 0);

        let _checking = replica(&world).settings(&json!({"probes": {"defaultCheck": true}})).start();
        until_equal("a packet of the default check", &true, || network.dropped() > 0);
    });
}

fn with_load_balancers() -> (World, [Backend; 2]) {
    let world = galactic();
    let backends = [1, 2].map(|region| {
        let address = network::load_balancer(region, 1);
        world.api(region.into()).serve("test/nginx", &[&address.to_string()]);
        Backend::start((address, 80).into())
    });
    (world, backends)
}

#[track_caller]
fn until_explained(server: &Mcdns, text: &str) {
    until_name_explained(server, GLOBAL, text);
}

#[track_caller]
pub(crate) fn until_name_explained(server: &Mcdns, name: &str, text: &str) {
    wait_for(text, || {
        let (_, explanation) = server.page(&format!("/api/v1/explain?name={name}"))?;
        if explanation.contains(text) { Ok(()) } else { Err(explanation) }
    });
}
