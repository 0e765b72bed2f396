//! mcdns takes a zone at BIND over from the real external-dns, and hands it back, as the migration guide describes.

use std::{fs, thread};

use serde_json::{Value, json};
use support::{
    external_dns::{Connector, Endpoint, finish},
    primary::{KEY_NAME, Kind, Primary, SECRET_BASE64},
};

use crate::program::{FINDINGS, Program, Scratch, replace, run, text, until_equal};

const APEX: &str = "example.com";
const NAMES: [&str; 3] = ["www.example.com", "*.shop.example.com", "api.team.apps.example.com"];

fn external_dns(bind: &Primary, address: &str, ownership: &str) {
    let provider = format!(
        "--provider=rfc2136 --rfc2136-host=127.0.0.1 --rfc2136-port={} --rfc2136-zone={APEX} --rfc2136-tsig-axfr \
         --rfc2136-tsig-keyname={KEY_NAME} --rfc2136-tsig-secret-alg=hmac-sha256 --rfc2136-tsig-secret={SECRET_BASE64}",
        bind.address.port(),
    );
    let source = Connector::start(&NAMES.map(|name| Endpoint::new(name, "A", 60, &[address])));
    finish(source.command().args(provider.split(' ')).args(ownership.split(' '))).expect_success();
}

/// Writes a directory with the names, and settings with this publisher. Returns the arguments for both.
fn configure(scratch: &Scratch, address: &str, to: &Value) -> [String; 3] {
    let [directory, file] = ["federation", "settings.yaml"].map(|name| scratch.path(name));
    fs::create_dir_all(directory.join("host")).expect("created");
    let entries = NAMES.map(|name| json!({"dnsName": name, "recordType": "A", "recordTTL": 10, "targets": [address]}));
    let object = json!({
        "apiVersion": "externaldns.k8s.io/v1alpha1", "kind": "DNSEndpoint",
        "metadata": {"name": "all", "namespace": "shop"}, "spec": {"endpoints": entries},
    });
    replace(&directory.join("host/domain.yaml"), crate::program::site::DOMAIN);
    replace(&directory.join("host/all.json"), &object.to_string());
    let keys = [json!({"name": KEY_NAME, "secret": SECRET_BASE64})];
    replace(
        &file,
        &json!({"version": 1, "serve": {"keys": keys}, "publish": {"manager": "prod", "to": to}}).to_string(),
    );
    [text(&directory), "--settings", text(&file)].map(str::to_owned)
}

#[test]
fn no_name_is_missing_during_a_takeover_or_its_reversal() {
    let bind = Primary::start(Kind::Bind, &[(APEX, "*.apps A 203.0.113.3")]);
    let addresses = || NAMES.map(|name| bind.data(APEX, name, "A").concat());
    external_dns(&bind, "192.0.2.1", "--txt-owner-id=old --txt-prefix=k8s- --txt-wildcard-replacement=any");
    let migrate = || {
        let (scratch, serial) = (Scratch::new(), bind.serial(APEX));
        let start = |policy: &str| {
            let mut section = bind.section();
            section["ownership"] =
                json!({"formerOwners": "old", "prefix": ["eu-", "k8s-"], "wildcardReplacement": "any"});
            let to = json!([{"name": "bind", "zones": [APEX], "policy": policy, "rfc2136": section}]);
            Program::run_with(&configure(&scratch, "192.0.2.2", &to).each_ref().map(String::as_str))
        };
        let program = start("dry-run");
        let ask = |command: &[&str]| run(&[command, &["--admin", &program.admin.to_string()]].concat()).stdout;
        let summary = "dry run: 0 to create, 3 to replace";
        until_equal("the status", &true, || ask(&["status"]).contains(summary));

        assert!(program.page("/ui/publishers").1.contains(summary));
        let plan: Value = ask(&["plan", "-o", "json"]).parse().expect("JSON");
        assert!(plan["findings"].to_string().contains("dry-run"), "{plan}");
        let checksum = plan["plans"][0]["checksum"].as_str().expect("a checksum");
        assert!(ask(&["plan", "--apply", "--checksum", checksum]).contains("policy: dry-run"));
        program.stop().expect_code(0);
        assert_eq!(bind.serial(APEX), serial);

        let program = start("sync");
        until_equal("the takeover", &["192.0.2.2"; 3].map(String::from), addresses);
        for page in ["/api/v1/plan", FINDINGS] {
            until_equal(page, &true, || program.page(page).1.contains("another writer's *.apps.example.com"));
        }
        program.stop().expect_code(0);
        let flags = "--txt-owner-id=prod --txt-prefix=_owner-%{record_type}. --txt-wildcard-replacement=_wildcard";
        assert!(include_str!("../../docs/guides/migrate.md").contains(flags));
        external_dns(&bind, "192.0.2.3", flags);
        assert_eq!(addresses(), ["192.0.2.3"; 3]);
    };
    thread::scope(|scope| {
        let migration = scope.spawn(migrate);
        while !migration.is_finished() {
            assert!(!addresses().contains(&String::new()));
        }
    });
}

#[test]
fn a_name_of_another_writer_is_a_problem_of_its_namespace() {
    let records = "checkout.shop.galactic.svc A 203.0.113.3\n\
                   a-checkout.shop.galactic.svc TXT \"heritage=external-dns,external-dns/owner=old\"";
    let (bind, scratch) = (Primary::start(Kind::Bind, &[(APEX, records)]), Scratch::new());
    let to = json!([{"name": "bind", "zones": [APEX], "rfc2136": bind.section()}]);
    let [_, flag, file] = configure(&scratch, "192.0.2.2", &to);
    let program = Program::run_with(&["deploy/demo/two-regions", &flag, &file]);
    crate::program::eventually("the namespace is told", || {
        let shown = run(&["status", "-n", "shop", "--admin", &program.admin.to_string()]).stdout;
        let expected = ["shop/checkout", "formerOwners", "warning for namespace shop (installation: ok)"];
        expected.iter().all(|part| shown.contains(part)).then_some(()).ok_or(shown)
    });
    let series = r#"workload="checkout",reason="name-owned-elsewhere""#;
    until_equal("the metric", &true, || program.page("/metrics").1.contains(series));
}

#[test]
fn check_reports_the_limits_of_providers() {
    let (scratch, url) = (Scratch::new(), "http://127.0.0.1:1");
    let to = json!([
        {"name": "public", "zones": [APEX], "route53": {"zoneType": "public", "endpoint": url}},
        {"name": "vpc", "delegate": [APEX], "route53": {"zoneType": "private", "endpoint": url}},
        {"name": "slow", "zones": [APEX], "webhook": {"url": url, "minTtl": "1m"}},
    ]);
    let [directory, flag, file] = configure(&scratch, "10.0.0.1", &to);
    let findings = run(&["check", &directory, &flag, &file]).expect_code(0).stdout;
    for part in ["private address 10.0.0.1", "Resolver delegation rule", "minTtl of 60 s"] {
        assert!(findings.contains(part), "{findings}");
    }
    configure(&scratch, "10.0.0.1", &json!([{"name": "a", "zones": [APEX], "delegate": false, "route53": {}}]));
    assert!(run(&["check", &file]).expect_code(1).stdout.contains("delegate: `false` is not a zone"));
}
