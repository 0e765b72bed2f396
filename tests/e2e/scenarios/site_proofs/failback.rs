//! Two linked sites have the policy of docs/guides/manual-failback.md, and a standby that is always ready.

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
    process::{installed, run},
};

use super::{
    monitor::Monitor,
    proof::{APEX, BACKEND, answers},
};
use crate::{site_configuration::until_printed, traffic_guides::Guide};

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
        separate_regions(network);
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
            pair.sites[site].mcdns.until_page("/api/v1/overview", |_, page| page.contains(r#""down":0,"reduced":1"#));
        }
        pair.sites["tokyo"].mcdns.until_data(NAME, &[&pair.standby]);

        pair.sites.run("failback orders -n shop --context ohio");
        pair.until_everywhere(&pair.primary);
        assert_eq!(monitors.map(Monitor::finish), [Ok(()), Ok(())]);
    });
}

#[test]
fn a_person_settles_a_dispute_and_the_history_has_each_step() {
    with_pair(|network, pair| {
        separate_regions(network);
        pair.until_pin("tokyo", "Active", "tokyo");
        network.heal();
        pair.until_in_history("the sites disagree about pin");
        let command = "pin orders -n shop --to tokyo";
        until_printed(&pair.sites, &format!("status -n shop --admin {}", pair.sites["ohio"].mcdns.admin), command);

        pair.sites.run(&format!("{command} --context ohio"));
        pair.until_everywhere(&pair.standby);
        pair.until_in_history("a person made the pin");
        pair.until_in_history("no site in contact disputes the pin");

        pair.until_pin("tokyo", "Active", "ohio");
        pair.sites.run("failback orders -n shop --context ohio");
        pair.until_everywhere(&pair.primary);
        pair.until_in_history("shop/orders ended");
        assert_eq!(pair.read_policy("ohio")["spec"]["failover"]["pin"], Value::Null);

        pair.policy["spec"]["failover"]["tiers"].as_array_mut().expect("tiers").reverse();
        pair.sync_policy_with_ttl(3);
        pair.until_everywhere(&pair.standby);
        pair.until_in_history("TrafficPolicy shop/orders has changed");
    });
}

#[test]
fn pin_and_status_name_the_site_and_the_publisher_that_are_cut_off() {
    with_pair(|network, pair| {
        separate_regions(network);
        let missing = "is not confirmed by site ohio (publisher bind)";
        let pin = run(&mut pair.sites.command("pin orders -n shop --to tokyo --context tokyo")).expect_code(0);
        assert!(pin.stderr.contains(missing) && !pin.stderr.contains("clients follow"), "{}", pin.summary());
        let status = format!("status -n shop --admin {}", pair.sites["tokyo"].mcdns.admin);
        until_printed(&pair.sites, &status, missing);
        until_printed(&pair.sites, &status, "and has not confirmed pin");

        network.heal();
        pair.until_everywhere(&pair.standby);
        until_equal("the pin is confirmed", &false, || {
            pair.read_policy("tokyo")["status"]["conditions"].to_string().contains("PinUnconfirmed")
        });
    });
}

#[test]
fn pin_checks_its_target_and_failback_waits_for_a_pin_that_is_due() {
    with_pair(|_, pair| {
        until_equal("the standbys", &json!(["tokyo"]), || pair.read_policy("ohio")["status"]["standbys"].take());
        pair.assert_changes_nothing("pin orders -n shop --to tokyo --dry-run", 0, "the tiers before tokyo leave");
        pair.assert_changes_nothing("pin orders -n shop --to ohio", 1, "ohio is in the first tier");
        pair.assert_changes_nothing("pin orders -n shop --to tokio", 1, "choose one of: tokyo");
        pair.assert_changes_nothing("pin missing -n shop --to tokyo", 2, "shop/missing");
        pair.assert_changes_nothing("failback orders -n shop", 0, "no failback is waiting");

        pair.sites["ohio"].api().slice(POLICY, &["10.0.0.1"], false);
        pair.until_everywhere(&pair.standby);
        until_equal("a pin is due", &true, || pair.read_policy("ohio")["status"]["nextPinTime"].is_string());
        pair.sites["ohio"].api().slice(POLICY, &["10.0.0.1"], true);
        pair.assert_changes_nothing("failback orders -n shop --dry-run", 0, "waits for its pin");
        let failback = run(&mut pair.sites.command("failback orders -n shop")).expect_code(0);
        assert!(failback.stderr.contains("waits for its pin"), "{}", failback.summary());
        pair.until_everywhere(&pair.primary);

        pair.policy["spec"]["failover"]["failback"] = json!("Automatic");
        pair.sync_policy_with_ttl(3);
        pair.assert_changes_nothing("pin orders -n shop --to tokyo", 1, "its failback is automatic");
    });
}

/// Drops all packets between the two regions. The test still reaches both.
fn separate_regions(network: &Network) {
    let between = |from, to| format!("ip saddr 127.{from}.0.0/16 ip daddr 127.{to}.0.0/16");
    network.drop_packets(&[between(1, 2), between(2, 1)]);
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
    let mut policy = Guide::parse(&page).documents.swap_remove(1);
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

    fn read_policy(&self, site: &str) -> Value {
        self.sites[site].api().read(kinds::TRAFFIC_POLICY, POLICY).unwrap_or_default()
    }

    /// Runs a command in Ohio, which must exit with this code, print these words, and leave the policy as it is.
    #[track_caller]
    fn assert_changes_nothing(&self, line: &str, code: i32, words: &str) {
        let before = self.read_policy("ohio");
        let output = run(&mut self.sites.command(line)).expect_code(code).summary();
        assert!(output.contains(words), "{output}");
        assert_eq!(self.read_policy("ohio")["spec"], before["spec"]);
    }

    fn until_in_history(&self, words: &str) {
        for site in self.sites.all() {
            until_printed(&self.sites, &format!("history {NAME} --admin {}", site.mcdns.admin), words);
        }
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
            let policy = self.read_policy(site);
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
