//! A whole key rollover below a signed parent zone, with one caching Unbound validating throughout.

use std::{
    sync::atomic::{AtomicBool, AtomicUsize, Ordering},
    thread,
};

use rstest::rstest;
use serde_json::Value;

use crate::program::{
    Program,
    dnssec::{OfflineSigner, Security::Secure, Unbound, delv, field},
    eventually,
    site::{APEX, Site, master_file},
    until_equal,
};

/// The signed zone `com`, in a second server.
struct Parent {
    signer: OfflineSigner,
    program: Program,
}

impl Parent {
    fn start() -> Self {
        let signer = OfflineSigner::new("com");
        signer.sign(&master_file("com", 1, ""), &[]);
        Self { program: Program::serve(&[&signer.file]), signer }
    }

    /// Replaces the DS records of the child. Their TTL is longer than `maxTtl`, so the rollover has to wait for it.
    fn publish(&self, records: &[&str]) {
        let serial = self.program.serial("com") + 1;
        let records = records.join("\n").replace(" IN DS ", " 4 IN DS ");
        self.signer.sign(&master_file("com", serial, &format!("example NS ns1\n{records}\n")), &[]);
        until_equal("the parent serves the new file", &serial, || self.program.serial("com"));
    }
}

#[track_caller]
fn status(program: &Program) -> Value {
    let finished = program.dnssec(&["status", APEX, "-o", "json"]).expect_code(0);
    serde_json::from_str::<Value>(&finished.stdout).expect("JSON")[0].take()
}

#[rstest]
#[case::same_algorithm("ecdsa-p256", "ecdsa-p256")]
#[case::to_ed25519("ecdsa-p256", "ed25519")]
#[case::to_ecdsa("ed25519", "ecdsa-p256")]
fn every_answer_validates_during_a_rollover(#[case] before: &str, #[case] after: &str) {
    let parent = Parent::start();
    let zone = |algorithm| {
        let parent = parent.program.server;
        format!(
            "{{apex: {APEX}, dnssec: {{enabled: true, algorithm: {algorithm}, maxTtl: 2s, \
             parentServers: ['{parent}']}}}}"
        )
    };
    let site = Site::new(&[&zone(before)]);
    site.start().stop().expect_code(0);
    site.configure(&[&zone(after)]);
    let program = site.start();
    assert_eq!(status(&program)["keys"][0]["algorithm"], before, "the setting alone changes no key");
    let old = program.ds(APEX);
    parent.publish(&[&old]);

    let unbound = Unbound::start(&parent.signer.ds, &[("com", parent.program.server), (APEX, program.server)]);
    let (rounds, is_done) = (AtomicUsize::new(0), AtomicBool::new(false));
    let validate = || {
        while !is_done.load(Ordering::Relaxed) {
            assert_eq!(unbound.secure_data("web.example.com A").len(), 4);
            assert_eq!(unbound.secure_data("checkout.shop.galactic.svc.ap-northeast-1.example.com A"), ["192.0.2.41"]);
            // New names pair fresh signatures with cached keys.
            let round = rounds.load(Ordering::Relaxed);
            assert_eq!(unbound.secure_data(&format!("n{round}.shop.example.com A")).len(), 2);
            assert_eq!(unbound.secure_data(&format!("n{round}.example.com A")).len(), 0);
            rounds.fetch_add(1, Ordering::Relaxed);
        }
    };
    let until_validated = || {
        let target = rounds.load(Ordering::Relaxed) + 2;
        until_equal("Unbound keeps validating", &true, || rounds.load(Ordering::Relaxed) >= target);
    };
    let phase = || status(&program)["rollover"]["phase"].as_str().map(str::to_owned);
    let has_cds_for = |ds: &str| ds.to_uppercase().ends_with(&program.data("example.com CDS +nosplit").concat());
    let roll = || {
        until_validated();
        program.dnssec(&["rollover", APEX]).expect_code(0);
        assert_eq!(program.data("example.com DNSKEY").len(), 2);
        until_equal("the new key is published", &Some("AwaitingDs".to_owned()), phase);
        let new = program.ds(APEX);
        assert!(new != old && has_cds_for(&new), "{new}");
        let new_key = program.data("example.com CDNSKEY");

        // The old key stays while the parent has its DS, even beside the new one.
        parent.publish(&[&old, &new]);
        until_equal("Unbound has both DS records", &2, || unbound.secure_data("example.com DS").len());
        assert_eq!(phase().as_deref(), Some("AwaitingDs"));

        // Unbound has only the old DS in its cache when the parent switches.
        parent.publish(&[&old]);
        until_equal("Unbound has the old DS", &1, || unbound.secure_data("example.com DS").len());
        parent.publish(&[&new]);
        until_equal("the old key is removed", &None, phase);
        assert_eq!(program.data("example.com DNSKEY"), new_key);
        assert_eq!(status(&program)["keys"][0]["algorithm"], after);
        eventually("Unbound has dropped the old key", || {
            let keys = unbound.secure_data("example.com DNSKEY");
            if keys == new_key { Ok(()) } else { Err(keys.join("\n")) }
        });
        until_validated();
        new
    };
    let new = thread::scope(|scope| {
        scope.spawn(validate);
        let result = scope.spawn(roll).join();
        is_done.store(true, Ordering::Relaxed);
        result.expect("a complete rollover")
    });
    assert_eq!(field(&new, 4), if after == "ed25519" { "15" } else { "13" });

    program.kill();
    let program = site.start();
    assert_eq!(delv(program.server, &new, "web.example.com A").expect("a valid answer").0, Secure);
    assert!(delv(program.server, &old, "web.example.com A").is_err());
}

#[test]
fn a_child_of_a_signed_zone_on_the_same_server_rolls_without_help() {
    let (address, child) = (support::free_address(), "child.example.com");
    let zone =
        |apex: &str| format!("{{apex: {apex}, dnssec: {{enabled: true, maxTtl: 1s, parentServers: ['{address}']}}}}");
    let site = Site::new(&[&zone(APEX), &zone(child)]);
    let program = site.start_at(address);
    let (anchor, old) = (program.ds(APEX), program.ds(child));
    program.dnssec(&["rollover", child]).expect_code(0);
    eventually("the old key is removed", || {
        let keys = program.data("child.example.com DNSKEY");
        if keys.len() == 1 { Ok(()) } else { Err(keys.join("\n")) }
    });
    assert_ne!(program.ds(child), old);
    assert_eq!(delv(address, &anchor, "child.example.com SOA").expect("a valid answer").0, Secure);
}

#[test]
fn a_parent_that_cannot_be_asked_is_reported_and_keeps_the_old_key() {
    let closed = support::free_address();
    let site =
        Site::new(&[&format!("{{apex: {APEX}, dnssec: {{enabled: true, maxTtl: 1s, parentServers: ['{closed}']}}}}")]);
    let program = site.start();
    program.dnssec(&["rollover", APEX]).expect_code(0);
    eventually("the status names the cause", || {
        let text = program.dnssec(&["status"]).stdout;
        let is_told = text.contains("replace the DS") && text.contains(&closed.to_string()) && text.contains("refused");
        if is_told { Ok(()) } else { Err(text) }
    });
    program.dnssec(&["status"]).expect_code(1);
    program.dnssec(&["rollover", APEX]).expect_code(2);
    assert_eq!(program.data("example.com DNSKEY").len(), 2);
}
