//! Tests client rules, from a real engine to the answers that Route 53 would give to the clients of a country.

use std::time::Duration;

use mcdns_engine::Input;
use mcdns_model::{
    Timestamp,
    check::Severity,
    geography::{Continent, Country},
    traffic::{ClientRule, Drain, WhenDown},
};
use mcdns_publish::Scope;
use rstest::rstest;
use serde_json::{Value, json};
use support::{random::Rng, route53::Query};

use crate::{
    fixture::{
        Fixture, Writer,
        federation::{Federation, GLOBAL, OHIO_LB, TOKYO_LB, policy},
    },
    policies::{THREE, limitations, managed, published},
    unread_clusters::Lost,
};

/// Parses rules such as `stay DE FR > c; leave @EU 10.0.0.0/8 > a b`, in which `@` marks a continent.
pub(crate) fn rules(text: &str) -> Vec<ClientRule> {
    let rule = |(index, text): (usize, &str)| {
        let (clients, pools) = text.split_once('>').expect("a destination");
        let mut rule = ClientRule { name: format!("r{index}").into(), ..ClientRule::default() };
        rule.to.clusters = pools.split_whitespace().map(Into::into).collect();
        for word in clients.split_whitespace() {
            rule.clients.countries.extend(Country::from_code(word));
            rule.clients.continents.extend(Continent::ALL.into_iter().find(|one| word == format!("@{}", one.code())));
            if let Ok(network) = word.parse() {
                rule.clients.networks.insert(network);
            }
        }
        rule.when_down = if clients.contains("stay") { WhenDown::Stay } else { WhenDown::Leave };
        rule
    };
    text.split(';').enumerate().map(rule).collect()
}

/// Publishes a policy, and then adds rules to it.
pub(crate) async fn with_rules(federation: &Federation, spec: &str, text: &str, section: &Value) -> (Fixture, Writer) {
    let (fixture, mut writer) = published(federation, policy(spec), section).await;
    federation.edit_policy(|policy| policy.client_rules = rules(text).into());
    writer.settle(federation).await;
    fixture.assert_no_gap(&[GLOBAL]);
    (fixture, writer)
}

impl Fixture {
    /// The answers to the clients in a country, while Route 53 sees these addresses and load balancers fail.
    pub(crate) fn in_country(&self, code: &str, kind: &str, down: &str) -> String {
        self.service.edit_health_checks(|checks| checks.values_mut().for_each(|check| check.has_verdict = true));
        let continent = Country::from_code(code).expect("a country").continent().code();
        self.answers_to(Query { kind, location: [code, continent], ..Query::default() }, GLOBAL, down)
    }

    /// The A answers in Germany, France and Japan.
    pub(crate) fn by_country(&self, down: &str) -> String {
        ["DE", "FR", "JP"].map(|code| self.in_country(code, "A", down)).join(" | ").replace(" 100%", "")
    }
}

fn severities(writer: &Writer) -> Vec<Severity> {
    writer.zone.limitations().all_rated().iter().map(|rated| rated.severity).collect()
}

#[rstest]
#[case::healthy("", "3 | 2 | 1")]
#[case::to_the_continent("52.0.0.3", "2 | 2 | 1")]
#[case::the_continent_stays("52.0.0.2 52.0.0.3", "2 | 2 | 1")]
#[case::the_default_fails_over("52.0.0.1", "3 | 2 | 2 50%, 3 50%")]
#[tokio::test]
async fn rules_fail_over_at_route_53_and_through_mcdns(#[case] down: &str, #[case] expected: &str) {
    let spec = "check tiers=a weights=a:1+b:1+c:1";
    let federation = Federation::service(THREE);
    let (fixture, writer) = with_rules(&federation, spec, "leave DE BV > c; stay @EU > b", &managed()).await;
    assert_eq!((&*fixture.by_country(down), &*limitations(&writer)), (expected, ""));

    let (fixture, mut writer) = with_rules(&federation, spec, "leave DE BV > c; stay @EU > b", &json!({})).await;
    federation.fail(&down.split(' ').collect::<Vec<_>>());
    writer.settle(&federation).await;
    assert_eq!(fixture.by_country(""), expected);
}

#[tokio::test]
async fn a_load_balancer_keeps_its_clients_only_with_stay() {
    let federation = Federation::service(&format!("a us-east-2 {OHIO_LB}; b ap-northeast-1 52.0.0.2"));
    let (fixture, _) = with_rules(&federation, "tiers=b", "stay DE > a; leave FR > a", &json!({})).await;
    assert_eq!(fixture.by_country(OHIO_LB), format!("{OHIO_LB}. | 2 | 2"));
}

#[tokio::test]
async fn a_family_that_a_strict_rule_lacks_is_not_published() {
    let federation = Federation::service(&format!("a us-east-2 52.0.0.1; b ap-northeast-1 {TOKYO_LB}"));
    let (fixture, writer) = with_rules(&federation, "", "stay DE > a", &json!({})).await;
    assert_eq!(["DE", "JP"].map(|code| fixture.in_country(code, "AAAA", "")), [" 100%"; 2]);
    assert!(limitations(&writer).ends_with("rule r0: its pools have no AAAA address, so no client gets one"));
}

#[rstest]
#[tokio::test]
async fn the_last_sets_of_a_strict_rule_stay(#[values(managed(), json!({}))] section: Value) {
    let federation = Federation::service(THREE);
    let spec = "check weights=a:3+b:1+c:1";
    let (fixture, mut writer) = with_rules(&federation, spec, "stay DE FR > a b", &section).await;
    federation.set_ready("a", 0);
    federation.set_ready("b", 0);
    writer.settle(&federation).await;
    assert_eq!(fixture.by_country(""), "1 75%, 2 25% | 1 75%, 2 25% | 3");
    federation.set_ready("b", 1);
    writer.settle(&federation).await;
    assert_eq!(fixture.by_country(""), "2 | 2 | 2 50%, 3 50%");
}

#[tokio::test]
async fn they_also_stay_while_a_member_is_unread() {
    let federation = Federation::service(THREE);
    let (fixture, _) = with_rules(&federation, "weights=a:3+b:1+c:1", "stay DE > a b; leave FR > a", &json!({})).await;
    let lost = Lost { targets: &["52.0.0.1", "52.0.0.2"], is_withdrawn: false };
    let step = fixture.writer(&json!({})).step(&lost, Scope::Zone).await;
    assert!(step.error.is_none(), "{step:?}");
    assert_eq!(fixture.by_country(""), "1 75%, 2 25% | 3 | 3");
}

#[rstest]
#[case("leave", Severity::Warning)]
#[case("stay", Severity::Error)]
#[tokio::test]
async fn a_lost_rule_is_reported(#[case] when_down: &str, #[case] severity: Severity) {
    let too_many: Vec<_> = Country::all().map(Country::code).collect();
    for (clients, reason) in
        [("10.0.0.0/8", "cannot match networks"), (&too_many.join(" "), "at most 100 are possible")]
    {
        let federation = Federation::service(THREE);
        let (fixture, writer) = with_rules(&federation, "", &format!("{when_down} {clients} > c"), &json!({})).await;
        assert_eq!(fixture.global(""), "1 2 3 100%");
        assert!(limitations(&writer).contains(reason), "{}", limitations(&writer));
        assert_eq!(severities(&writer), [severity]);
    }
}

#[tokio::test]
async fn a_client_that_must_stay_never_gets_another_pool() {
    const SPECS: [&str; 5] =
        ["check", "check tiers=c/a", "check weights=a:1+c:1", "check near tiers=a+c weights=a:2+b:1+c:1", "tiers=b"];
    let mut random = Rng::from_env();
    for _ in 0..scale::cases(12) {
        let federation = Federation::service(THREE);
        let spec = *random.choose(&SPECS);
        let section = random.choose(&[managed(), json!({})]).clone();
        let (fixture, mut writer) = with_rules(&federation, spec, "stay DE > a b; leave @EU > c", &section).await;
        for _ in 0..6 {
            let mut down = vec!["52.0.0.1", "52.0.0.2", "52.0.0.3"];
            down.retain(|_| random.below(2) == 0);
            let cluster = *random.choose(&["a", "b", "c"]);
            match random.below(3) {
                0 => _ = federation.fail(&down),
                // The workload always has a ready endpoint, or its name would be deleted.
                1 if cluster != "c" => federation.set_ready(cluster, *random.choose(&[0, 0, 1])),
                _ => {
                    let drain = Drain { over: Duration::ZERO, ttl: 180, ..Drain::new(cluster.into()) };
                    federation.engine().step(Input::Drain("drain".into(), Some(drain)), Some(Timestamp(0)));
                }
            }
            let assert_stays = || {
                let answers = fixture.in_country("DE", "A", &down.join(" "));
                let mut addresses =
                    answers.split([' ', ',']).filter(|word| !word.is_empty() && !word.ends_with('%')).peekable();
                let is_own = addresses.peek().is_some() && addresses.all(|address| ["1", "2"].contains(&address));
                assert!(is_own, "{spec}, {down:?}: {answers}: {:#?}", fixture.lines());
            };
            // A health check that is created for the rule can add its pool for other clients in a second pass.
            writer.publish(&federation).await;
            assert_stays();
            writer.settle(&federation).await;
            assert_stays();
        }
    }
}

/// Route 53 treats a new health check as healthy, so only the clients that have no other pool get its target at once.
#[tokio::test]
async fn a_failing_pool_reaches_other_clients_only_after_a_strict_rule_has_created_its_check() {
    let federation = Federation::service(THREE);
    let (fixture, mut writer) = with_rules(&federation, "check", "stay DE > a b", &managed()).await;
    let uses_of_b = || fixture.lines().iter().filter(|line| line.contains("52.0.0.2")).count();
    let set_drain = |drain| federation.engine().step(Input::Drain("drain".into(), drain), Some(Timestamp(0)));
    federation.fail(&["52.0.0.1", "52.0.0.2"]);
    set_drain(Some(Drain { over: Duration::ZERO, ttl: 180, ..Drain::new("b".into()) }));
    writer.settle(&federation).await;
    assert_eq!(uses_of_b(), 0, "{:#?}", fixture.lines());

    set_drain(None);
    writer.publish(&federation).await;
    assert_eq!(uses_of_b(), 1, "{:#?}", fixture.lines());
    assert_eq!(fixture.in_country("US", "A", "52.0.0.1"), "3 100%");

    writer.settle(&federation).await;
    assert_eq!(uses_of_b(), 2, "{:#?}", fixture.lines());
    assert_eq!(fixture.in_country("US", "A", "52.0.0.1 52.0.0.2"), "3 100%");
}
