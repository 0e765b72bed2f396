//! The source `nacos`, from parsed services to answers. The end-to-end tests read a real server.

use builders::files::{Files, answers, slice};
use mcdns_model::{
    Object, ObjectKey, Observation, Resource, ResourceKind,
    discovery::{NacosFact, NacosInstance, SourceKind},
};
use proptest::prelude::*;

const GLOBAL: &str = "web.shop.galactic.svc.example.com";

/// An instance at 192.0.2.`octet` with a weight in hundredths.
fn vm(octet: u8, weight: u32) -> NacosInstance {
    NacosInstance { address: [192, 0, 2, octet].into(), weight, cluster: None, region: None, availability_zone: None }
}

/// Reports a service; `None` deletes it.
fn report(files: &mut Files, name: &str, instances: Option<Vec<NacosInstance>>) {
    let exists = instances.is_some();
    let fact = NacosFact::new("public", "DEFAULT_GROUP", name, instances.unwrap_or_default());
    let key = ObjectKey::host(ResourceKind::NacosService, "shop", &fact.id);
    let object = exists.then(|| Object::new(Resource::Nacos(fact.into())).into());
    files.engine.step(&[Observation { key, object }], Some(files.now));
}

#[test]
fn equal_weights_give_plain_answers_and_unequal_ones_weighted_answers() {
    let mut files = Files::new(&[SourceKind::Nacos]);
    for (instances, expected) in [
        (vec![vm(1, 100), vm(1, 100), vm(2, 100), vm(3, 0)], "1 2"),
        (vec![vm(1, 25), vm(1, 25), vm(2, 150), vm(3, 0)], "1: 25%, 2: 75%"),
    ] {
        report(&mut files, "web", Some(instances));
        assert_eq!(answers(&files, GLOBAL, 9), expected);
        assert_eq!(files.addresses(GLOBAL), ["192.0.2.1", "192.0.2.2"]);
        assert_eq!(files.findings(), "");
    }
    report(&mut files, "web", Some(vec![vm(1, 0), NacosInstance { address: [127, 0, 0, 1].into(), ..vm(2, 100) }]));
    assert_eq!(answers(&files, GLOBAL, 9), "");
    for finding in ["no-targets", "127.0.0.1 is a loopback, unspecified or multicast address"] {
        assert!(files.findings().contains(finding), "{}", files.findings());
    }
}

#[test]
fn instances_and_pods_share_a_name_and_its_levels() {
    let mut files = Files::new(&[SourceKind::Nacos, SourceKind::Labels]);
    files.put(
        "members/ohio/web.yaml",
        "{apiVersion: v1, kind: Service, metadata: {name: web, namespace: shop, labels: {mcdns.io/publish: 'true'}},
          spec: {type: LoadBalancer}, status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}}",
    );
    files.put("members/ohio/slice.yaml", &slice("web", true));
    let in_us = NacosInstance { region: Some("US".into()), availability_zone: Some("us1".into()), ..vm(2, 100) };
    let in_paris = NacosInstance { cluster: Some("paris".into()), ..vm(3, 100) };
    report(&mut files, "web", Some(vec![in_us.clone(), in_paris.clone(), vm(4, 100)]));
    let levels = [GLOBAL, "web.shop.galactic.svc.us1.us.example.com", "web.shop.galactic.svc.eu.example.com"];
    assert_eq!(levels.map(|name| answers(&files, name, 9)), ["1 2 3 4", "1 2", "3"]);

    report(&mut files, "web", Some(vec![in_us, in_paris, vm(4, 200)]));
    assert_eq!(answers(&files, GLOBAL, 9), "1: 20%, 2: 20%, 3: 20%, 4: 40%");
    for (spec, expected) in [
        ("failover: {tiers: [{regions: [us]}]}", "1: 50%, 2: 50%"),
        ("weights: {from: ReadyEndpoints}", "1: 20%, 2: 20%, 3: 20%, 4: 40%"),
        ("weights: {clusters: {ohio: 7, '*': 1}}", "1: 70%, 2: 10%, 3: 10%, 4: 10%"),
    ] {
        let policy = format!(
            "{{apiVersion: mcdns.io/v1alpha1, kind: TrafficPolicy, metadata: {{name: web, namespace: shop}},
              spec: {{targetRefs: [{{kind: Service, name: web}}], {spec}}}}}"
        );
        files.put("host/policy.yaml", &policy);
        assert_eq!((answers(&files, GLOBAL, 9), files.findings()), (expected.into(), String::new()), "{spec}");
    }
}

#[test]
fn a_service_without_instances_has_no_names() {
    let mut files = Files::new(&[SourceKind::Nacos]);
    report(&mut files, "web", Some(vec![vm(1, 100)]));
    report(&mut files, "web", Some(Vec::new()));
    assert_eq!((files.engine.inspect().record_ids().count(), files.findings()), (0, String::new()));
}

#[test]
fn names_are_converted_and_collisions_reported() {
    let (mut files, name) = (Files::new(&[SourceKind::Nacos]), "my-web.shop.galactic.svc.example.com");
    for (octet, service, expected) in [(1, "my_web", "1"), (2, "My.Web", "2"), (3, "my-web", "3"), (4, "MY:WEB", "3")] {
        report(&mut files, service, Some(vec![vm(octet, 100)]));
        assert_eq!(answers(&files, name, 9), expected);
    }
    let taken = "the name shop/my-web belongs to the Nacos service public/DEFAULT_GROUP/my-web";
    assert_eq!(files.findings().matches(taken).count(), 3, "{}", files.findings());
    report(&mut files, "my-web", Some(Vec::new()));
    assert_eq!(answers(&files, name, 9), "4");
    report(&mut files, "a@b", Some(vec![vm(5, 100)]));
    assert!(files.findings().contains("cannot be converted to a DNS label"), "{}", files.findings());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(scale::cases(24)))]

    #[test]
    fn the_result_depends_only_on_the_last_report_of_each_service(
        reports in prop::collection::vec(
            ("web|Web|WEB", prop::option::weighted(0.8, prop::collection::vec((1..4_u8, 0..3_u32), 0..4))),
            1..8,
        ),
    ) {
        let result = |reports: Vec<_>| {
            let mut files = Files::new(&[SourceKind::Nacos]);
            for (name, instances) in reports {
                let (name, instances): (String, Option<Vec<(u8, u32)>>) = (name, instances);
                let instances = instances.map(|all| all.into_iter().map(|(octet, weight)| vm(octet, weight)).collect());
                report(&mut files, &name, instances);
            }
            (answers(&files, GLOBAL, 9), files.addresses(GLOBAL), files.findings())
        };
        let last: std::collections::BTreeMap<_, _> = reports.iter().cloned().collect();
        prop_assert_eq!(result(reports), result(last.into_iter().collect()));
    }
}
