//! The keys of a zone that is signed online: their file, `mcdns dnssec` and `mcdns check --delegation`.

use std::{fs, os::unix::fs::PermissionsExt as _};

use rstest::rstest;
use serde_json::Value;
use support::free_address;

use crate::program::{
    Finished, Program,
    dnssec::{OfflineSigner, Security::Secure, bind_tool, delv, field},
    run,
    site::{APEX, Site, master_file, transfer},
    text, until_equal,
};

const KEY_FILE: &str = "state/dnssec-example.com";
const MARKER: &str = "state/signed-example.com";
const QUERY: &str = "www.example.com A";

/// The demo federation, signed. Nothing listens at the address of its parent.
fn signed_site() -> Site {
    Site::new(&[&format!("{{apex: {APEX}, dnssec: {{enabled: true, parentServers: ['{}']}}}}", free_address())])
}

#[track_caller]
fn status(program: &Program) -> Value {
    let finished = program.dnssec(&["status", APEX, "-o", "json"]);
    serde_json::from_str::<Value>(&finished.stdout).expect("JSON")[0].take()
}

#[test]
fn the_key_is_private_and_survives_a_kill() {
    let site = signed_site();
    let first = site.start();
    let anchor = first.ds(APEX);
    assert_eq!(fs::metadata(site.path(KEY_FILE)).expect("a key file").permissions().mode() & 0o777, 0o600);
    let keys: Value = serde_json::from_slice(&fs::read(site.path(KEY_FILE)).expect("a key file")).expect("JSON");
    let private = keys["key"]["privateKey"].as_str().expect("a private key");
    for output in [first.log(), first.stdout(), status(&first).to_string()] {
        assert!(!output.contains(private));
    }
    first.kill();

    let second = site.start();
    assert_eq!(second.ds(APEX), anchor);
    assert_eq!(delv(second.server, &anchor, QUERY).expect("a valid answer").0, Secure);
}

#[test]
fn ds_cds_and_cdnskey_describe_the_key() {
    let site = signed_site();
    let program = site.start();
    site.write("keys", &program.dig("example.com DNSKEY").answer.join("\n"));
    let ds = program.ds(APEX);
    assert!(
        ds.eq_ignore_ascii_case(&bind_tool(&site.path(""), "dnssec-dsfromkey", &["-2", "-f", "keys", APEX])),
        "{ds}"
    );
    assert!(ds.to_uppercase().ends_with(&program.data("example.com CDS +nosplit").concat()), "{ds}");
    assert_eq!(program.data("example.com CDNSKEY"), program.data("example.com DNSKEY"));

    let shown = program.dnssec(&["status"]).expect_code(0).stdout;
    assert!(shown.starts_with("example.com: signed\n") && shown.contains(&ds), "{shown}");
    assert_eq!(program.dnssec(&["ds", "Example.COM."]).expect_code(0).stdout, format!("{ds}\n"));
}

#[test]
fn the_command_fails_for_an_unsigned_zone_and_without_a_server() {
    let site = signed_site();
    let program = site.start();
    for action in ["status", "ds", "rollover", "new-key", "adopt"] {
        let finished = program.dnssec(&[action, "example.org"]).expect_code(2);
        assert!(finished.stdout.is_empty() && finished.stderr.contains("example.org"), "{}", finished.summary());
        run(&["dnssec", action, APEX, "--admin", &free_address().to_string()]).expect_code(2);
    }
    for action in ["rollover", "new-key", "adopt"] {
        program.dnssec(&[action]).expect_code(2);
    }
}

#[test]
fn a_rollover_starts_once_and_survives_a_kill() {
    let site = Site::new(&[]);
    let parent = Program::serve(&[&site.write("parent", &master_file("com", 1, "example NS ns1\n"))]);
    site.configure(&[&format!("{{apex: {APEX}, dnssec: {{enabled: true, parentServers: ['{}']}}}}", parent.server)]);
    let first = site.start();
    let anchor = first.ds(APEX);
    first.dnssec(&["rollover", APEX]).expect_code(0);
    let again = first.dnssec(&["rollover", APEX]).expect_code(2);
    assert!(again.stderr.contains("already in progress"), "{}", again.summary());
    let keys = status(&first)["keys"].take();
    first.kill();

    // This parent has no such zone, and refuses.
    let parent = Program::serve(&[&site.write("other", &master_file("org", 1, ""))]);
    site.configure(&[&format!("{{apex: {APEX}, dnssec: {{enabled: true, parentServers: ['{}']}}}}", parent.server)]);
    let second = site.start();
    assert_eq!(status(&second)["keys"], keys);
    assert_eq!(second.ds(APEX), anchor, "the parent keeps the old DS until caches have the new key");
    for key in [&keys[0], &keys[1]] {
        let anchor = format!("{APEX}. IN DS {}", key["ds"].as_str().expect("a DS"));
        assert_eq!(delv(second.server, &anchor, QUERY).expect("a valid answer").0, Secure);
    }
    until_equal("the parent is reported", &Some(1), || second.dnssec(&["status"]).code);
}

#[rstest]
#[case::deleted(|_: &str| None)]
#[case::empty(|_: &str| Some(String::new()))]
#[case::truncated(|keys: &str| Some(keys[..keys.len() / 2].to_owned()))]
#[case::invalid_key(|keys: &str| Some(keys.replace("\"privateKey\": \"", "\"privateKey\": \"AAAA")))]
#[case::of_another_zone(|keys: &str| Some(keys.replace(APEX, "example.org")))]
fn an_unreadable_key_is_neither_replaced_nor_ignored(#[case] damage: fn(&str) -> Option<String>) {
    let site = signed_site();
    let first = site.start();
    let anchor = first.ds(APEX);
    first.stop().expect_code(0);
    let (file, intact) = (site.path(KEY_FILE), fs::read_to_string(site.path(KEY_FILE)).expect("a key file"));
    let damaged = damage(&intact);
    damaged.as_ref().map_or_else(|| fs::remove_file(&file), |keys| fs::write(&file, keys)).expect("a damaged file");

    let second = site.start();
    for query in [QUERY, "missing.example.com A", "example.com DNSKEY", "web.example.com A +subnet=192.0.2.0/24"] {
        let reply = second.dig(&format!("{query} +dnssec"));
        assert_eq!((reply.status.as_str(), reply.answer.len()), ("SERVFAIL", 0), "{}", reply.text);
    }
    assert_eq!(second.dig(QUERY).status, "NOERROR");
    assert_eq!(transfer(second.server, APEX, "AXFR"), [""; 0]);
    let (code, readiness) = second.page("/readyz");
    assert!(code == 503 && readiness.contains("DNSSEC keys"), "{code} {readiness}");
    assert!(second.dnssec(&["status"]).expect_code(1).stdout.contains(text(&file)));
    assert_eq!(second.dnssec(&["ds"]).expect_code(1).stdout, "");
    second.dnssec(&["rollover", APEX]).expect_code(2);
    assert_eq!(fs::read_to_string(&file).ok(), damaged);

    site.write(KEY_FILE, &intact);
    until_equal("the restored key is read", &200, || second.page("/readyz").0);
    assert_eq!(delv(second.server, &anchor, QUERY).expect("a valid answer").0, Secure);
}

#[rstest]
#[case::by_command(|_: &Site, program: &Program| drop(program.dnssec(&["new-key", APEX]).expect_code(0)))]
#[case::by_deleting_the_marker(|site: &Site, _: &Program| fs::remove_file(site.path(MARKER)).expect("a marker"))]
fn the_key_after_starting_over_is_protected_like_the_first(#[case] start_over: fn(&Site, &Program)) {
    let site = signed_site();
    let mut program = site.start();
    let refused = program.dnssec(&["new-key", APEX]).expect_code(2);
    assert!(refused.stderr.contains("dnssec rollover"), "{}", refused.summary());
    for _ in 0..2 {
        let lost = program.ds(APEX);
        program.kill();
        fs::remove_file(site.path(KEY_FILE)).expect("a key file");
        program = site.start();
        assert!(program.dnssec(&["status"]).expect_code(1).stdout.contains("mcdns dnssec new-key example.com"));
        assert!(!site.path(KEY_FILE).exists());

        start_over(&site, &program);
        until_equal("there is a new key", &Some(0), || program.dnssec(&["status"]).code);
        assert_ne!(program.ds(APEX), lost);
        until_equal("it signs", &Ok(Secure), || delv(program.server, &program.ds(APEX), QUERY).map(|reply| reply.0));
    }
}

#[test]
fn an_unrelated_key_file_is_used_only_after_it_is_adopted() {
    let (site, other) = (signed_site(), signed_site());
    let (first, unrelated) = (site.start(), other.start().ds(APEX));
    let own = first.ds(APEX);
    fs::copy(other.path(KEY_FILE), site.path(KEY_FILE)).expect("a key file");
    // This reads the file at once.
    first.dnssec(&["rollover", APEX]).expect_code(2);
    until_equal("the conflict is reported", &Some(1), || first.dnssec(&["status"]).code);
    assert_eq!(delv(first.server, &own, QUERY).expect("a valid answer").0, Secure);
    first.kill();

    let second = site.start();
    assert!(second.dnssec(&["status"]).expect_code(1).stdout.contains("mcdns dnssec adopt example.com"));
    assert_eq!(second.page("/readyz").0, 503);
    second.dnssec(&["adopt", APEX]).expect_code(0);
    second.dnssec(&["status"]).expect_code(0);
    assert_eq!(delv(second.server, &unrelated, QUERY).expect("a valid answer").0, Secure);
}

#[test]
fn a_zone_that_is_signed_online_is_not_transferred() {
    let site = signed_site();
    let program = site.start();
    for kind in ["AXFR", "IXFR=1 +tcp", "IXFR=1 +notcp"] {
        let reply = program.dig(&format!("{APEX} {kind} +comments"));
        assert_eq!(reply.status, "REFUSED", "{}", reply.text);
    }
    for secondaries in ["{allow: [192.0.2.0/24]}", "{keys: [admin]}", "{notify: ['127.0.0.1:9']}"] {
        let dnssec = "dnssec: {enabled: true, parentServers: ['127.0.0.1:9']}";
        site.configure(&[&format!("{{apex: {APEX}, {dnssec}, transfer: {secondaries}}}")]);
        let finished = run(&["check", text(&site.path("settings.yaml"))]).expect_code(1);
        assert!(finished.stdout.contains("would serve it without signatures"), "{}", finished.summary());
    }
}

/// Checks the delegation of `apex` from a parent that has these DS records.
#[track_caller]
fn check_delegation(child: &Program, apex: &str, ds: &str) -> Finished {
    let (parent, site) = (apex.split_once('.').expect("a parent").1, Site::new(&[]));
    let servers = child.data(&format!("{apex} NS"));
    let delegation: Vec<_> = servers.iter().map(|name| format!("{apex}. NS {name}\n{name} A 127.0.0.1\n")).collect();
    let file = site.write("parent", &master_file(parent, 1, &format!("{}{ds}\n", delegation.concat())));
    let parent = Program::serve(&[&file]);
    let (parent, child) = (parent.server.to_string(), child.server.to_string());
    run(&["check", "--delegation", apex, "--parent", &parent, "--server", &child])
}

#[test]
fn check_follows_the_ds_of_the_parent_to_the_signatures() {
    let site = signed_site();
    let program = site.start();
    let (right, wrong) = (program.ds(APEX), OfflineSigner::new(APEX).ds);
    let same_tag = right.replace(field(&right, 6), field(&wrong, 6));
    for (ds, code, finding) in [
        (right.clone(), 0, ""),
        (format!("{wrong}\n{right}"), 0, ""),
        (String::new(), 0, "warning[delegation-chain]"),
        (wrong, 1, "error[delegation-chain]"),
        (same_tag, 1, "error[delegation-chain]"),
    ] {
        let finished = check_delegation(&program, APEX, &ds).expect_code(code);
        assert_eq!(finished.stdout.split(':').next(), Some(finding), "{ds}\n{}", finished.summary());
    }
}

#[test]
fn check_does_not_reject_an_algorithm_or_digest_that_it_cannot_verify() {
    let signer = OfflineSigner::with_algorithm(APEX, "ED448");
    let wrong_ds = OfflineSigner::with_algorithm(APEX, "ED448").ds;
    let unknown_digest = signer.ds.replace(" 16 2 ", " 16 200 ");
    let expired = ["-P", "-s", "20200101000000", "-e", "20200201000000"];
    for (flags, ds, code, message) in [
        (&[][..], &signer.ds, 0, "does not support DNSSEC algorithm 16"),
        (&[][..], &unknown_digest, 0, "does not support the digest type"),
        (&[][..], &wrong_ds, 1, "no key that matches the DS"),
        (&expired[..], &signer.ds, 1, "expired"),
    ] {
        signer.sign(&master_file(APEX, 1, ""), flags);
        let finished = check_delegation(&Program::serve(&[&signer.file]), APEX, ds).expect_code(code);
        assert!(finished.stdout.contains(message), "{}", finished.summary());
        assert_eq!(finished.stdout.contains("not checked"), code == 0, "{}", finished.summary());
    }
}

#[test]
fn check_verifies_a_signed_master_file_and_its_expiry() {
    let signer = OfflineSigner::new(APEX);
    for (flags, code) in [(&[][..], 0), (&["-P", "-s", "20200101000000", "-e", "20200201000000"], 1)] {
        signer.sign(&master_file(APEX, 1, ""), flags);
        let finished = check_delegation(&Program::serve(&[&signer.file]), APEX, &signer.ds).expect_code(code);
        assert_eq!(finished.stdout.contains("expired"), code == 1, "{}", finished.summary());
    }
}
