//! Runs the command against the model on loopback, which enforces the shipped IAM policy.

use std::{fs, process::Command};

use battery::{TestSite, Wishes};
use mcdns_dns::OwnerName;
use rstest::rstest;
use serde_json::{Value, json};
use support::{
    process::{Process, Signal},
    proxy::{Hold, Proxy},
    route53::{Action, Fault, RecordSet, Route53, unlimited_quotas},
};
use tempfile::TempDir;

const POLICY: &str = include_str!("../../deploy/aws/route53-policy.json");
const CHANGE: &str = "ChangeResourceRecordSets";
/// A short case, and a text that only its write contains.
const SHORT: [&str; 2] = ["--only", "a_dry_run"];
const SHORT_WRITE: &str = "192.0.2.1";

struct Account {
    service: Route53,
    proxy: Proxy,
    zone: String,
    home: TempDir,
    before: Vec<RecordSet>,
}

impl Account {
    fn new() -> Self {
        let (service, home) = (Route53::start(), TempDir::new().expect("a directory"));
        let zone = service.create_zone("example.com", false, &[]);
        for label in ["*", "www", "mcdns-test-0000000000000000"] {
            service.put_foreign(&zone, RecordSet::new(&format!("{label}.example.com"), "A", 60, &["203.0.113.1"]));
        }
        let keys = "[default]\naws_access_key_id = user\naws_secret_access_key = secret\n";
        fs::write(home.path().join("keys"), keys).expect("a file");
        let proxy = Proxy::tcp(service.endpoint().trim_start_matches("http://").parse().expect("an address"));
        let account = Self { before: service.records(&zone), service, proxy, zone, home };
        account.set_policy(POLICY);
        account
    }

    fn set_policy(&self, policy: &str) {
        self.service.set_policy(&policy.replace("Z0123456789ABCDEFGHIJ", &self.zone).parse().expect("JSON"));
    }

    fn settings(&self) -> Value {
        json!({
            "endpoint": self.proxy.url(),
            "region": "us-east-1",
            "credentialsFile": self.home.path().join("keys"),
            "requestsPerSecond": 100_000,
            "quotas": unlimited_quotas(),
        })
    }

    fn start(&self, arguments: &[&str]) -> Process {
        let mut command = Command::new(env!("CARGO_BIN_EXE_aws-check"));
        command.env_clear().env("HOME", self.home.path()).env("AWS_EC2_METADATA_DISABLED", "true");
        command.args(["--hosted-zone", &self.zone, "--settings", &self.settings().to_string()]);
        Process::start(command.args(arguments))
    }

    /// Runs until a request with the text is in flight. Also returns the announced name.
    fn start_until(&self, arguments: &[&str], text: &str) -> (Process, String) {
        self.proxy.hold(text);
        let mut process = self.start(arguments);
        process
            .wait_until("a write", |_| matches!(self.proxy.hold_state(), Hold::Holding(_)).then_some(()).ok_or("none"));
        let name = process.wait_until("the announcement", |process| {
            process
                .stdout()
                .split_whitespace()
                .find(|word| word.starts_with("mcdns-test-"))
                .map(str::to_owned)
                .ok_or("none")
        });
        (process, name)
    }

    #[track_caller]
    fn finish(&self, process: Process, code: i32, texts: &[&str]) {
        self.proxy.release();
        let output = process.finish().expect_code(code).summary();
        assert!(texts.iter().all(|text| output.contains(text)), "expected {texts:?} in {output}");
    }

    #[track_caller]
    fn assert_unchanged(&self) {
        assert_eq!(self.service.records(&self.zone), self.before);
    }
}

#[tokio::test]
async fn a_run_passes_beside_a_publisher_and_writes_only_what_it_announced() {
    let mut account = Account::new();
    // The shared suite has a manager of this name too.
    let (apex, manager) = (OwnerName::parse("example.com").expect("a name"), "east".parse().expect("a manager"));
    let wishes = |line| Wishes::of(&apex, &[line]).expect("records");
    let publisher = mcdns_route53::open("aws", &[], &manager, &account.settings()).expect("a publisher");
    let mut site = TestSite::new(publisher, manager, apex.clone(), "a", &["a", "b"]);
    assert!(site.run(1).await);
    assert_eq!(site.publish(&wishes("shop 60 A 203.0.113.2")).await.done, 1);
    account.before = account.service.records(&account.zone);
    assert!(account.before.iter().any(|set| set.name.starts_with("_mcdns-lease-")));
    let earlier = account.service.batches(&account.zone).len();

    let (process, name) = account.start_until(&[], "-west");
    let step = site.publish(&wishes("shop 60 A 203.0.113.2")).await;
    assert!(step.calls == 0 && step.error.is_none(), "{step:?}");
    let texts = ["up to 350 record sets", "ok      routed_sets", "ok      only_one_site_publishes", "Nothing remains."];
    account.finish(process, 0, &texts);

    account.assert_unchanged();
    let mut sets = 0;
    for change in account.service.batches(&account.zone)[earlier..].iter().flatten() {
        sets += if change.action == Action::Delete { -1 } else { 1 };
        assert!(format!(".{}", change.set.name).ends_with(&format!(".{name}.")) && sets <= 350, "{sets}: {change:?}");
    }
    assert!(account.service.log().iter().all(|call| call.refused.as_deref() != Some("AccessDenied")));
    assert_eq!(site.publish(&wishes("shop 60 A 203.0.113.3")).await.done, 1);
}

#[rstest]
#[case::before_the_first_write(Signal::INT, "POST ")]
#[case::ctrl_c(Signal::INT, SHORT_WRITE)]
#[case::terminated(Signal::TERM, SHORT_WRITE)]
#[case::terminal_closed(Signal::HUP, SHORT_WRITE)]
fn a_signal_waits_for_the_write_in_flight_and_cleans_up(#[case] signal: Signal, #[case] write: &str) {
    let account = Account::new();
    let (mut process, _) = account.start_until(&SHORT, write);
    let earlier = account.service.batches(&account.zone).len();
    process.signal(signal);
    process.wait_until("the signal", |process| process.stdout().find("Stopping").ok_or("not noticed"));
    process.signal(signal);
    assert!(!process.stdout().contains("Deleting"));
    account.finish(process, 1, &["Nothing remains.", "error: interrupted"]);
    assert_eq!(account.service.batches(&account.zone).len(), earlier + 2, "the write and its deletion");
    account.assert_unchanged();
}

#[rstest]
#[case::answer("change_batches", "twice", &["model: CREATE twice", "AWS:   CREATE twice"])]
#[case::routed("routed_sets", "www", &["AWS:   failed: nested: ", "model: nested: www."])]
#[case::other_reason("refuses_a_health_check_without_routing", "www", &["AWS:   failed: ", "unexpected error"])]
#[case::valid_set("refuses_a_multivalue_set_with_two_values", "www", &["AWS:   failed: CREATE www 60 A 192.0.2.1;"])]
#[case::foreign_write("foreign_records_are_not_changed", "taken", &["AWS:   failed: "])]
fn an_unexpected_refusal_is_reported(#[case] case: &str, #[case] label: &str, #[case] texts: &[&str]) {
    let account = Account::new();
    let (process, name) = account.start_until(&["--only", case], "POST ");
    account.service.refuse(&format!("{label}.{name}"), Some("a new rule"));
    account.finish(process, 1, &[texts, &[&format!("DIFFERS {case}"), "a new rule"]].concat());
    account.assert_unchanged();
}

#[rstest]
fn a_set_that_breaks_a_rule_is_refused(#[values("primary_alias", "multivalue_set", "health_check")] set: &str) {
    let account = Account::new();
    let case = format!("refuses_a_{set}");
    account.finish(account.start(&["--only", &case]), 0, &[&format!("ok      {case}")]);
    let log = account.service.log();
    assert_eq!(log.iter().filter(|call| call.refused.as_deref() == Some("InvalidChangeBatch")).count(), 1);
    account.assert_unchanged();
}

#[test]
fn a_refusal_of_the_made_up_health_check_is_inconclusive() {
    let account = Account::new();
    let (process, _) = account.start_until(&["--only", "refuses_a_health_check"], "192.0.2.9");
    let problem = "No health check ffffffff-ffff-4fff-8fff-ffffffffffff".to_owned();
    account.service.fail_after(CHANGE, 1, Fault::InvalidChangeBatch(problem));
    account.finish(process, 0, &["The next case is inconclusive"]);
    account.assert_unchanged();
}

#[test]
fn different_records_are_reported_although_the_case_passes() {
    let account = Account::new();
    let (process, name) = account.start_until(&SHORT, SHORT_WRITE);
    account.service.put_foreign(&account.zone, RecordSet::new(&name, "A", 5, &["192.0.2.9"]));
    account.finish(process, 1, &[&format!("AWS:   at the end: {name}. 5 A 192.0.2.9\nDeleting")]);
    account.assert_unchanged();
}

#[rstest]
#[case(Fault::Cut)]
#[case(Fault::CutAfter)]
#[case(Fault::Throttled)]
fn the_cleanup_is_retried(#[case] fault: Fault) {
    let account = Account::new();
    let (process, _) = account.start_until(&SHORT, SHORT_WRITE);
    account.service.fail_after(CHANGE, 1, fault);
    account.finish(process, 0, &["Nothing remains."]);
    account.assert_unchanged();
}

#[test]
fn a_failed_cleanup_lists_what_remains_and_can_be_finished() {
    let account = Account::new();
    let (process, name) = account.start_until(&SHORT, SHORT_WRITE);
    let label = name.trim_end_matches(".example.com");
    account.service.put_foreign(&account.zone, RecordSet::new(&name, "A", 5, &["192.0.2.9"]));
    account.service.refuse(&name, Some("locked"));
    let advice = format!("To finish it, run this command again with --clean {label}");
    account.finish(process, 1, &[&format!("remains: {name}. 5 A 192.0.2.9"), "locked", &advice]);
    assert_eq!(account.service.records(&account.zone).len(), account.before.len() + 1);
    account.service.refuse(&name, None);
    account.finish(account.start(&["--clean", label]), 0, &["Nothing remains."]);
    account.assert_unchanged();
}

#[test]
fn an_unreadable_zone_is_not_reported_as_clean() {
    let account = Account::new();
    let (process, _) = account.start_until(&SHORT, SHORT_WRITE);
    account.service.fail("ListResourceRecordSets", Fault::AccessDenied, u32::MAX);
    account.finish(process, 1, &["any of them may remain", "the cleanup failed"]);
}

#[rstest]
fn a_missing_permission_is_named(#[values("GetHostedZone", CHANGE, "GetChange")] action: &str) {
    let account = Account::new();
    account.set_policy(&POLICY.replace(action, "Other"));
    account.finish(account.start(&[]), 1, &[&format!("route53:{action}")]);
    account.assert_unchanged();
}

#[test]
fn bad_arguments_write_nothing() {
    let account = Account::new();
    account.finish(account.start(&["--clean", "www"]), 2, &["the label that the run printed"]);
    account.finish(account.start(&["--only", "typo"]), 1, &["matches none", "routed_sets"]);
    account.finish(account.start(&["--quota", "500"]), 1, &["has 5 of 500 record sets"]);
    account.service.delete_zone(&account.zone);
    account.finish(account.start(&[]), 1, &["no such zone"]);
    assert!(!account.service.calls().contains_key(CHANGE));
}
