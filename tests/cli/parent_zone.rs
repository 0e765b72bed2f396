//! `delegate` with a directory and a BIND parent: what the commands and the console show.

use std::{
    fs,
    path::{Path, PathBuf},
};

use support::primary::{KEY_SETTINGS, Kind, Primary};

use crate::program::{FINDINGS, Program, Scratch, edit, eventually, run, text};

const PARENT: &str = "example.com";
const ZONE: &str = "gslb.eu.example.com";

#[track_caller]
fn until_page_has(program: &Program, path: &str, part: &str) {
    eventually(part, || match program.page(path).1 {
        body if body.contains(part) => Ok(()),
        body => Err(body),
    });
}

fn write_domain(directory: &Path) -> PathBuf {
    let domain = directory.join("host/domain.yaml");
    fs::create_dir_all(directory.join("host")).expect("a directory");
    let object = format!(
        "apiVersion: multiclusterdns.kubefed.io/v1alpha1\nkind: Domain\n\
         metadata: {{name: galactic, namespace: kube-federation-system}}\ndomain: {ZONE}\nnameServer: ns1.{ZONE}\n"
    );
    fs::write(&domain, object).expect("written");
    domain
}

#[test]
fn a_manual_delegation_is_reported_adopted_and_followed() {
    let bind = Primary::start(Kind::Bind, &[(PARENT, "gslb.eu NS ns1.gslb.eu\nns1.gslb.eu A 127.0.0.9\n")]);
    let scratch = Scratch::new();
    let (directory, file) = (scratch.path("federation"), scratch.path("settings.yaml"));
    let domain = write_domain(&directory);
    let settings = format!(
        "version: 1\nallowLoopbackTargets: true\nserve: {{advertise: [127.0.0.53, '::1'], keys: [{KEY_SETTINGS}]}}\n\
         publish: {{manager: prod, to: [{{name: bind, delegate: [{ZONE}], adopt: false, rfc2136: {}}}]}}\n",
        bind.section()
    );
    fs::write(&file, settings).expect("written");
    let (arguments, explain) = ([text(&directory), "--settings", text(&file)], format!("/api/v1/explain?name={ZONE}"));

    let (serial, program) = (bind.serial(PARENT), Program::run_with(&arguments));
    until_page_has(&program, FINDINGS, "set `adopt: true`");
    until_page_has(&program, &explain, "NotOurs");
    program.stop();
    edit(&file, "adopt: false", "adopt: true");
    for (command, part) in [(&["plan"][..], "glue for gslb"), (&["explain", ZONE], "publisher bind delegates")] {
        let output = run(&[command, &arguments].concat());
        assert!(output.stdout.contains(part), "{}", output.summary());
    }
    assert_eq!(bind.serial(PARENT), serial);

    let program = Program::run_with(&arguments);
    until_page_has(&program, &explain, "Published");
    until_page_has(&program, "/ui/publishers", "Delegation of");
    edit(&domain, "ns1.", "ns2.");
    eventually("the old glue is gone", || {
        bind.data(PARENT, &format!("ns1.{ZONE}"), "A").is_empty().then_some(()).ok_or("no")
    });
    assert_eq!(bind.data(PARENT, ZONE, "NS"), [format!("ns2.{ZONE}.")]);
    assert_eq!(["A", "AAAA"].map(|kind| bind.data(PARENT, &format!("ns2.{ZONE}"), kind)), [["127.0.0.53"], ["::1"]]);
    program.stop();

    let serial = bind.serial(PARENT);
    until_page_has(&Program::run_with(&arguments), &explain, "Published");
    assert_eq!(bind.serial(PARENT), serial);
}

#[test]
fn unreachable_addresses_do_not_replace_glue() {
    let bind = Primary::start(Kind::Bind, &[(PARENT, "gslb.eu NS ns1.gslb.eu\nns1.gslb.eu A 192.0.2.9\n")]);
    let scratch = Scratch::new();
    let (directory, file) = (scratch.path("federation"), scratch.path("settings.yaml"));
    write_domain(&directory);
    for (advertise, view, expected) in [
        ("127.0.0.1, '::1'", "private", "no address for glue"),
        ("10.0.0.53, 'fd00::53'", "public", "no address for glue"),
        ("127.0.0.1, 10.0.0.53", "private", "A 10.0.0.53"),
        ("192.0.2.53", "private", "A 192.0.2.53"),
    ] {
        let settings = format!(
            "version: 1\nserve: {{advertise: [{advertise}], keys: [{KEY_SETTINGS}], views: [{{name: v, addresses: [{view}]}}]}}\n\
             publish: {{manager: prod, to: [{{name: bind, delegate: [{ZONE}], view: v, adopt: true, rfc2136: {}}}]}}\n",
            bind.section()
        );
        fs::write(&file, settings).expect("written");
        let output = run(&["plan", text(&directory), "--settings", text(&file)]);
        assert!(output.stdout.contains(expected) && !output.stdout.contains("127.0.0.1"), "{}", output.summary());
        assert_eq!(output.stdout.contains("glue for gslb"), expected.starts_with("A "), "{}", output.summary());
    }
}

#[test]
fn a_published_zone_follows_changes_until_it_can_be_delegated() {
    let (bind, scratch) = (Primary::start(Kind::Bind, &[(PARENT, "")]), Scratch::new());
    let (directory, file) = (scratch.path("federation"), scratch.path("settings.yaml"));
    let (domain, endpoint, www) = (write_domain(&directory), directory.join("host/www.yaml"), format!("www.{ZONE}"));
    // This name server has no address, which blocks the delegation.
    edit(&domain, "ns1.gslb.", "missing.");
    let object = format!(
        "{{apiVersion: externaldns.k8s.io/v1alpha1, kind: DNSEndpoint, metadata: {{name: www}},\n \
         spec: {{endpoints: [{{dnsName: {www}, recordType: A, targets: [192.0.2.1]}}]}}}}"
    );
    fs::write(&endpoint, object).expect("written");
    let settings = format!(
        "version: 1\nserve: {{advertise: [192.0.2.53], keys: [{KEY_SETTINGS}]}}\n\
         publish: {{manager: prod, to: [{{name: bind, zones: [{ZONE}], rfc2136: {}}}]}}\n",
        bind.section()
    );
    fs::write(&file, settings).expect("written");
    let until_www = |expected: &[&str]| {
        eventually("the addresses", || (bind.data(PARENT, &www, "A") == expected).then_some(()).ok_or("others"));
    };
    let arguments = [text(&directory), "--settings", text(&file)];
    let program = Program::run_with(&arguments);
    until_www(&["192.0.2.1"]);
    program.stop();

    edit(&file, "zones:", "delegate:");
    let program = Program::run_with(&arguments);
    until_page_has(&program, FINDINGS, "has no address in");
    edit(&endpoint, "192.0.2.1", "192.0.2.2");
    until_www(&["192.0.2.2"]);
    edit(&domain, "missing.", "ns1.gslb.");
    until_www(&[]);
    assert_eq!(bind.data(PARENT, ZONE, "NS"), [format!("ns1.{ZONE}.")]);
}
