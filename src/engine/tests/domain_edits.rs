//! An edit of a Domain that denies a served name is an error for an hour.

use builders::{SYSTEM, base_objects, dns_endpoint, domain, domain_for, host_object, ingress_record, service_record};
use mcdns_engine::{Engine, HolderRole, Input, Setup, Staged};
use mcdns_model::{
    DomainFact, Observation, Resource, ResourceKind, ServiceRecordFact, Timestamp,
    check::{Finding, Reason, Severity},
    view::{View, parse_annotation},
};
use rstest::rstest;

use crate::{admission::rules, federation::Federation};

const START: Timestamp = Timestamp(1_800_000_000_000);
const WWW: &str = "www.example.com (namespace test)";
const SERVICE: &str = "nginx.test.galactic.svc.example.com (namespace test)";

fn address(namespace: &str, name: &str) -> Observation {
    dns_endpoint(namespace, name, &[format!("{name}.example.com A 60 192.0.2.1")])
}

/// The namespace `test` has a service and www.example.com, and `blog` has two names below blog.example.com.
fn objects() -> Vec<Observation> {
    let mut objects = base_objects("c1 us/us1: 10.0.0.1");
    objects.push(service_record("test", "nginx", ServiceRecordFact::default()));
    objects.push(ingress_record("nginx", &["www.example.com"]));
    objects.extend(["a.blog", "b.blog"].map(|name| address("blog", name)));
    objects
}

fn starting(views: &[&str]) -> Federation {
    let views: Vec<_> = views.iter().map(|&name| View { name: name.into(), clients: None, addresses: None }).collect();
    let mut server = Federation { engine: Engine::new(Setup { views, ..Setup::default() }), now: Some(START) };
    server.load(objects());
    server
}

fn running(views: &[&str]) -> Federation {
    let mut server = starting(views);
    server.engine.stage(Staged::HolderRole(HolderRole::Leader));
    server
}

fn only_blog() -> Observation {
    rules(Some(&[("blog", "*.example.com")]), false)
}

fn errors(server: &Federation) -> Vec<Finding> {
    server.engine.inspect().problems().into_iter().filter(|one| one.reason == Reason::EditDeniesNames).collect()
}

/// The list of names in the error.
fn denied(server: &Federation) -> String {
    errors(server).iter().map(|one| one.message.split_once(": ").expect("a list").1).collect()
}

#[rstest]
#[case::rules(only_blog(), rules(None, false), &[WWW])]
#[case::allowed_namespaces(domain_for("blog"), domain("galactic", "example.com"), &[SERVICE, WWW])]
#[case::zone(domain("galactic", "blog.example.com"), domain("galactic", "example.com"), &[SERVICE, WWW])]
fn an_edit_is_an_error_until_it_is_undone(
    #[case] edit: Observation,
    #[case] undo: Observation,
    #[case] names: &[&str],
    #[values(&[], &["internal", "public"])] views: &[&str],
) {
    let mut server = running(views);
    server.load(vec![edit]);
    let [error] = &errors(&server)[..] else { panic!("{:?}", errors(&server)) };
    assert_eq!(
        error.message,
        format!("an edit of Domain galactic denies names that were served: {}", names.join(", "))
    );
    assert_eq!(error.severity, Severity::Error);
    assert_eq!(error.key(), Some(&domain("galactic", "").key));
    server.load(vec![undo]);
    assert_eq!(errors(&server), []);
}

#[test]
fn a_new_domain_that_restricts_the_zone_is_an_edit() {
    let mut server = running(&[]);
    let allowed_namespaces = Some(vec!["blog".into()]);
    let fact = DomainFact { domain: "example.com".to_owned(), allowed_namespaces, ..DomainFact::default() };
    server.load(vec![host_object(ResourceKind::Domain, SYSTEM, "second", Resource::Domain(fact.into()))]);
    assert!(errors(&server)[0].message.starts_with("an edit of Domain second denies"), "{:?}", errors(&server));
}

#[test]
fn the_error_survives_a_restart_and_ends_after_an_hour() {
    let mut first = running(&[]);
    first.load(vec![only_blog()]);
    let end = START.plus_seconds(3600);
    let mut server = Federation { now: Some(end.plus_seconds(-1)), ..Federation::default() };
    server.engine.remember(serde_json::from_value(serde_json::json!(first.engine.memory())).unwrap());
    server.load([objects(), vec![only_blog()]].concat());
    assert_eq!(denied(&server), WWW);
    assert_eq!(server.engine.next_deadline(), Some(end));

    server.now = Some(end);
    assert!(server.load(Vec::new()).all_records, "the runtime reviews the findings");
    assert_eq!(errors(&server), []);
    assert_eq!(server.engine.next_deadline(), None);
}

#[test]
fn a_clock_that_is_set_back_does_not_prolong_the_error() {
    let mut server = running(&[]);
    server.load(vec![only_blog()]);
    server.now = Some(START.plus_seconds(-600));
    server.load(Vec::new());
    assert_eq!(server.engine.next_deadline(), Some(START.plus_seconds(3000)));
}

#[rstest]
fn a_name_that_another_namespace_serves_is_no_error(#[values(false, true)] was_waiting: bool) {
    let mut server = running(&[]);
    server.load(vec![dns_endpoint("blog", "note", &["www.example.com TXT 60 note"])]);
    if was_waiting {
        server.load(vec![address("blog", "www")]);
    }
    server.load(vec![only_blog()]);
    assert_eq!(denied(&server), if was_waiting { "" } else { WWW });
    server.load(vec![address("blog", "www")]);
    assert_eq!(errors(&server), []);
}

#[test]
fn a_namespace_in_another_view_does_not_replace_a_name() {
    let in_view = |view, mut one: Observation| {
        std::sync::Arc::make_mut(one.object.as_mut().unwrap()).views = Some(parse_annotation(view));
        one
    };
    let mut server = running(&["internal", "public"]);
    server.load(vec![in_view("internal", address("blog", "www")), only_blog()]);
    assert_eq!(denied(&server), WWW);
}

#[test]
fn only_names_that_were_served_count() {
    let mut server = running(&[]);
    server.load(vec![ingress_record("without-backend", &["idle.example.com"]), address("rival", "www")]);
    server.load(vec![only_blog()]);
    server.load(vec![address("test", "later")]);
    assert_eq!(denied(&server), WWW);
}

#[test]
fn a_correction_leaves_the_names_that_are_still_denied() {
    let mut server = running(&[]);
    server.load(vec![rules(Some(&[("blog", "a.blog.example.com")]), false)]);
    assert_eq!(denied(&server), format!("b.blog.example.com (namespace blog), {WWW}"));
    server.load(vec![only_blog()]);
    assert_eq!(denied(&server), WWW);
}

#[rstest]
fn a_held_edit_is_no_error_however_it_ends(
    #[values(domain_for("nobody"), domain("galactic", "exmaple.com"))] edit: Observation,
    #[values(false, true)] is_released: bool,
) {
    let mut server = running(&[]);
    server.load(vec![edit]);
    let checksum = server.engine.guard().holds()[0].checksum.clone();
    assert_eq!(errors(&server), []);
    if is_released {
        server.engine.step(Input::Release(&checksum), server.now);
    } else {
        server.load(vec![domain("galactic", "example.com")]);
    }
    assert_eq!(errors(&server), []);
}

#[test]
fn a_server_that_reads_its_first_data_reports_no_edit() {
    let mut server = starting(&[]);
    server.load(vec![only_blog()]);
    assert_eq!(errors(&server), []);
}
