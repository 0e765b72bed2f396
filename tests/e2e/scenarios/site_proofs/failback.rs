//! Two linked sites follow docs/guides/manual-failback.md, with its policy.

use std::{fs, net::SocketAddr};

use e2e::{
    Mcdns,
    api::kinds,
    backend::Backend,
    dns,
    manifests::parse,
    mcdns::request,
    network::{self, Network},
    objects::merge,
    programs,
    sites::{Site, Sites},
    until_equal, wait_for,
};
use serde_json::{Value, json};
use support::{
    primary::{KEY_SETTINGS, Kind, Primary},
    process::installed,
};

use super::{
    monitor::Monitor,
    proof::{APEX, BACKEND, answers},
};
use crate::traffic_guides::Guide;

const NAME: &str = "orders.shop.galactic.svc.example.com";
const POLICY: &str = "shop/orders";
const PORT: u16 = 8000;

/// Ohio is the primary and Tokyo the standby. Both publish to one BIND.
struct Pair {
    sites: Sites,
    bind: Primary,
    policy: Value,
    primary: String,
    standby: String,
}

#[test]
fn a_returning_primary_gets_no_traffic_before_a_person_acts() {
    with_pair(|network, pair| {
        pair.sites["ohio"].mcdns.until_persisted();
        network.disconnect(1);
        pair.sites["ohio"].kill();
        pair.until_pin("tokyo", "Active", "tokyo");
        pair.until_published(&pair.standby);
        until_event(&pair.sites["tokyo"], "FailbackWaiting");
        let refusal = pair.sites.try_run("failback orders -n shop --context tokyo").expect_err("an unhealthy tier");
        assert!(refusal.contains("--force"), "{refusal}");

        let log_length = pair.bind.log().len();
        let monitors = ["ohio", "tokyo"].map(|site| answers_while_ready(&pair.sites[site].mcdns, &pair.standby));
        network.heal();
        pair.sites["ohio"].revive();
        pair.sites["ohio"].mcdns.until_ready();
        for site in ["ohio", "tokyo"] {
            pair.until_pin(site, "Active", "ohio");
        }
        pair.sync_policy_with_ttl(3);
        pair.sites["ohio"].replace_pod();
        pair.sites["ohio"].mcdns.until_ready();
        pair.until_pin("ohio", "Active", "ohio");
        pair.assert_reported("ohio", "failback-waiting");
        let preview = pair.sites.run("failback orders -n shop --dry-run --context ohio");
        assert!(preview.contains("traffic moves from tokyo to ohio"), "{preview}");

        assert_eq!(monitors.map(Monitor::finish), [Ok(()), Ok(())]);
        let log = pair.bind.log().split_off(log_length);
        let was_written = |address: &str| log.contains(&format!("adding an RR at '{NAME}' A {address}"));
        assert!(was_written(&pair.standby), "the new TTL was not written: {log}");
        assert!(!was_written(&pair.primary), "{log}");

        pair.sites.run("failback orders -n shop --context tokyo");
        pair.until_everywhere(&pair.primary);
        // The policy in Git has no `resume`. A sync that removes the field restores no pin.
        pair.sites["tokyo"].api().patch(
            kinds::TRAFFIC_POLICY,
            POLICY,
            "",
            &json!({"spec": {"failover": {"resume": null}}}),
        );
        pair.sync_policy_with_ttl(4);
        pair.until_everywhere(&pair.primary);
    });
}

#[test]
fn cutting_off_the_standby_never_changes_the_answers_of_the_primary() {
    with_pair(|network, pair| {
        let mut second = pair.sites["ohio"].mcdns.replicate();
        second.until_ready();
        let monitors = [&pair.sites["ohio"].mcdns, &second].map(|pod| answers_while_ready(pod, &pair.primary));
        let between = |from, to| format!("ip saddr 127.{from}.0.0/16 ip daddr 127.{to}.0.0/16");
        network.drop_packets(&[between(1, 2), between(2, 1)]);
        pair.until_pin("tokyo", "Active", "tokyo");

        // A rolling restart changes the leader, and leaves no process that was running before the cut.
        pair.sites["ohio"].replace_pod();
        pair.sites["ohio"].mcdns.until_ready();
        second.stop();
        second.revive();
        second.until_ready();
        network.heal();
        pair.until_pin("ohio", "Refused", "ohio");
        for site in ["ohio", "tokyo"] {
            until_event(&pair.sites[site], "PinDisputed");
            pair.assert_reported(site, "pin-disputed");
        }
        pair.sites["tokyo"].mcdns.until_data(NAME, &[&pair.standby]);

        pair.sites.run("failback orders -n shop --context ohio");
        pair.until_everywhere(&pair.primary);
        assert_eq!(monitors.map(Monitor::finish), [Ok(()), Ok(())]);
    });
}

fn with_pair(test: impl FnOnce(&Network, &mut Pair)) {
    let _installed = [programs::kube_apiserver(), programs::helm(), installed("nft")];
    network::isolated(2, |network| {
        let _backends = [1, 2].map(|region| Backend::start((network::load_balancer(region, BACKEND), PORT).into()));
        let mut pair = Pair::link();
        pair.sync_policy_with_ttl(2);
        pair.until_everywhere(&pair.primary);
        test(network, &mut pair);
    });
}

/// The guide's policy, with a check that the backends of the test pass.
fn policy_of_guide() -> Value {
    let page = fs::read_to_string(programs::repository().join("docs/guides/manual-failback.md")).expect("the guide");
    let mut policy = Guide::parse(&page).documents.swap_remove(0);
    policy["spec"]["healthCheck"] = json!({"protocol": "HTTP", "port": PORT, "interval": "3s", "timeout": "3s"});
    policy
}

/// Requires this answer from a replica whenever it is ready.
fn answers_while_ready(pod: &Mcdns, address: &str) -> Monitor {
    let (admin, server, expected) = (pod.admin, pod.server, [address.to_owned()]);
    let is_ready = |admin: SocketAddr| matches!(request(admin, "GET", "/readyz", None), Ok((200, _)));
    Monitor::start(move || {
        if !is_ready(admin) {
            return Ok(());
        }
        match dns::ask(server, NAME) {
            // The test may have restarted the replica since the first request.
            Ok(answer) if answer.data != expected && is_ready(admin) => Err(format!("{server} answers {answer}")),
            _ => Ok(()),
        }
    })
}

fn until_event(site: &Site, reason: &str) {
    wait_for(&format!("{} has the Event {reason}", site.name), || {
        let events = site.api().list(kinds::EVENT).map_err(|refused| refused.to_string())?;
        let is_wanted = |event: &Value| event["reason"] == reason && event["metadata"]["namespace"] == "shop";
        if events.iter().any(is_wanted) { Ok(()) } else { Err(format!("{events:#?}")) }
    });
}

impl Pair {
    fn link() -> Self {
        let bind = Primary::start(Kind::Bind, &[(APEX, "")]);
        let publisher = json!({"name": "bind", "zones": [APEX], "rfc2136": bind.section()});
        let settings =
            json!({"serve": {"keys": parse(KEY_SETTINGS)}, "publish": {"manager": "prod", "to": [publisher]}});
        let sites = Sites::linked(&["ohio", "tokyo"], &[], &json!({"settings": settings}));
        for site in sites.all() {
            site.deploy(POLICY, &site.address(BACKEND));
        }
        let [primary, standby] = ["ohio", "tokyo"].map(|site| sites[site].address(BACKEND));
        Self { sites, bind, policy: policy_of_guide(), primary, standby }
    }

    /// Applies the policy at both sites, as a sync from Git does, and waits until its TTL is served and published.
    fn sync_policy_with_ttl(&mut self, ttl: u32) {
        merge(&mut self.policy, &json!({"spec": {"ttl": ttl}}));
        for site in self.sites.all() {
            site.api().apply(kinds::TRAFFIC_POLICY, &self.policy);
        }
        for site in self.sites.all() {
            until_equal("the TTL is served", &Ok(Some(ttl)), || site.mcdns.ask(NAME).map(|answer| answer.ttl));
        }
        let start = format!("{NAME}. {ttl} A ");
        until_equal("the TTL is published", &true, || {
            self.bind.records(APEX).iter().any(|one| one.starts_with(&start))
        });
    }

    fn until_published(&self, address: &str) {
        until_equal("the address in BIND", &vec![address.to_owned()], || self.bind.data(APEX, NAME, "A"));
    }

    fn until_everywhere(&self, address: &str) {
        for site in self.sites.all() {
            wait_for("the address is served", || answers(site.mcdns.server, NAME, &[address.to_owned()]));
        }
        self.until_published(address);
    }

    /// Waits until the policy's status has a pin in this state, without which `next` would get the traffic.
    fn until_pin(&self, site: &str, state: &str, next: &str) {
        until_equal(&format!("the pin at {site}"), &json!([state, ["tokyo"], [next]]), || {
            let policy = self.sites[site].api().read(kinds::TRAFFIC_POLICY, POLICY).unwrap_or_default();
            let pin = &policy["status"]["pins"][0];
            json!([pin["state"], pin["pools"], pin["nextPools"]])
        });
    }

    /// The team's alert has this reason, and `status` and `explain` name the pin.
    fn assert_reported(&self, site: &str, reason: &str) {
        let pod = &self.sites[site].mcdns;
        wait_for(&format!("the metrics of {site} have {reason}"), || {
            let (_, metrics) = pod.page("/metrics")?;
            let mut problems = metrics.lines().filter(|line| line.starts_with("mcdns_workload_problem"));
            let is_listed = problems.any(|line| line.contains(reason) && line.contains("shop"));
            if is_listed { Ok(()) } else { Err(metrics) }
        });
        let run = |line: &str| self.sites.try_run(&format!("{line} --admin {}", pod.admin)).unwrap_or_else(|text| text);
        let status = run("status -n shop");
        assert!(status.contains("mcdns failback orders -n shop") && status.contains("failed over at 20"), "{status}");
        if reason == "failback-waiting" {
            let explanation = run(&format!("explain {NAME}"));
            assert!(explanation.contains("failed over at 20"), "{explanation}");
        }
    }
}
