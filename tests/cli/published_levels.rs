//! The publisher setting `levels`.

use std::fs;

use rstest::rstest;
use serde_json::{Value, json};

use crate::{
    estimates::{Fixture, Targets},
    program::{FINDINGS, finish, replace, run, until_equal},
    traffic::parsed,
};

const GLOBAL: &str = "s0.shop.galactic.svc.example.com";
const REGION: &str = "s0.shop.galactic.svc.us-east-2.example.com";
const AVAILABILITY_ZONE: &str = "s0.shop.galactic.svc.us-east-2a.us-east-2.example.com";

fn publisher(fixture: &Fixture, levels: &[&str]) -> Value {
    let mut to = fixture.route53("aws", json!({"requestsPerSecond": 1000}));
    to["levels"] = levels.into();
    to
}

fn publish(fixture: &Fixture, levels: &[&str]) {
    fixture.publish(&[publisher(fixture, levels)]);
}

/// The record sets that a plan creates at a name, one on each line.
fn created(plan: &str, name: &str) -> String {
    let lines = plan.lines().skip_while(|line| !line.starts_with(&format!("  create {name}. "))).skip(1);
    lines.map_while(|line| line.strip_prefix("    + ")).collect::<Vec<_>>().join("\n")
}

#[rstest]
#[case(&["global"], GLOBAL)]
#[case(&["global", "region"], REGION)]
#[case(&["global", "availabilityZone"], AVAILABILITY_ZONE)]
fn references_lead_to_the_next_published_level(#[case] levels: &[&str], #[case] target: &str) {
    let fixture = Fixture::new(1, Targets::DualStack, Some(&json!({"weights": {"clusters": {"ohio-1": 3}}})));
    // Its levels become fallback CNAMEs.
    fs::remove_file(fixture.federation.join("members/tokyo-1/web.yaml")).expect("removed");
    let entry =
        |name: &str, kind: &str, target: &str| json!({"dnsName": name, "recordType": kind, "targets": [target]});
    let mut routed = entry("routed.example.com", "CNAME", AVAILABILITY_ZONE);
    routed["setIdentifier"] = "blue".into();
    routed["providerSpecific"] = json!([{"name": "aws/weight", "value": "1"}]);
    let lookalike = REGION.replace("s0", "static");
    let endpoints = [
        routed,
        entry("plain.example.com", "CNAME", AVAILABILITY_ZONE),
        entry("early.example.com", "CNAME", &AVAILABILITY_ZONE.replace("s0", "later")),
        entry("mail.example.com", "MX", &format!("10 {AVAILABILITY_ZONE}")),
        entry("_s._tcp.example.com", "SRV", &format!("1 2 443 {AVAILABILITY_ZONE}")),
        entry("h.example.com", "HTTPS", &format!("1 {AVAILABILITY_ZONE}. port=8443")),
        entry("www.example.org", "CNAME", AVAILABILITY_ZONE),
        entry(&lookalike, "A", "52.0.9.9"),
        entry(REGION, "TXT", "kept"),
    ];
    let object = json!({
        "apiVersion": "multiclusterdns.kubefed.io/v1alpha1", "kind": "DNSEndpoint",
        "metadata": {"name": "more", "namespace": "shop"}, "spec": {"endpoints": endpoints},
    });
    replace(&fixture.federation.join("host/more.json"), &object.to_string());
    let domain = json!({
        "apiVersion": "multiclusterdns.kubefed.io/v1alpha1", "kind": "Domain",
        "metadata": {"name": "other", "namespace": "kube-federation-system"}, "domain": "example.org",
    });
    replace(&fixture.federation.join("host/other.json"), &domain.to_string());
    let other = json!({"name": "other", "zones": ["example.org"], "memory": {}});
    let mut dry_run = publisher(&fixture, levels);
    dry_run["policy"] = "dry-run".into();
    fixture.publish(&[dry_run, other.clone()]);
    let plan = fixture.finish(&["plan"]).stdout;
    assert!(created(&plan, "www.example.org").contains(AVAILABILITY_ZONE), "a dry run affects no other: {plan}");
    fixture.publish(&[publisher(&fixture, levels), other]);

    let plan = fixture.finish(&["plan"]).stdout;
    for (name, level) in [(GLOBAL, "global"), (REGION, "region"), (AVAILABILITY_ZONE, "availabilityZone")] {
        assert_eq!(created(&plan, name).contains("52.0.1.0"), levels.contains(&level), "{name}: {plan}");
    }
    for (name, expected) in [
        ("plain.example.com", target),
        ("routed.example.com", target),
        ("early.example.com", &target.replace("s0", "later")),
        ("mail.example.com", &format!("10 {target}")),
        ("_s._tcp.example.com", &format!("1 2 443 {target}")),
        ("h.example.com", &format!("1 {target}. port=")),
        ("www.example.org", target),
        (&lookalike, "52.0.9.9"),
        (REGION, "kept"),
    ] {
        assert!(created(&plan, name).contains(expected), "{name}: {plan}");
    }
    for target in plan.split_whitespace().filter(|word| word.starts_with("s0.")) {
        assert_ne!(created(&plan, target.trim_end_matches('.')), "", "{target} dangles: {plan}");
    }
}

#[test]
fn removed_levels_are_held_until_they_are_released() {
    let fixture = Fixture::new(3, Targets::Ipv4, None);
    let levels = || {
        let sets = fixture.service.records(&fixture.zone);
        sets.iter().filter(|set| set.name.contains(".svc.") && !set.name.contains(".svc.example.com")).count()
    };
    publish(&fixture, &["global", "region", "availabilityZone"]);
    let program = fixture.start();
    until_equal("all is published", &true, || program.page("/api/v1/plan").1.contains(": 0 to create"));
    program.stop();
    let before = levels();

    publish(&fixture, &["global"]);
    let plan = parsed(&finish(&mut fixture.command(&["plan", "-o", "json"])).expect_code(1));
    let checksum = plan["plans"][0]["held"][0]["checksum"].as_str().expect("a hold");
    let program = fixture.start();
    until_equal("the server holds the same changes", &true, || program.page(FINDINGS).1.contains(checksum));
    assert_eq!(levels(), before);

    let admin = program.admin.to_string();
    run(&["cordon", "ohio-1", "--admin", &admin]).expect_code(0);
    until_equal("the held names fail over", &false, || {
        fixture.service.records(&fixture.zone).iter().flat_map(|set| &set.values).any(|value| value == "52.0.1.0")
    });
    until_equal("the finding has the new checksum", &true, || {
        let plan = parsed(&run(&["plan", "--admin", &admin, "-o", "json"]));
        plan["plans"][0]["held"][0]["checksum"].as_str().is_some_and(|new| program.page(FINDINGS).1.contains(new))
    });
    run(&["uncordon", "ohio-1", "--admin", &admin]).expect_code(0);
    until_equal("they fail back", &true, || {
        let plan = program.page("/api/v1/plan").1;
        plan.contains(checksum) && plan.contains(", 0 to replace")
    });
    run(&["plan", "--admin", &admin, "--apply", "--force", "--checksum", checksum]).expect_code(0);
    assert_eq!(levels(), 0);
    assert_eq!(program.data(&format!("{REGION} A")), ["52.0.1.0"]);
    until_equal("explain names the setting", &true, || {
        run(&["explain", REGION, "--admin", &admin]).stdout.contains("`levels` omits")
    });
}

#[rstest]
#[case(&[], "must include `global`")]
#[case(&["region"], "must include `global`")]
#[case(&["global", "regions"], "`regions` is not a known value")]
#[case(&["Global"], "`Global` is not a known value")]
fn invalid_levels_are_refused(#[case] levels: &[&str], #[case] expected: &str) {
    let fixture = Fixture::new(0, Targets::Ipv4, None);
    publish(&fixture, levels);
    let error = finish(&mut fixture.command(&["plan"])).stderr;
    assert!(error.contains("publish.to[0].levels") && error.contains(expected), "{error}");
    assert_eq!(error.contains("must include"), expected.contains("must include"), "{error}");
}
