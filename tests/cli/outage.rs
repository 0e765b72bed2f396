//! What `status`, `names` and `history` say during the outage of a region, and afterwards.

#![allow(clippy::unwrap_used, reason = "a test fails by a panic")]

use std::{fs, path::Path};

use serde_json::{Value, json};
use support::process::Process;

use crate::program::{
    FINDINGS, Finished, Program, Scratch, edit, endpoints, eventually, finish, mcdns, replace, request, run,
    set_ohio_ready, text, until_page_has, without_times,
};

const DEMO: &str = "deploy/demo/two-regions";
const OUTAGE: &str = "us-east-2 is down since 10:02:11 UTC (2 clusters): 1 workload is down, 2 are served elsewhere\n";

pub(crate) fn ask(program: &Program, line: &str) -> Finished {
    run(&line.split(' ').chain(["--admin", &program.admin.to_string()]).collect::<Vec<_>>())
}

/// Repeats a command until its output, with fixed times, has `part`.
#[track_caller]
pub(crate) fn until_prints(program: &Program, line: &str, part: &str) -> String {
    eventually(&format!("`{line}` prints {part:?}"), || {
        let printed = without_times(&ask(program, line).stdout);
        if printed.contains(part) { Ok(printed) } else { Err(printed) }
    })
}

/// The summaries of the matching entries, oldest first.
pub(crate) fn history(program: &Program, filters: &str) -> Vec<String> {
    let printed = ask(program, format!("history -o json {filters}").trim()).expect_code(0).stdout;
    let timeline: Value = serde_json::from_str(&printed).unwrap();
    timeline["items"].as_array().unwrap().iter().map(|item| item["summary"].as_str().unwrap().to_owned()).collect()
}

fn start(federation: &Path, scratch: &Scratch) -> Program {
    let program = Program::run_with_state(federation, &scratch.path("state"));
    until_prints(&program, "history", "this server started");
    program
}

#[test]
fn status_begins_with_the_outage_and_names_lists_what_it_counts() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    let program = start(&federation, &scratch);
    let mut watch = Process::start(&mut mcdns(&["status", "--watch", "--admin", &program.admin.to_string()]));
    let mut until_watched = |part: &str| {
        watch.wait_until(part, |watch| watch.stdout().contains(part).then_some(()).ok_or_else(|| watch.stdout()));
    };
    until_watched("3 workloads: 0 down, 0 failed over or reduced, 3 healthy, 0 unknown");

    set_ohio_ready(&federation, false);
    let status = until_prints(&program, "status", "likewise ohio-2 (since 10:02:11 UTC)");
    assert!(status.starts_with(OUTAGE), "{status}");
    assert!(status.contains("\n3 workloads: 1 down, 2 failed over or reduced, 0 healthy, 0 unknown\n"), "{status}");
    until_watched("1 workload is down");
    let all = ask(&program, "status --all").expect_code(1).stdout;
    assert!(
        all.contains("`, which also removes it from 1 workload whose clients have no other healthy cluster"),
        "{all}"
    );
    assert!(all.contains("ohio-2 is unreachable") && !all.contains("likewise"), "{all}");
    assert!(without_times(&ask(&program, "status -n shop").stdout).starts_with(OUTAGE));
    assert!(ask(&program, "status -n blog").expect_code(0).stdout.starts_with("namespace blog has no names"));

    let overview = program.api("GET overview");
    assert_eq!(overview["workloads"], json!({"down": 1, "reduced": 2, "healthy": 0, "unknown": 0}));
    assert_eq!(overview["impact"][0]["since"], overview["clusters"][0]["unreadySince"]);
    let findings: Vec<Value> = serde_json::from_str(&ask(&program, "findings -n shop -o json").stdout).unwrap();
    let is_of_shop =
        |finding: &Value| finding["object"].as_str().unwrap().contains(" shop/") && finding["since"].is_i64();
    assert!(findings.len() == 3 && findings.iter().all(is_of_shop), "{findings:?}");

    assert_eq!(
        ask(&program, "names --state down --failing ohio-1").expect_code(0).stdout,
        "NAME\tSTATE\tTRAFFIC\tSOURCE\n\
         checkout.shop.galactic.svc.example.com\tDown\tohio-1 100% (failing)\tServiceDNSRecord shop/checkout\n"
    );
    assert!(
        ask(&program, "names web.example.com")
            .stdout
            .contains("\tReduced\tohio-1 (failing), ohio-2 (failing), tokyo-1 100%")
    );
    until_prints(&program, "status", "\tohio-1\tDown\t3\t1 down, 2 reduced\t");
    let names = |filters: &str| serde_json::from_str::<Vec<Value>>(&ask(&program, filters).stdout).unwrap().len();
    assert_eq!(["names web -o json", "names -n shop -o json", "names -n blog -o json"].map(names), [2, 5, 0]);
    assert_eq!(["names --state down -o json", "names --state AllUnready -o json"].map(names), [1, 1]);
}

#[test]
fn names_finds_a_region_or_availability_zone_name_with_its_own_shares() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    let program = start(&federation, &scratch);
    let regional = "web.shop.galactic.svc.us-east-2.example.com";
    for (name, traffic) in [
        (regional, "ohio-1 67%, ohio-2 33%"),
        ("web.shop.galactic.svc.us-east-2c.us-east-2.example.com", "ohio-2 100%"),
        // Two CNAMEs lead from this name to the global one.
        ("checkout.shop.galactic.svc.ap-northeast-1a.ap-northeast-1.example.com", "ohio-1 100%"),
    ] {
        let table = ask(&program, &format!("names {}.", name.to_uppercase())).expect_code(0).stdout;
        assert!(table.contains(&format!("\n{name}\tHealthy\t{traffic}\tServiceDNSRecord shop/")), "{table}");
        assert_eq!(table.lines().count(), 2, "{table}");
    }
    for search in ["web.shop.galactic.svc.eu-west-1.example.com".to_owned(), format!("{regional} -n blog")] {
        assert_eq!(ask(&program, &format!("names {search}")).expect_code(0).stdout, "", "{search}");
    }

    set_ohio_ready(&federation, false);
    until_prints(&program, &format!("names {regional}"), "\tReduced\tohio-1 (failing), ohio-2 (failing), tokyo-1 100%");
}

#[test]
fn the_timeline_outlasts_the_outage_and_a_kill() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    let program = start(&federation, &scratch);
    set_ohio_ready(&federation, false);
    until_prints(&program, "history", "2 workloads failed over from ohio-1 and ohio-2\tthe cluster is not ready");
    let during = history(&program, "");
    let since = program.api("GET overview")["impact"][0]["since"].clone();
    eventually("the entries are saved", || {
        let journal = fs::read_to_string(scratch.path("state/observations.journal")).unwrap();
        (journal.contains(r#""kind":"failover""#) && journal.contains(r#""kind":"down""#))
            .then_some(())
            .ok_or("not yet")
    });
    program.kill();

    let program = start(&federation, &scratch);
    let restarted = [&during[..], &["this server started".to_owned()]].concat();
    eventually("only the start is added", || {
        Some(history(&program, "")).filter(|all| *all == restarted).ok_or("not yet")
    });
    assert_eq!(program.api("GET overview")["impact"][0]["since"], since);
    program.stop().expect_code(0);

    set_ohio_ready(&federation, true);
    let program = start(&federation, &scratch);
    until_prints(&program, "history", "2 workloads returned to ohio-1 and ohio-2\tfound when this server started");
    let timeline = program.api("GET timeline");
    for item in timeline["items"].as_array().unwrap() {
        let ends_outage = ["member-returned", "failback", "recovered"].contains(&item["kind"].as_str().unwrap());
        assert_eq!(item["outageSeconds"].is_u64(), ends_outage, "{item}");
    }
    let mut of_name = history(&program, "checkout.shop.galactic.svc.example.com");
    of_name.retain(|summary| summary != "this server started");
    assert_eq!(
        of_name,
        [
            "ohio-1 and ohio-2 became unready",
            "shop/checkout went down in ohio-1",
            "ohio-1 and ohio-2 are ready again",
            "shop/checkout is served again by ohio-1"
        ]
    );
    assert_eq!(history(&program, "--cluster tokyo-1"), [""; 0]);
    assert_eq!(history(&program, "--until 1h"), [""; 0]);
    assert!(ask(&program, "history --since 1h").stderr.contains("the timeline of this server is complete since 20"));
    for (filters, error) in [
        ("--since soon", "such as 30m"),
        ("--since 1h --until 2h", "is later than"),
        ("--cluster tokio-1", "tokyo-1"),
        ("--entry 999", "knows no entry 999"),
        ("wbe.example.com", "knows no workload with the name"),
    ] {
        let refused = ask(&program, &format!("history {filters}")).expect_code(2).stderr;
        assert!(refused.contains(error), "{refused}");
    }
}

#[test]
fn the_timeline_says_who_has_cordoned_drained_and_released() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    replace(&federation.join("host/endpoints.json"), &endpoints(13));
    let program = start(&federation, &scratch);
    let preview = ask(&program, "cordon ohio-1 --dry-run").expect_code(0);
    assert!(preview.stdout.contains("checkout.shop.galactic.svc.example.com\tohio-1\t-"), "{}", preview.summary());
    assert_eq!(history(&program, ""), ["this server started"]);

    let user = "mcdns-stated-user: alice%40example.com%1B\r\n";
    assert_eq!(request(program.admin, "POST /api/v1/clusters/ohio-2/cordon", user, "").0, 200);
    until_prints(&program, "history", "ohio-2 was cordoned\t-\talice@example.com\\");
    ask(&program, "uncordon ohio-2").expect_code(0);
    until_prints(&program, "history", "ohio-2 was uncordoned\t-\tloopback");
    ask(&program, "drain ohio-2 -n shop").expect_code(0);
    until_prints(&program, "history -n shop", "namespaces shop, over 10m) started\ta request to this server\tloopback");
    ask(&program, "undrain ohio-2").expect_code(0);
    until_prints(&program, "history --cluster ohio-2", "was removed\t-\tloopback");

    replace(&federation.join("host/endpoints.json"), &endpoints(1));
    until_prints(&program, "history -n shop", "deleted objects are held");
    let checksum = program.api("GET holds")[0]["checksum"].as_str().unwrap().to_owned();
    ask(&program, &format!("release {checksum}")).expect_code(0);
    until_prints(&program, "history", &format!("hold {checksum} was released\t-\tloopback"));
}

#[test]
fn the_timeline_has_edits_pins_and_new_holders() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    let program = start(&federation, &scratch);
    let apply = |failover: Value| {
        let policy = json!({"apiVersion": "mcdns.io/v1alpha1", "kind": "TrafficPolicy",
            "metadata": {"name": "web", "namespace": "shop"},
            "spec": {"targetRefs": [{"kind": "Service", "name": "web"}], "failover": failover}});
        replace(&federation.join("host/policy.json"), &policy.to_string());
    };
    let [ohio, tokyo] = ["ohio-1", "tokyo-1"].map(|cluster| json!({"clusters": [cluster]}));
    apply(json!({"tiers": [ohio, tokyo]}));
    until_prints(&program, "history", "shop/web moved towards ohio-1\tTrafficPolicy shop/web has changed");
    let pin = json!({"cluster": "tokyo-1", "time": "2027-01-01T10:00:00Z"});
    apply(json!({"tiers": [ohio, tokyo], "failback": "Manual", "pin": pin}));
    until_prints(&program, "history -n shop", "keeps shop/web on tokyo-1\ta person made the pin");
    apply(json!({"tiers": [tokyo, ohio], "failback": "Manual"}));
    until_prints(&program, "history", "on tokyo-1, which is the first tier now");
    apply(json!({"tiers": [tokyo, ohio]}));
    until_prints(&program, "history", "the pin of ServiceDNSRecord shop/web ended");

    replace(&federation.join("host/endpoints.json"), &endpoints(1));
    until_prints(&program, "names", "n0.example.com");
    replace(&federation.join("host/endpoints.json"), &endpoints(1).replace("shop", "blog"));
    until_prints(&program, "history -n shop", "n0.example.com moved from namespace shop to blog");
}

#[test]
fn manual_failback_without_a_state_directory_is_an_error_but_still_applies() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    let apply = |failback: &str| {
        let failover = json!({"tiers": [{"clusters": ["tokyo-1"]}], "failback": failback});
        let policy = json!({"apiVersion": "mcdns.io/v1alpha1", "kind": "TrafficPolicy",
            "metadata": {"name": "web", "namespace": "shop"},
            "spec": {"targetRefs": [{"kind": "Service", "name": "web"}], "failover": failover}});
        replace(&federation.join("host/policy.json"), &policy.to_string());
    };
    let check = || mcdns(&["check", text(&federation)]);
    apply("Automatic");
    finish(&mut check()).expect_code(0);

    apply("Manual");
    assert!(finish(&mut check()).expect_code(1).stdout.contains("error[pin-not-stored]: TrafficPolicy shop/web"));
    finish(check().env("MCDNS_STATE_DIR", scratch.path("state"))).expect_code(0);
    let without_state = Program::run(&federation);
    until_page_has(&without_state, FINDINGS, "pin-not-stored");
    without_state.until_data("web.shop.galactic.svc.example.com", &["198.51.100.31"]);
    let (_, findings) = start(&federation, &scratch).page(FINDINGS);
    assert!(findings.contains("items") && !findings.contains("pin-not-stored"), "{findings}");
}

#[test]
fn a_drain_hides_no_outage_and_a_cordon_is_named_as_a_cause() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    let program = start(&federation, &scratch);
    ask(&program, "cordon ohio-1").expect_code(0);
    until_prints(&program, "status", "ohio-1 is cordoned since 10:02:11 UTC: shop/checkout is down\n3 work");
    until_prints(&program, "history --cluster ohio-1", "shop/checkout went down in ohio-1\tthe cluster is cordoned");
    ask(&program, "uncordon ohio-1").expect_code(0);
    let history = until_prints(&program, "history", "shop/checkout is served again by ohio-1");
    assert!(!history.contains("failed over") && !history.contains("returned"), "{history}");

    set_ohio_ready(&federation, false);
    until_prints(&program, "status", OUTAGE);
    ask(&program, "drain ohio-1").expect_code(0);
    assert!(until_prints(&program, "status", "drain ohio-1").starts_with(&format!("{OUTAGE}3 workloads")));
}

#[test]
fn a_pending_load_balancer_is_named_and_is_not_counted_as_down() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    let address = "    ingress:\n      - hostname: d4c3pay-4444.elb.us-east-2.amazonaws.test";
    edit(&federation.join("members/ohio-1/checkout.yaml"), address, "    ingress: []");
    let program = start(&federation, &scratch);
    let status = until_prints(&program, "status", "the load balancer has no address yet");
    assert!(status.contains("`kubectl --context ohio-1 describe service checkout -n shop`"), "{status}");
    assert!(status.starts_with("3 workloads: 0 down, 0 failed over or reduced, 2 healthy, 1 unknown"), "{status}");
    until_prints(&program, "explain checkout.shop.galactic.svc.example.com", "the load balancer has no address yet");
}
