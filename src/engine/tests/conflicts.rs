//! If two objects claim one name, the older one keeps it and the other loses only that name.

use builders::{SYSTEM, base_objects, created, gone, host_object, ingress, ingress_record, service_record};
use mcdns_dns::OwnerName;
use mcdns_engine::Staged;
use mcdns_model::{
    DomainFact, EndpointFamily, EndpointsFact, ForeignRrset, NamespacedName, Observation, RecordId, RecordKind,
    Resource, ResourceKind, ServiceRecordFact,
};

use crate::federation::{Federation, lines};

fn conditions(federation: &Federation, kind: RecordKind, name: &str) -> String {
    let key = RecordId::object(kind, NamespacedName::new("test", name));
    let status = federation.engine.inspect().status_of(&key).expect("the record is there");
    let one = status.conditions.into_iter().find(|one| one.condition_type == "Conflict").expect("always present");
    format!("{} {}", one.reason, one.message)
}

/// Ingress records share the load balancer of Ingress test/`name`, so each gets an Ingress of its own.
fn ingress_of(name: &str, address: &str) -> Observation {
    let mut observation = ingress("c1", &[address]);
    observation.key.name = name.into();
    observation
}

fn prefix(prefix: &str) -> ServiceRecordFact {
    ServiceRecordFact { dns_prefix: prefix.to_owned(), ..ServiceRecordFact::default() }
}

// D20, changed: two records with one prefix.
#[test]
fn d20_the_older_of_two_records_keeps_the_prefix() {
    let mut federation = Federation::of("c1 us/us1: 10.20.30.1");
    let mut other = base_objects("c1 us/us1: 10.20.30.2");
    for observation in &mut other {
        if matches!(observation.key.kind, ResourceKind::Service | ResourceKind::EndpointSlice) {
            observation.key.name = format!("other{}", &observation.key.name[5..]).into();
            if let Some(Resource::Endpoints(endpoints)) =
                observation.object.clone().map(|object| object.resource.clone())
            {
                let moved = EndpointsFact { service: "other".into(), ..endpoints };
                *observation = Observation::new(observation.key.clone(), Resource::Endpoints(moved));
            }
        }
    }
    federation.load(other);
    federation.load(vec![
        created(service_record("test", "nginx", prefix("foo")), 200),
        created(service_record("test", "other", prefix("foo")), 100),
    ]);
    let foo = |federation: &Federation| federation.served().into_iter().find(|line| line.starts_with("foo."));
    assert_eq!(foo(&federation).as_deref(), Some("foo.example.com 30 CNAME other.test.galactic.svc.example.com."));
    assert_eq!(
        conditions(&federation, RecordKind::Service, "nginx"),
        "NameTaken foo.example.com belongs to ServiceDNSRecord test/other"
    );
    assert_eq!(
        conditions(&federation, RecordKind::Service, "other"),
        "NoConflict no other object claims this record's DNS names"
    );
    assert_eq!(federation.findings(), ["name-taken"]);
    let published = federation.endpoints(RecordKind::Service);
    assert_eq!(published.len(), 3, "the loser loses that name alone: {published:?}");
    federation.load(vec![gone(service_record("test", "other", prefix("foo")).key)]);
    assert_eq!(foo(&federation), Some(lines("foo.example.com 30 CNAME P.example.com.").remove(0)));
}

#[test]
fn a_claim_counts_even_if_its_record_publishes_nothing() {
    let mut federation = Federation::of("c1 us/us1: 10.20.30.1");
    federation.load(vec![
        created(ingress_record("first", &["www.example.com"]), 100),
        created(ingress_record("second", &["www.example.com"]), 200),
        ingress_of("second", "10.20.30.2"),
    ]);
    assert_eq!(federation.served(), Vec::<String>::new());
    assert!(conditions(&federation, RecordKind::Ingress, "second").starts_with("NameTaken www.example.com belongs to"));
    federation.load(vec![ingress_of("first", "10.20.30.1")]);
    assert_eq!(federation.served(), ["www.example.com 30 A 10.20.30.1"]);
}

#[test]
fn without_a_time_the_names_of_the_objects_decide() {
    let mut federation = Federation::of("c1 us/us1: 10.20.30.1");
    federation.load(vec![
        ingress_record("b", &["www.example.com"]),
        ingress_record("a", &["www.example.com"]),
        ingress_of("a", "10.0.0.1"),
        ingress_of("b", "10.0.0.2"),
    ]);
    assert_eq!(federation.served(), ["www.example.com 30 A 10.0.0.1"]);
    // A time, however late, is older than none.
    federation.load(vec![created(ingress_record("b", &["www.example.com"]), 4_000_000_000)]);
    assert_eq!(federation.served(), ["www.example.com 30 A 10.0.0.2"]);
}

#[test]
fn an_older_host_takes_one_level_of_a_service_and_no_more() {
    let host = "nginx.test.galactic.svc.us.example.com";
    let mut federation = Federation::of("c1 us/us1: 10.20.30.1");
    federation.load(vec![
        created(service_record("test", "nginx", ServiceRecordFact::default()), 200),
        created(ingress_record("web", &[host]), 100),
        ingress_of("web", "10.0.0.1"),
    ]);
    let expected = lines(
        "P.us.example.com 30 A 10.0.0.1
         P.us1.us.example.com 30 A 10.20.30.1
         P.example.com 30 A 10.20.30.1",
    );
    let served = |federation: &Federation| {
        let mut lines = federation.served();
        lines.sort();
        lines
    };
    let mut sorted = expected;
    sorted.sort();
    assert_eq!(served(&federation), sorted);
    assert_eq!(
        conditions(&federation, RecordKind::Service, "nginx"),
        format!("NameTaken {host} belongs to IngressDNSRecord test/web")
    );
    assert_eq!(federation.findings(), ["name-taken"], "a lost level is reported as any other name");
    // A younger host loses to the service.
    federation.load(vec![created(ingress_record("web", &[host]), 300)]);
    assert!(served(&federation).contains(&lines("P.us.example.com 30 A 10.20.30.1")[0]));
    assert!(conditions(&federation, RecordKind::Ingress, "web").starts_with("NameTaken"));
}

#[test]
fn a_level_that_is_claimed_but_not_published_does_not_climb() {
    let host = "nginx.test.galactic.svc.eu.example.com";
    let mut federation = Federation::of("c1 us/us1: 10.20.30.1; c2 eu/eu1: -");
    federation.load(vec![created(service_record("test", "nginx", ServiceRecordFact::default()), 200)]);
    let climbs = lines("P.eu.example.com 30 CNAME P.example.com.");
    assert!(federation.served().contains(&climbs[0]));
    federation.load(vec![created(ingress_record("web", &[host]), 100)]);
    assert!(!federation.served().iter().any(|line| line.starts_with(host)), "{:?}", federation.served());
    federation.load(vec![gone(ingress_record("web", &[host]).key)]);
    assert!(federation.served().contains(&climbs[0]));
}

#[test]
fn two_services_with_one_external_name_collide_on_all_levels() {
    let external = ServiceRecordFact { external_name: "nginx".to_owned(), ..ServiceRecordFact::default() };
    let mut federation = Federation::of("c1 us/us1: 10.20.30.1").service_record(ServiceRecordFact::default());
    federation.load(vec![created(service_record("test", "other", external), 50)]);
    // The older record owns the names although it has no Service, so only the CNAMEs of its empty levels are served.
    assert_eq!(
        federation.served(),
        lines(
            "P.us.example.com 30 CNAME P.example.com.
             P.us1.us.example.com 30 CNAME P.us.example.com."
        )
    );
    assert_eq!(federation.endpoints(RecordKind::Service), Vec::<String>::new());
    assert!(federation.conditions(RecordKind::Service).ends_with("!Ready:NoTargets"));
}

#[test]
fn a_prefix_needs_the_record_s_own_global_name() {
    let global = "nginx.test.galactic.svc.example.com";
    let mut federation = Federation::of("c1 us/us1: 10.20.30.1");
    federation.load(vec![
        created(service_record("test", "nginx", prefix("foo")), 200),
        created(ingress_record("web", &[global]), 100),
        ingress_of("web", "10.0.0.1"),
    ]);
    assert!(!federation.served().iter().any(|line| line.starts_with("foo.")), "{:?}", federation.served());
    federation.load(vec![gone(ingress_record("web", &[global]).key)]);
    assert!(federation.served().iter().any(|line| line.starts_with("foo.")));
}

#[test]
fn a_domain_may_say_who_claims_names() {
    let only = |namespaces: &[&str]| {
        let allowed_namespaces = Some(namespaces.iter().map(|&name| name.into()).collect());
        let fact = DomainFact { domain: "example.com".to_owned(), allowed_namespaces, ..DomainFact::default() };
        host_object(ResourceKind::Domain, SYSTEM, "galactic", Resource::Domain(fact.into()))
    };
    let mut federation = Federation::of("c1 us/us1: 10.20.30.1")
        .service_record(ServiceRecordFact::default())
        .ingress_record(&["www.example.com", "www.example.net"], 0);
    federation.engine.stage(Staged::DeletionGuard(crate::generators::no_guard()));
    federation.load(vec![only(&["shop"])]);
    assert!(federation.conditions(RecordKind::Service).starts_with("!Accepted:NamespaceNotAllowed"));
    assert!(federation.conditions(RecordKind::Service).ends_with("!Ready:NotAccepted"));
    // The host outside the Domain is still published.
    assert_eq!(federation.endpoints(RecordKind::Ingress), ["www.example.net 60 A 10.20.30.1"]);
    assert!(federation.conditions(RecordKind::Ingress).starts_with("!Accepted:NamespaceNotAllowed"));
    assert!(federation.conditions(RecordKind::Ingress).ends_with("!Ready:OutsideZones"));
    federation.load(vec![only(&["shop", "test"])]);
    assert!(federation.conditions(RecordKind::Service).starts_with("Accepted:Accepted"));
}

#[test]
fn a_child_domain_says_who_claims_names_below_its_cut_whatever_domain_the_record_refers_to() {
    let allowed_namespaces = Some(vec!["shop".into()]);
    let fact = DomainFact { domain: "eu.example.com".to_owned(), allowed_namespaces, ..DomainFact::default() };
    let child = host_object(ResourceKind::Domain, SYSTEM, "child", Resource::Domain(fact.into()));
    let mut federation =
        Federation::of("c1 us/us1: 10.20.30.1; c2 eu/eu1: 10.20.30.2").service_record(prefix("www.eu"));
    federation.load(vec![child]);
    assert_eq!(
        federation.endpoints(RecordKind::Service),
        lines(
            "P.example.com 60 A 10.20.30.1 10.20.30.2
             P.us.example.com 60 A 10.20.30.1
             P.us1.us.example.com 60 A 10.20.30.1"
        )
    );
    let conditions = federation.conditions(RecordKind::Service);
    assert!(conditions.starts_with("!Accepted:NamespaceNotAllowed"), "{conditions}");
    assert!(conditions.ends_with("Ready:Published"), "{conditions}");
    assert_eq!(federation.findings(), ["namespace-not-allowed"; 3]);
}

#[test]
fn the_older_dns_endpoint_gets_a_name_and_the_other_a_finding() {
    let foreign = |name: &str, record_type: &str, target: &str, seconds: i64| {
        let (owner, record_type) = ("api.example.com".to_owned(), record_type.to_owned());
        let rrset = ForeignRrset { owner, record_type, targets: vec![target.to_owned()], ttl: 0 };
        created(
            host_object(
                ResourceKind::DnsEndpoint(EndpointFamily::KubeFed),
                "test",
                name,
                Resource::DnsEndpoint(vec![rrset.into()]),
            ),
            seconds,
        )
    };
    let mut federation = Federation::of("c1 us/us1: 10.20.30.1");
    federation.load(vec![foreign("a", "CNAME", "elsewhere.example.org", 200), foreign("b", "A", "10.0.0.2", 100)]);
    assert_eq!(federation.served(), ["api.example.com 60 A 10.0.0.2"]);
    let explained = federation.engine.inspect().explain(&OwnerName::parse("api.example.com").expect("a name"));
    assert!(explained.verdict.contains("DNSEndpoint test/b"), "{}", explained.verdict);
    let reported = federation.engine.inspect().diagnose();
    let reported: Vec<_> =
        reported.iter().map(|finding| (finding.object.as_deref(), finding.message.as_str())).collect();
    assert_eq!(
        reported,
        [(
            Some("DNSEndpoint test/a"),
            "api.example.com CNAME is overridden by DNSEndpoint test/b: a CNAME cannot coexist with other data"
        )]
    );
}

#[test]
fn a_wildcard_answers_for_a_name_without_targets_and_is_named() {
    let mut federation = Federation::of("c1 us/us1: 10.20.30.1");
    federation.load(vec![ingress_record("nginx", &["*.example.com"]), ingress_record("bank", &["api.example.com"])]);
    let explain = |federation: &Federation, name: &str| {
        federation.engine.inspect().explain(&OwnerName::parse(name).expect("a name"))
    };
    let record = explain(&federation, "api.example.com").record.expect("the name is claimed");
    assert!(record.holds.ends_with(", so *.example.com answers instead"), "{}", record.holds);
    let reported =
        federation.engine.inspect().diagnose().into_iter().find(|finding| finding.code.as_str() == "no-targets");
    let message = reported.expect("a record without targets").message;
    assert!(message.ends_with("; *.example.com answers for api.example.com"), "{message}");
    // RFC 4592 section 2.2.2: a name above others exists, so that no wildcard covers it or what is missing below it.
    federation.load(vec![ingress_record("nginx", &["*.example.com", "a.b.example.com"])]);
    assert!(explain(&federation, "b.example.com").verdict.contains("there are names below it"));
    assert!(explain(&federation, "c.b.example.com").verdict.starts_with("no record"));
    assert!(explain(&federation, "c.example.com").verdict.contains("covered by a wildcard"));
}

#[test]
fn each_domain_of_an_apex_must_allow_a_namespace() {
    let mut federation = Federation::of("c1 us/us1: 10.20.30.1");
    let closed = DomainFact {
        domain: "example.com".to_owned(),
        allowed_namespaces: Some(vec!["payments".into()]),
        ..DomainFact::default()
    };
    federation.load(vec![host_object(ResourceKind::Domain, SYSTEM, "closed", Resource::Domain(closed.into()))]);
    let spec = ServiceRecordFact { dns_prefix: "login".to_owned(), ..ServiceRecordFact::default() };
    let federation = federation.service_record(spec);
    assert_eq!(federation.served(), Vec::<String>::new());
    assert!(federation.conditions(RecordKind::Service).starts_with("!Accepted:NamespaceNotAllowed"));
}

#[test]
fn the_cause_of_a_missing_name_comes_before_its_neighbours() {
    let mut federation = Federation::of("c1 us/us1: 10.20.30.1");
    let record =
        |name: &str, ttl| service_record("test", name, ServiceRecordFact { ttl, ..ServiceRecordFact::default() });
    federation.load((10..30).map(|index| record(&format!("a{index}"), 60)).chain([record("web", -60)]).collect());
    let name = OwnerName::parse("web.test.galactic.svc.example.com").expect("a name");
    let hints = federation.engine.inspect().explain(&name).hints;
    assert!(hints[0].starts_with("ServiceDNSRecord test/web: a TTL of -60"), "{hints:?}");
    assert_eq!(hints.len(), 10);
}
