//! Tests the translation of traffic policies into Route 53 routing, from a real engine to the answers that Route 53
//! would give. An expected answer such as `1 75%, 2 25%` gives the share of queries for 52.0.0.1 and 52.0.0.2. A
//! *level* is a service's region or availability zone name.

use std::{collections::BTreeMap, num::NonZeroU16, sync::Arc, time::Duration};

use mcdns_engine::{EmptyLevels, Input};
use mcdns_model::{
    Timestamp,
    traffic::{Affinity, CheckPolicy, Drain, DrainPhase, Policy, Protocol, Weights},
};
use mcdns_plan::{GuardOptions, PlanOptions};
use mcdns_publish::{Destination, Leadership, Limitation, PublishedZone, Scope, Timing};
use rstest::rstest;
use serde_json::{Value, json};
use support::route53::{Action, Fault, Query, RecordSet};
use tokio::sync::watch;

use crate::fixture::{
    APEX, Fixture, Writer,
    federation::{Federation, GLOBAL, OHIO_LB, TOKYO_LB, WITHOUT_HEALTH, policy},
    manager, name,
};

pub(crate) const THREE: &str = "a us-east-2 52.0.0.1; b us-east-2 52.0.0.2; c eu-west-1 52.0.0.3";

pub(crate) fn managed() -> Value {
    json!({"managedHealthChecks": true})
}

impl Fixture {
    /// The answers at a name with their percentages, while Route 53 sees these addresses and load balancers fail.
    pub(crate) fn answers(&self, owner: &str, kind: &str, region: &str, down: &str) -> String {
        self.service.edit_health_checks(|checks| checks.values_mut().for_each(|check| check.has_verdict = true));
        self.initial_answers(owner, kind, region, down)
    }

    /// Like `answers`, but before new health checks have a result.
    pub(crate) fn initial_answers(&self, owner: &str, kind: &str, region: &str, down: &str) -> String {
        self.answers_to(Query { kind, region, ..Query::default() }, owner, down)
    }

    pub(crate) fn answers_to(&self, query: Query<'_>, owner: &str, down: &str) -> String {
        let failing = self.service.failing_checks(&down.split(' ').collect::<Vec<_>>()).into_iter();
        let failing: Vec<String> = failing.chain(down.split(' ').map(|host| format!("{host}."))).collect();
        let answers = Query { failing: &failing, ..query }.answers(&self.service.records(&self.zone), owner);
        let line =
            |(answer, share): (&String, &f64)| format!("{} {:.0}%", answer.replace("52.0.0.", ""), share * 100.0);
        answers.iter().map(line).collect::<Vec<_>>().join(", ")
    }

    pub(crate) fn global(&self, down: &str) -> String {
        self.answers(GLOBAL, "A", "eu-west-1", down)
    }

    /// Asserts that the names had an address after every batch since they first had one.
    pub(crate) fn assert_no_gap(&self, names: &[&str]) {
        let (mut sets, mut answered): (Vec<RecordSet>, _) = (Vec::new(), BTreeMap::new());
        for batch in self.service.batches(&self.zone) {
            for change in &batch {
                match change.action {
                    Action::Delete => sets.retain(|set| *set != change.set),
                    _ => sets.push(change.set.clone()),
                }
            }
            for owner in names {
                let answers = Query { kind: "A", ..Query::default() }.answers(&sets, owner);
                let was_answered = answered.insert(owner, !answers.contains_key(""));
                assert!(answered[owner] || was_answered != Some(true), "{owner} is empty after {batch:#?}");
            }
            let mut helpers = sets.iter().filter_map(|set| Some((set, set.alias.as_ref()?)));
            let exists = |kind: &str, name: &str| sets.iter().any(|set| set.name == name && set.kind == kind);
            let dangling = helpers.find(|(set, alias)| alias.zone_id == self.zone && !exists(&set.kind, &alias.name));
            assert_eq!(dangling, None);
        }
        assert!(names.iter().all(|owner| answered[owner]), "{answered:?}");
        assert_eq!(self.service.deleted_in_use(), Vec::<String>::new());
    }
}

pub(crate) fn limitations(writer: &Writer) -> String {
    writer.zone.limitations().all().iter().map(Limitation::summary).collect::<Vec<_>>().join("\n")
}

/// Publishes a policy in a new zone; a second process must find nothing to change.
pub(crate) async fn published(federation: &Federation, policy: Policy, section: &Value) -> (Fixture, Writer) {
    let fixture = Fixture::new();
    let mut writer = fixture.writer(section);
    federation.set_policy(Some(policy));
    writer.settle(federation).await;
    let plan = fixture.writer(section).zone.preview(&federation.source(), Timestamp(0)).await.expect("a plan");
    assert_eq!((plan.changes, plan.skipped), (vec![], vec![]));
    (fixture, writer)
}

#[rstest]
#[case::weighted("weights=a:80+b:20", &[("", "1 80%, 2 20%")])]
#[case::scaled("weights=a:100000+b:50000+c:1", &[("", "1 66%, 2 33%, 3 0%")])]
#[case::latency("near", &[("", "3 100%")])]
#[case::checks_alone("check", &[("", "1 2 3 100%"), ("52.0.0.2", "1 3 100%")])]
#[case::tiers_without_a_check("tiers=c", &[("", "3 100%")])]
#[case::three_tiers(
    "check tiers=c/a",
    &[("", "3 100%"), ("52.0.0.3", "1 100%"), ("52.0.0.3 52.0.0.1", "2 100%"), ("52.0.0.1 52.0.0.2 52.0.0.3", "3 100%")]
)]
#[case::weighted_tier(
    "check tiers=a+b weights=a:3+b:1+c:1",
    &[("", "1 75%, 2 25%"), ("52.0.0.1", "2 100%"), ("52.0.0.1 52.0.0.2", "3 100%")]
)]
#[case::weighted_region("check near weights=a:3+b:1+c:1", &[("", "3 100%"), ("52.0.0.3", "1 75%, 2 25%")])]
#[case::weight_0_before_proximity("check near weights=a:1+b:1", &[("", "1 50%, 2 50%"), ("52.0.0.1 52.0.0.2", "3 100%")])]
#[tokio::test]
async fn each_policy_converges(#[case] spec: &str, #[case] expected: &[(&str, &str)]) {
    let (fixture, writer) = published(&Federation::service(THREE), policy(spec), &managed()).await;
    for (down, answers) in expected {
        assert_eq!(fixture.global(down), *answers, "while {down} is down: {:#?}", fixture.lines());
    }
    assert_eq!(limitations(&writer), "");
}

#[tokio::test]
async fn a_manual_failback_stops_native_failover_and_is_reported() {
    let federation = Federation::service(THREE);
    let (fixture, mut writer) = published(&federation, policy("check tiers=c/a"), &managed()).await;
    federation.fail(&[]);
    federation.make_failback_manual();
    writer.settle(&federation).await;
    assert_eq!(fixture.global("52.0.0.3"), "3 100%");
    assert!(limitations(&writer).contains("cannot express spec.failover.failback: mcdns publishes its own choice"));
    federation.fail(&["52.0.0.3"]);
    federation.fail(&[]);
    writer.settle(&federation).await;
    assert_eq!(fixture.global(""), "1 100%");
}

#[tokio::test]
async fn levels_have_weights_but_no_tiers() {
    let spec = "check tiers=c weights=a:3+b:1+c:1";
    let (fixture, _) = published(&Federation::service(THREE), policy(spec), &managed()).await;
    assert_eq!(fixture.answers("web.shop.fed.svc.us-east-2.example.com.", "A", "", ""), "1 75%, 2 25%");
}

#[tokio::test]
async fn failing_pools_stay_published_only_with_managed_checks() {
    for (section, expected) in [(managed(), "1 100%"), (json!({}), "2 3 100%")] {
        let federation = Federation::service(THREE);
        let (fixture, mut writer) = published(&federation, policy("check tiers=a"), &section).await;
        federation.fail(&["52.0.0.1"]);
        writer.settle(&federation).await;
        assert_eq!(fixture.global(""), expected);
        assert_eq!(fixture.calls("ListHealthChecks") > 0, section == managed());
    }
}

#[tokio::test]
async fn load_balancers_fail_over_without_health_checks() {
    let federation =
        Federation::ingress(&[APEX, "*.example.com"], &format!("a us-east-2 {OHIO_LB}; b ap-northeast-1 {TOKYO_LB}"));
    let (fixture, writer) = published(&federation, policy("check tiers=a"), &managed()).await;
    for owner in ["example.com.", "\\052.example.com."] {
        assert_eq!(fixture.answers(owner, "A", "", ""), format!("{OHIO_LB}. 100%"));
        assert_eq!(fixture.answers(owner, "A", "", OHIO_LB), format!("{TOKYO_LB}. 100%"));
        assert_eq!(fixture.answers(owner, "AAAA", "", ""), " 100%", "only the standby has IPv6");
    }
    assert!(limitations(&writer).contains("cannot send another host"), "{}", limitations(&writer));
    assert_eq!(fixture.service.health_checks().len(), 0);
}

#[tokio::test]
async fn an_alias_without_target_health_fails_over_through_mcdns_or_a_check() {
    for host in WITHOUT_HEALTH {
        let federation = Federation::service(&format!("a us-east-2 {host}; b us-east-2 {OHIO_LB}"));
        let (fixture, _) = published(&federation, policy("tiers=b"), &json!({})).await;
        assert_eq!(fixture.global(OHIO_LB), format!("{host}. 100%"), "a standby needs no health");
        let (fixture, _) = published(&federation, policy("check tiers=a"), &managed()).await;
        assert_eq!(fixture.global(host), format!("{OHIO_LB}. 100%"));

        let (fixture, mut writer) = published(&federation, policy("check tiers=a"), &json!({})).await;
        assert!(!fixture.lines().concat().contains("[primary]"), "{:#?}", fixture.lines());
        federation.fail(&["52.9.0.3"]);
        writer.settle(&federation).await;
        assert_eq!(fixture.global(host), format!("{OHIO_LB}. 100%"));
    }
}

#[tokio::test]
async fn both_families_mix_addresses_and_load_balancers() {
    let clusters =
        format!("a us-east-2 52.0.0.1 52.0.0.2 2600:1f14::1; b us-east-2 {OHIO_LB}; c ap-northeast-1 {TOKYO_LB}");
    let spec = "check tiers=a+b weights=a:1+b:1+c:1";
    let (fixture, _) = published(&Federation::service(&clusters), policy(spec), &managed()).await;
    assert_eq!(fixture.global(""), format!("1 25%, 2 25%, {OHIO_LB}. 50%"));
    assert_eq!(fixture.global(&format!("52.0.0.1 52.0.0.2 {OHIO_LB}")), format!("{TOKYO_LB}. 100%"));
    assert_eq!(fixture.answers(GLOBAL, "AAAA", "", ""), "2600:1f14::1 100%");
    assert_eq!(fixture.answers(GLOBAL, "AAAA", "", "2600:1f14::1"), format!("{TOKYO_LB}. 100%"));
    assert_eq!(fixture.service.health_checks().len(), 5);
}

#[rstest]
#[tokio::test]
async fn each_family_fails_over_alone(#[values(managed(), json!({}))] section: Value) {
    let federation = Federation::service("a r 52.0.0.1 2600::1; b r 52.0.0.2 2600::2; c r 52.0.0.3 2600::3");
    let (fixture, mut writer) = published(&federation, policy("check tiers=a weights=a:1+b:3+c:1"), &section).await;
    federation.fail(&["52.0.0.1"]);
    writer.settle(&federation).await;
    assert_eq!(fixture.global("52.0.0.1"), "2 75%, 3 25%");
    assert_eq!(fixture.answers(GLOBAL, "AAAA", "", "52.0.0.1"), "2600::1 100%");
    fixture.assert_no_gap(&[GLOBAL]);
}

#[rstest]
#[tokio::test]
async fn a_standby_gets_ipv6_only_while_a_primary_without_it_is_down(#[values(managed(), json!({}))] section: Value) {
    let federation = Federation::service("a r 52.0.0.1; b r 52.0.0.2 2600::2");
    let (fixture, mut writer) = published(&federation, policy("check tiers=a"), &section).await;
    assert_eq!(fixture.global(""), "1 100%");
    assert_eq!(fixture.answers(GLOBAL, "AAAA", "", ""), " 100%");
    federation.fail(&["52.0.0.1"]);
    writer.settle(&federation).await;
    assert_eq!(fixture.answers(GLOBAL, "AAAA", "", "52.0.0.1"), "2600::2 100%");
    federation.fail(&[]);
    writer.settle(&federation).await;
    assert_eq!(fixture.answers(GLOBAL, "AAAA", "", ""), " 100%");
    fixture.assert_no_gap(&[GLOBAL]);
}

fn checked(change: impl FnOnce(&mut CheckPolicy)) -> impl FnOnce(&mut Policy) {
    |policy| change(Arc::make_mut(policy.health_check.as_mut().expect("a check")))
}

#[rstest]
#[case::grpc(THREE, checked(|check| check.protocol = Protocol::Grpc), "no gRPC", "1 75%, 2 25%", false)]
#[case::statuses(THREE, checked(|check| check.expected_statuses = vec![(200, 200)]), "expectedStatuses", "1 75%, 2 25%", false)]
#[case::delay(THREE, |policy: &mut Policy| policy.failover.failback_delay = Duration::from_secs(9), "failbackDelay", "1 75%, 2 25%", false)]
#[case::minimum(THREE, |policy: &mut Policy| policy.failover.min_healthy_percent = 50, "minHealthyPercent", "1 75%, 2 25%", false)]
#[case::affinity(THREE, |policy: &mut Policy| policy.affinity = Affinity::ClientSubnet, "spec.affinity", "1 50%, 2 50%", true)]
#[case::max_addresses(THREE, |policy: &mut Policy| policy.max_addresses = NonZeroU16::new(1), "maxAddresses", "1 75%, 2 25%", true)]
#[case::private("a r 52.0.0.1; b r 52.0.0.2; c r 10.0.0.3", |_: &mut Policy| {}, "10.0.0.3 is not one", "1 75%, 2 25%", false)]
#[case::families("a r 52.0.0.1 2600::1; b r 52.0.0.2; c r 52.0.0.3", |_: &mut Policy| {}, "no AAAA", "1 75%, 2 25%", false)]
#[case::outside_aws("a berlin 52.0.0.1; b eu-west-1 52.0.0.2; c r 52.0.0.3", |policy: &mut Policy| policy.proximity = true, "a is not in an AWS region", "1 75%, 2 25%", true)]
#[tokio::test]
async fn unsupported_features_fall_back_to_static_records_and_are_reported(
    #[case] clusters: &str,
    #[case] change: impl FnOnce(&mut Policy),
    #[case] limitation: &str,
    #[case] answers: &str,
    #[case] has_checks: bool,
) {
    let mut policy = policy("check tiers=a+b weights=a:3+b:1+c:1");
    change(&mut policy);
    let (fixture, writer) = published(&Federation::service(clusters), policy, &managed()).await;
    assert_eq!(fixture.global(""), answers);
    assert_eq!(!fixture.service.health_checks().is_empty(), has_checks);
    let reported = limitations(&writer);
    assert!(reported.starts_with("publisher aws cannot express spec.") && reported.contains(limitation), "{reported}");
}

#[tokio::test]
async fn more_than_100_weighted_sets_become_plain_records() {
    let clusters: Vec<String> = (0..101).map(|index| format!("c{index} r 52.0.0.{index}")).collect();
    let federation = Federation::ingress(&["www.example.com"], &clusters.join(";"));
    let (fixture, writer) = published(&federation, policy("weights=*:1"), &json!({})).await;
    assert_eq!(fixture.lines().len(), 1);
    assert!(limitations(&writer).contains("101 sets"), "{}", limitations(&writer));
}

#[tokio::test]
async fn small_changes_of_ready_endpoints_are_skipped() {
    let federation = Federation::service("a r 52.0.0.1; b r 52.0.0.2");
    federation.set_ready("a", 20);
    federation.set_ready("b", 20);
    let policy = Policy { weights: Some(Weights::ReadyEndpoints), ..Policy::default() };
    let (fixture, mut writer) = published(&federation, policy, &json!({})).await;
    for (ready, expected) in [(21, "1 50%, 2 50%"), (60, "1 75%, 2 25%")] {
        federation.set_ready("a", ready);
        writer.settle(&federation).await;
        assert_eq!(fixture.global(""), expected);
    }
}

#[tokio::test]
async fn policy_transitions_leave_no_gap_and_no_orphans() {
    let shapes = [
        "",
        "weights=a:80+b:20",
        "near",
        "check",
        "check tiers=c/a",
        "check near weights=a:3+b:1+c:1",
        "check near tiers=a+b+c weights=*:1",
    ];
    let clusters = format!(
        "a us-east-2 52.0.0.1 52.0.0.4; b us-east-2 52.0.0.2; c eu-west-1 52.0.0.3; d ap-northeast-1 {TOKYO_LB}"
    );
    let federation = Federation::ingress(&[APEX, "*.example.com"], &clusters);
    let fixture = Fixture::new();
    let mut writer = fixture.writer(&managed());
    let mut outcomes = BTreeMap::new();
    // Test every transition between two policies. The result must not depend on the earlier policy.
    let transitions = shapes.iter().flat_map(|one| shapes.iter().map(move |other| [one, other]));
    for spec in scale::sample(transitions).flatten().chain(&shapes).chain([&""]) {
        let mut policy = policy(spec);
        policy.health_check = policy.health_check.map(|_| Arc::new(CheckPolicy::new(Protocol::Tcp, 80)));
        federation.set_policy((!spec.is_empty()).then_some(policy));
        writer.settle(&federation).await;
        let outcome = (fixture.lines(), fixture.marks(), fixture.service.health_checks().len());
        assert_eq!(outcome.0.len(), outcome.1.len(), "each set has its ownership record");
        assert_eq!(*outcomes.entry(spec).or_insert_with(|| outcome.clone()), outcome, "{spec}");
    }
    assert!(outcomes[&shapes[6]].0.iter().any(|line| line.starts_with("_mcdns-3._wildcard.example.com.")));
    assert_eq!((outcomes[&""].0.len(), outcomes[&""].2), (4, 0));
    fixture.assert_no_gap(&["example.com.", "\\052.example.com."]);
}

#[tokio::test]
async fn helper_names_are_repaired_and_never_left_behind() {
    let federation = Federation::service(THREE);
    let (fixture, mut writer) = published(&federation, policy("near weights=a:3+b:1+c:1"), &json!({})).await;
    let (complete, helper) = (fixture.lines(), format!("_mcdns-1.{GLOBAL}"));
    assert!(fixture.service.remove_foreign(&fixture.zone, &helper, "A", Some("a")));
    writer.zone.doubt(name(GLOBAL));
    writer.step(&federation.source(), Scope::Names([name(GLOBAL)].into())).await;
    assert_eq!(fixture.lines(), complete);

    for (owner, kind) in [(GLOBAL.to_owned(), "A"), (format!("_owner-a.{GLOBAL}"), "TXT")] {
        for region in ["us-east-2", "eu-west-1"] {
            assert!(fixture.service.remove_foreign(&fixture.zone, &owner, kind, Some(region)));
        }
    }
    fixture.service.put_foreign(&fixture.zone, RecordSet::new("_mcdns-1.other.example.com", "A", 60, &["52.0.0.9"]));
    federation.set_policy(None);
    writer.settle(&federation).await;
    let left = [fixture.lines(), fixture.marks()].concat().into_iter().filter(|line| line.contains("_mcdns-"));
    assert_eq!(left.collect::<Vec<_>>(), ["_mcdns-1.other.example.com. A 52.0.0.9"]);
}

fn drain(federation: &Federation, cluster: &str) -> mcdns_engine::Update {
    let drain = Drain { over: Duration::ZERO, ttl: 3600, ..Drain::new(cluster.into()) };
    let mut engine = federation.engine();
    let update = engine.step(Input::Drain("move".into(), Some(drain)), Some(Timestamp(0)));
    let status = engine.inspect().report_drain("move", Some(Timestamp(0))).and_then(|report| report.status);
    assert_eq!(status.map(|status| status.phase), Some(DrainPhase::Waiting));
    update
}

#[tokio::test]
async fn a_drained_pool_stays_withdrawn_when_it_starts_to_fail() {
    let federation = Federation::service(THREE);
    let (fixture, mut writer) = published(&federation, policy("check tiers=a"), &managed()).await;
    drain(&federation, "a");
    federation.fail(&["52.0.0.1"]);
    writer.settle(&federation).await;
    assert_eq!((fixture.global(""), fixture.service.health_checks().len()), ("2 3 100%".to_owned(), 2));
}

#[tokio::test]
async fn the_guard_holds_no_failover_and_no_drain_but_other_losses() {
    let federation =
        Federation::two_services("a r1 52.0.0.1; b r2 52.0.0.2; c r3 52.0.0.3; d r4 52.0.0.4; e r5 52.0.0.5");
    let fixture = Fixture::new();
    let (publisher, options, leadership) =
        (fixture.publisher(&json!({})), PlanOptions::default(), watch::channel(true).1);
    let mut writer = Writer::new(publisher.clone(), name(APEX));
    writer.zone =
        PublishedZone::new(publisher, manager(), name(APEX), options, GuardOptions::default(), Arc::new(leadership));
    federation.set_policy(Some(policy("check")));
    writer.settle(&federation).await;
    assert_eq!(fixture.lines().len(), 22);
    federation.fail(&["52.0.0.1", "52.0.0.2"]);
    drain(&federation, "c");
    writer.settle(&federation).await;
    assert_eq!((fixture.global(""), fixture.lines().len()), ("4 5 100%".to_owned(), 10));

    federation.fail(&[]);
    federation.engine().step(Input::Drain("move".into(), None), Some(Timestamp(0)));
    writer.settle(&federation).await;
    federation.set_clusters("a r1; b r2; c r3");
    // The engine keeps the addresses of a cleared load balancer status for a grace period. Advance past it.
    federation.engine().step(Input::Tick, Some(Timestamp(60_000)));
    writer.step(&federation.source(), Scope::Zone).await;
    assert_eq!(writer.zone.last_plan().held_names().count(), 12);
}

#[tokio::test]
async fn the_leader_confirms_a_drain_once_its_changes_have_propagated() {
    let federation = Federation::service(&format!("a us-east-2 {OHIO_LB}; b eu-west-1 52.0.0.2"));
    let (fixture, (leading, leads)) = (Fixture::new(), watch::channel(true));
    let destination = Destination {
        publisher: fixture.publisher(&json!({})),
        zones: vec![name(APEX)],
        beside: Vec::new(),
        options: PlanOptions::default(),
        empty_levels: EmptyLevels::Climb,
    };
    let (leadership, guard): (Arc<dyn Leadership>, _) = (Arc::new(leads), GuardOptions::default());
    let publishing = battery::start_publishing(
        vec![destination],
        &manager(),
        &federation.shared(),
        &leadership,
        guard,
        Timing::default(),
    );
    until(|| publishing.reports()[0].in_sync).await;

    // Route 53 fails at first, and then keeps the change pending.
    fixture.service.fail("ChangeResourceRecordSets", Fault::ServiceUnavailable, u32::MAX);
    fixture.service.set_pending(Duration::MAX);
    let update = drain(&federation, "a");
    publishing.note_update(&federation.engine(), &update);
    let confirmed = tokio::spawn(publishing.in_force(&federation.engine().default_view().drained_names("move")));
    until(|| publishing.reports()[0].last_error.is_some()).await;
    leading.send_replace(false);
    until(|| !publishing.reports()[0].leading).await;
    fixture.service.clear_faults();
    assert!(!confirmed.is_finished());

    leading.send_replace(true);
    until(|| fixture.global("") == "2 100%").await;
    let polls = fixture.calls("GetChange");
    until(|| fixture.calls("GetChange") > polls + 2).await;
    assert!(!confirmed.is_finished());

    fixture.service.settle();
    until(|| confirmed.is_finished()).await;
    assert_eq!(confirmed.await.expect("a TTL"), 60);
}

#[tokio::test]
async fn a_refused_level_keeps_a_drain_waiting() {
    let federation = Federation::service(THREE);
    let (fixture, mut writer) = published(&federation, policy("weights=*:1"), &json!({})).await;
    drain(&federation, "c");
    let names = federation.engine().default_view().drained_names("move").names.remove(&name(APEX)).expect("names");
    assert!(!writer.zone.holds(&federation.source(), &names).await, "nothing has been published yet");
    fixture.service.refuse("web.shop.fed.svc.eu-west-1.example.com", Some("not now"));
    writer.step(&federation.source(), Scope::Zone).await;
    assert_eq!(fixture.global(""), "1 50%, 2 50%");
    assert!(!writer.zone.holds(&federation.source(), &names).await, "the emptied region name still has the cluster");

    fixture.service.refuse("web.shop.fed.svc.eu-west-1.example.com", None);
    let mut writer = fixture.writer(&json!({}));
    writer.settle(&federation).await;
    assert!(writer.zone.holds(&federation.source(), &names).await);
}

pub(crate) async fn until(condition: impl Fn() -> bool) {
    let wait = async {
        while !condition() {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    };
    tokio::time::timeout(Duration::from_mins(2), wait).await.expect("the condition holds in time");
}

#[tokio::test]
async fn a_discovered_host_is_routed_owned_and_removed() {
    let federation = Federation::discovered("www.example.com", THREE);
    let (fixture, mut writer) = published(&federation, policy("weights=a:80+b:20"), &json!({})).await;
    assert_eq!(fixture.answers("www.example.com.", "A", "eu-west-1", ""), "1 80%, 2 20%");
    writer.settle(&Federation::discovered("shop.example.com", THREE)).await;
    let sets = fixture.service.records(&fixture.zone);
    assert!(!sets.iter().any(|set| set.name.contains("www")), "{sets:#?}");
}

#[rstest]
#[case::by_default(json!({}), false, TOKYO_LB)]
#[case::by_name(json!({"example.com": true, "shop.fed.svc.example.com": false}), false, OHIO_LB)]
#[case::without_endpoints(json!({}), true, OHIO_LB)]
#[tokio::test]
async fn target_health_can_be_off_for_one_name(
    #[case] names: Value,
    #[case] may_be_idle: bool,
    #[case] expected: &str,
) {
    let federation =
        Federation::service_with(&format!("a us-east-2 {OHIO_LB}; b ap-northeast-1 {TOKYO_LB}"), may_be_idle);
    let (fixture, _) = published(&federation, policy("tiers=a"), &json!({"targetHealth": names})).await;
    assert_eq!(fixture.global(OHIO_LB), format!("{expected}. 100%"));
}

#[rstest]
#[case::below_a_host("_33cc.api.apps", true)]
#[case::beside_the_wildcard("_33cc.apps", false)]
#[case::below_no_host("mail._domainkey.apps", false)]
#[case::below_a_published_host("_33cc.pay.apps", false)]
#[tokio::test]
async fn a_record_of_another_writer_that_hides_the_wildcard_is_reported(#[case] record: &str, #[case] hides: bool) {
    let federation = Federation::ingress(&["*.apps.example.com", "pay.apps.example.com"], "a r 52.0.0.1");
    let fixture = Fixture::new();
    let validation = RecordSet::new(&format!("{record}.example.com"), "CNAME", 300, &["validation.example.net."]);
    fixture.service.put_foreign(&fixture.zone, validation);
    let mut writer = fixture.writer(&json!({}));
    writer.settle(&federation).await;
    let notices: String = writer.zone.notices().iter().map(ToString::to_string).collect();
    assert_eq!(notices.contains("does not answer at or below api.apps.example.com"), hides, "{notices}");
    assert_eq!(notices.is_empty(), !hides, "{notices}");
}

#[tokio::test]
async fn a_private_address_in_a_public_zone_is_reported_while_it_lasts() {
    let federation = Federation::ingress(&["www.example.com"], "a r 10.0.0.1");
    let (_fixture, mut writer) = published(&federation, policy(""), &json!({})).await;
    assert!(writer.zone.notices()[0].to_string().contains("www.example.com leads to the private address 10.0.0.1"));
    federation.set_clusters("a r 52.0.0.1");
    writer.step(&federation.source(), Scope::Names([name("www.example.com")].into())).await;
    assert_eq!(writer.zone.notices(), []);
}
