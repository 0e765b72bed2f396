//! The answers of a zone that is signed online. `validators.rs` passes every kind of them through resolvers.

use std::{
    collections::BTreeSet,
    sync::atomic::{AtomicBool, Ordering},
    thread,
};

use rstest::rstest;

use crate::program::{
    Program,
    dig::Dig,
    dnssec::{Security::Secure, Unbound, delv, field, rrset_types, unsigned_rrsets},
    edit, run,
    signed_online::{CASES, DELEGATED, Fixture},
    site::{APEX, Site, master_file},
    text, until_equal,
};

const WEB: &str = "web.shop.galactic.svc.example.com";
const CHECKOUT: &str = "checkout.shop.galactic.svc.example.com";

#[rstest]
fn every_signature_in_chains_and_referrals_is_valid(#[values("ecdsa-p256", "ed25519")] algorithm: &str) {
    let fixture = Fixture::start(algorithm);
    let mut queries: Vec<_> = CASES.iter().chain(DELEGATED).map(|case| case.0).collect();
    queries.extend(["example.com ANY", "split.example.com ANY", "app.example.com ANY", "missing.example.com ANY"]);
    let expected = [
        "back.example.org. CNAME",
        "back.plain.example.com. CNAME",
        "far.example.com. NS",
        "lost.plain.example.com. CNAME",
        "missing.old.example.com. CNAME",
        "open.example.com. NS",
        "www.example.org. A",
        "www.old.example.com. CNAME",
        "www.plain.example.com. A",
    ];
    assert_eq!(unsigned_rrsets(fixture.program.server, &queries), expected);

    for (name, proof) in [("far", "NS DS"), ("open", "NS NSEC")] {
        let referral = fixture.program.dig(&format!("www.{name}.{APEX} A +dnssec"));
        assert_eq!(rrset_types(&referral.authority), proof, "{}", referral.text);
        assert_eq!(referral.additional, [format!("ns1.{name}.{APEX}. 60 IN A 127.0.0.1")]);
    }
}

#[rstest]
fn each_variant_of_a_steered_answer_validates(#[values("ecdsa-p256", "ed25519")] algorithm: &str) {
    let fixture = Fixture::start(algorithm);
    let unbound = Unbound::start_with_subnets(&fixture.anchor, &fixture.stubs());
    assert_eq!(unbound.secure_data(&format!("{WEB} A +subnet=203.0.113.0/24")), ["198.51.100.31"]);
    assert_eq!(unbound.secure_data(&format!("{WEB} A +subnet=192.0.2.0/24")).len(), 4);

    for query in ["split.example.com A", "any.split.example.com A", "app.example.com CNAME"] {
        let mut variants = BTreeSet::new();
        until_equal("delv has validated both variants", &2, || {
            let (security, answer) = delv(fixture.program.server, &fixture.anchor, query).expect(query);
            assert_eq!(security, Secure);
            variants
                .insert(answer.iter().filter(|one| field(one, 3) != "RRSIG").map(|one| field(one, 4).to_owned()).min());
            variants.len()
        });
    }
}

#[test]
fn only_clients_that_ask_get_signatures_and_compact_denials() {
    let fixture = Fixture::start("ed25519");
    let program = &fixture.program;
    assert_eq!(program.dig("mail.example.com A").answer, ["mail.example.com. 60 IN A 192.0.2.25"]);
    let unsigned = program.dig("missing.example.com A");
    assert_eq!((unsigned.status.as_str(), unsigned.authority.len()), ("NXDOMAIN", 1));
    // The Compact Answers OK flag restores the RCODE (RFC 9824 section 5.1).
    for (flags, status) in [("+dnssec", "NOERROR"), ("+dnssec +coflag", "NXDOMAIN")] {
        let reply = program.dig(&format!("missing.example.com A {flags}"));
        assert_eq!(reply.status, status, "{}", reply.text);
        let nsec = r"missing.example.com. 30 IN NSEC \000.missing.example.com. RRSIG NSEC ";
        assert!(reply.authority.iter().any(|record| record.starts_with(nsec)), "{}", reply.text);
    }
    let truncated = program.dig("big.example.com TXT +dnssec +ignore");
    assert!(truncated.flags.contains("tc") && truncated.answer.is_empty(), "{}", truncated.text);
    assert_eq!(field(&program.dig("upper.example.com TXT +dnssec").answer[0], 1), "86400", "the default maxTtl");
}

#[test]
fn serve_signs_a_master_file_and_its_changes() {
    let site = Site::new(&["{apex: example.com, dnssec: {enabled: true, parentServers: ['127.0.0.1:9']}}"]);
    let (file, settings) = (site.write("zone", &master_file(APEX, 1, "")), site.path("settings.yaml"));
    let serve =
        ["serve", text(&file), "--settings", text(&settings), "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"];
    let finished = run(&serve).expect_code(2);
    assert!(finished.stderr.contains("--state-dir"), "{}", finished.summary());

    let program = Program::start(&[&serve[..], &["--state-dir", text(&site.path("state"))]].concat());
    let anchor = program.ds(APEX);
    let validate =
        |query| delv(program.server, &anchor, query).map(|(security, answer)| (security, rrset_types(&answer)));
    assert_eq!(validate("added.example.com A"), Ok((Secure, String::new())));
    site.write("zone", &master_file(APEX, 2, "added A 192.0.2.9\n"));
    program.until_data("added.example.com A", &["192.0.2.9"]);
    assert_eq!(validate("added.example.com A"), Ok((Secure, "A".to_owned())));
}

#[test]
fn answers_validate_while_records_change() {
    let fixture = Fixture::start("ecdsa-p256");
    let Fixture { program, anchor, site, .. } = &fixture;
    let validate = |query: &str| {
        let (security, mut answer) = delv(program.server, anchor, query).expect(query);
        assert_eq!(security, Secure, "{query}");
        answer.retain(|record| field(record, 3) != "RRSIG");
        Dig { answer, ..Dig::default() }.data()
    };
    let is_done = AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                for query in ["token.example.com TXT", "example.com SOA", &format!("{CHECKOUT} A")] {
                    validate(query);
                }
            }
        });
        let changes = scope.spawn(|| {
            for round in 41..45 {
                program.update(&format!("update add token.example.com. 60 TXT {round}"));
                assert_eq!(validate("token.example.com TXT"), [format!("\"{round}\"")]);
                let address = format!("192.0.2.{}", round + 1);
                edit(&site.path("federation/hosts"), &format!("192.0.2.{round} "), &format!("{address} "));
                until_equal("the new address", &vec![address], || validate(&format!("{CHECKOUT} A")));
                program.update("update delete token.example.com.");
                assert_eq!(validate("token.example.com TXT"), [""; 0]);
            }
        });
        let result = changes.join();
        is_done.store(true, Ordering::Relaxed);
        result.expect("all changes validate");
    });
    assert_eq!(validate("www.child.example.com A"), ["192.0.2.4"], "the DS of the child outlives the changes");
}

#[test]
fn an_alias_has_its_own_nsec_record() {
    let Fixture { program, anchor, .. } = &Fixture::start("ed25519");
    for label in
        ["alias", "dangling", "to-org", "to-far", "a.walias", "app", "checkout.shop.galactic.svc.ap-northeast-1"]
    {
        let name = format!("{label}.{APEX}.");
        for asked in ["NSEC", "RRSIG"] {
            let reply = program.dig(&format!("{name} {asked} +dnssec"));
            assert_eq!((reply.status.as_str(), reply.answer.len()), ("NOERROR", 2), "{}", reply.text);
            assert_eq!(reply.answer[0], format!(r"{name} 30 IN NSEC \000.{name} CNAME RRSIG NSEC"));
        }
        assert_eq!(delv(program.server, anchor, &format!("{name} NSEC")).expect(label).0, Secure);
    }
}

#[test]
fn an_rrset_must_leave_room_for_the_signatures_of_a_rollover() {
    let addresses = |count: u32| (0..count).map(|number| format!("10.0.{}.{}", number / 250, number % 250 + 1));
    let lines = |label: &str, count| addresses(count).map(|one| format!("{label} A {one}\n")).collect::<Vec<_>>();
    let site = Site::new(&["{apex: example.com, file: DIR/zone}"]);
    site.write("zone", &master_file(APEX, 1, &[lines("max", 4049), lines("static", 4090)].concat().concat()));
    let targets: Vec<_> = addresses(4090).collect();
    let endpoint = serde_json::json!({
        "apiVersion": "externaldns.k8s.io/v1alpha1", "kind": "DNSEndpoint",
        "metadata": {"name": "large", "namespace": "shop"},
        "spec": {"endpoints": [{"dnsName": "declared.example.com", "recordType": "A", "targets": targets}]},
    });
    site.write("federation/host/large.yaml", &endpoint.to_string());
    let hosts = std::fs::read_to_string(site.path("federation/hosts")).expect("a hosts file");
    let balancer = hosts.lines().find_map(|line| line.strip_prefix("192.0.2.41 ")).expect("that of checkout");
    let more: Vec<_> = addresses(4080).map(|one| format!("{one} {balancer}\n")).collect();
    site.write("federation/hosts", &(more.concat() + &hosts));
    let check = || run(&["check", text(&site.path("federation")), "--settings", text(&site.path("settings.yaml"))]);
    check().expect_code(0);

    site.configure(&["{apex: example.com, file: DIR/zone, dnssec: {enabled: true, parentServers: ['127.0.0.1:9']}}"]);
    let program = site.start();
    for findings in [check().expect_code(1).stdout, program.api("GET findings").to_string()] {
        for name in ["static.example.com", "declared.example.com", CHECKOUT] {
            assert!(findings.contains(&format!("{name} A ")), "{name}: {findings}");
        }
    }
    program.dnssec(&["rollover", APEX]).expect_code(0);
    assert_eq!(program.dig("max.example.com A +dnssec +tcp").answer.len(), 4049 + 2);
    assert_eq!(program.dig("declared.example.com A +tcp").status, "NXDOMAIN");
}
