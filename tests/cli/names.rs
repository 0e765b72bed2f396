//! Ownership, admission and likely mistakes in names.

use std::fs;

use crate::program::{Scratch, run, text};

/// The demo with a DNSEndpoint in the namespace `mail` that has these entries.
fn demo_with(scratch: &Scratch, entries: &str) -> String {
    let directory = scratch.copy_of("deploy/demo/two-regions");
    let head = "apiVersion: externaldns.k8s.io/v1alpha1\nkind: DNSEndpoint\nmetadata: {name: mail, namespace: mail}\n";
    fs::write(directory.join("host/mail.yaml"), format!("{head}spec:\n  endpoints: [{entries}]\n")).expect("a file");
    text(&directory).to_owned()
}

#[test]
fn explain_names_every_object_that_shares_a_name() {
    let (scratch, name) = (Scratch::new(), "web.shop.galactic.svc.example.com");
    let directory = demo_with(&scratch, &format!("{{dnsName: {name}, recordType: TXT, targets: [note]}}"));
    let zone = run(&["records", &directory]).expect_code(0).stdout;
    for record in ["60 IN A 192.0.2.11", "60 IN TXT \"note\""] {
        assert!(zone.contains(&format!("{name}. {record}")), "{zone}");
    }
    let explanation = run(&["explain", name, &directory]).expect_code(0).summary();
    assert!(explanation.contains("ServiceDNSRecord shop/web") && explanation.contains("mail/mail"), "{explanation}");
}

#[test]
fn check_and_explain_say_why_an_entry_is_missing() {
    let scratch = Scratch::new();
    let directory = demo_with(&scratch, "{dnsName: app.exmaple.com, recordType: A, targets: [192.0.2.1]}");
    for arguments in [&["check", &directory][..], &["explain", "app.exmaple.com", &directory]] {
        let output = run(arguments).summary();
        assert!(output.contains("did you mean app.example.com?") && !output.contains("everything wanted"), "{output}");
    }
}

#[test]
fn a_unicode_argument_finds_the_punycode_name() {
    let scratch = Scratch::new();
    let directory = demo_with(&scratch, "{dnsName: b\u{fc}cher.example.com, recordType: A, targets: [192.0.2.1]}");
    let explanation = run(&["explain", "b\u{fc}cher.example.com", &directory]).expect_code(0).stdout;
    assert!(explanation.contains("xn--bcher-kva.example.com comes from"), "{explanation}");
}
