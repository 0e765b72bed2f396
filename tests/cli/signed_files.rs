//! Signed master files are transferred and reloaded as they are. `signed_file_proofs.rs` validates their answers.

use std::{collections::BTreeSet, fs};

use rstest::rstest;
use rustix::process::Signal;

use crate::program::{
    Program,
    dnssec::{OfflineSigner, Security::Secure, delv, field},
    eventually, replace, run,
    signed_file::{APEX, Fixture, NSEC, NSEC3, OPT_OUT, Source, absolute, unsigned},
    site::{master_file, records_of, transfer},
    text, until_equal,
};

#[rstest]
fn transfers_equal_the_file_before_and_after_signing_it_again(
    #[values(Source::Argument, Source::Setting)] source: Source,
    #[values(NSEC, NSEC3, OPT_OUT)] flags: &[&str],
) {
    let fixture = Fixture::start(source, flags);
    let Fixture { program, signer, .. } = &fixture;
    let mut held = transfer(program.server, APEX, "AXFR");
    held.pop();
    assert_eq!(fixture.normalize(&held.join("\n")), fixture.file());

    // The signatures of unchanged RRsets are kept, so that the difference is smaller than the zone.
    let kept = held.iter().filter(|record| !["SOA", "DNSKEY"].contains(&field(record, 3)));
    let kept = kept.filter(|record| field(record, 3) == "RRSIG" && !record.starts_with("mail."));
    let more =
        format!("added.below A 192.0.2.9\nmail 300 A 192.0.2.26\n{}\n", kept.cloned().collect::<Vec<_>>().join("\n"));
    signer.sign(&unsigned(2, &more), flags);
    program.signal(Signal::HUP);
    until_equal("the new file is served", &2, || program.serial(APEX));

    let difference = transfer(program.server, APEX, "IXFR=1");
    assert_eq!((field(&difference[1], 3), field(&difference[1], 6)), ("SOA", "1"), "{difference:#?}");
    let (mut held, mut is_removing): (BTreeSet<_>, _) = (held.into_iter().collect(), false);
    for record in &difference[1..difference.len() - 1] {
        is_removing ^= field(record, 3) == "SOA";
        assert!(if is_removing { held.remove(record) } else { held.insert(record.clone()) }, "{record}");
    }
    assert_eq!(fixture.normalize(&Vec::from_iter(held).join("\n")), fixture.file());
    for query in ["@ SOA", "added.below A", "below A", "mail A"].map(absolute) {
        assert_eq!(delv(program.server, &signer.ds, &query).expect(&query).0, Secure, "{query}");
    }
}

#[rstest]
fn a_restart_keeps_the_signed_serial(#[values(NSEC, NSEC3)] flags: &[&str]) {
    let Fixture { program, signer, site } = Fixture::start(Source::Setting, flags);
    program.kill();
    // Signing again without a new serial is a mistake, which must not invalidate the signature of the SOA.
    signer.sign(&unsigned(1, "added A 192.0.2.9\n"), flags);
    let program = site.start();
    for query in ["@ SOA", "added A", "missing A"].map(absolute) {
        assert_eq!(delv(program.server, &signer.ds, &query).expect(&query).0, Secure, "{query}");
    }
    signer.sign(&unsigned(1, "added A 192.0.2.10\n"), flags);
    program.signal(Signal::HUP);
    program.until_data(&absolute("added A"), &["192.0.2.10"]);
    assert_eq!(delv(program.server, &signer.ds, &absolute("@ SOA")).expect("a valid SOA").0, Secure);
}

#[test]
fn check_accepts_a_signed_file_and_rejects_one_with_an_unsigned_record() {
    let signer = OfflineSigner::new(APEX);
    for flags in [NSEC, NSEC3, OPT_OUT] {
        signer.sign(&unsigned(1, ""), flags);
        run(&["check", text(&signer.file)]).expect_code(0);
        let signed = fs::read_to_string(&signer.file).expect("a signed file");
        fs::write(&signer.file, format!("{signed}late.{APEX}. 60 IN A 192.0.2.9\n")).expect("a master file");
        let finished = run(&["check", text(&signer.file)]).expect_code(1);
        assert!(finished.stdout.contains("late.signed.example A has no signature"), "{}", finished.summary());
    }
}

/// Signs the zone, and returns its records, one in each line.
fn sign_as_lines(signer: &OfflineSigner, flags: &[&str]) -> Vec<String> {
    signer.sign(&unsigned(2, ""), &[flags, &["-O", "full"]].concat());
    records_of(&fs::read_to_string(&signer.file).expect("a signed file"))
}

/// The owner of a record, and its type or the type that it signs.
fn rrset_of(record: &str) -> (&str, &str) {
    (field(record, 0), field(record, if field(record, 3) == "RRSIG" { 4 } else { 3 }))
}

#[rstest]
fn a_file_that_has_lost_any_signed_rrset_name_or_type_is_refused(#[values(NSEC, NSEC3, OPT_OUT)] flags: &[&str]) {
    let signer = OfflineSigner::new(APEX);
    let records = sign_as_lines(&signer, flags);
    let is_served = |records: Vec<&str>| {
        fs::write(&signer.file, records.join("\n") + "\n").expect("a master file");
        mcdns_sources::master_file::read(&signer.file, None).zone.is_some()
    };
    let all = || records.iter().map(String::as_str);
    assert!(is_served(all().rev().collect()));
    let signed = all().filter(|record| field(record, 3) == "RRSIG").map(rrset_of);
    let losses: BTreeSet<_> = signed.flat_map(|(owner, kind)| [(owner, kind), (owner, ""), ("", kind)]).collect();
    assert!(losses.len() > 50);
    for (owner, kind) in losses {
        let is_lost = |record| ["", rrset_of(record).0].contains(&owner) && ["", rrset_of(record).1].contains(&kind);
        assert!(!is_served(all().filter(|&record| !is_lost(record)).collect()), "{owner} {kind}");
    }
    let delegation = format!("late.cut.{APEX}. 60 IN NS ns.example.org.");
    assert_eq!(is_served(all().chain([&*delegation]).collect()), flags == OPT_OUT);
}

#[track_caller]
fn until_finding(program: &Program, reason: &str) {
    eventually(reason, || {
        let findings = program.api("GET findings").to_string();
        if findings.contains(reason) { Ok(()) } else { Err(findings) }
    });
}

#[rstest]
fn a_cut_file_does_not_replace_the_zone(#[values(Source::Argument, Source::Setting)] source: Source) {
    let Fixture { program, signer, .. } = &Fixture::start(source, NSEC);
    let records = sign_as_lines(&OfflineSigner::new(APEX), NSEC);
    let cut = records.iter().position(|record| record.starts_with("own.wild.")).expect("the name");
    replace(&signer.file, &(records[..cut].join("\n") + "\n"));
    until_finding(program, "partly-signed");
    assert_eq!(program.serial(APEX), 1);
}

#[rstest]
fn signatures_that_expire_in_service_are_reported(#[values(Source::Argument, Source::Setting)] source: Source) {
    let Fixture { program, signer, .. } = &Fixture::start(source, &["-P", "-e", "now+2"]);
    until_finding(program, "signatures-expired");
    assert_eq!(program.data(&absolute("mail A")), ["192.0.2.25"]);
    let finished = run(&["check", text(&signer.file)]).expect_code(1);
    assert!(finished.stdout.contains("signatures have expired"), "{}", finished.summary());
}

#[test]
fn check_reports_an_rrset_that_leaves_no_room_for_its_signature() {
    let signer = OfflineSigner::new(APEX);
    // Long records, because BIND limits their number.
    let strings = vec!["x".repeat(255); 5].join(" ");
    let records: Vec<_> = (0..50).map(|number| format!("large TXT {number:016} {strings}\n")).collect();
    signer.sign(&master_file(APEX, 1, &records.concat()), NSEC);
    let finished = run(&["check", text(&signer.file)]).expect_code(1);
    assert!(finished.stdout.contains("octets with its signatures"), "{}", finished.summary());
}

#[test]
fn a_signed_file_is_not_signed_online() {
    let Fixture { program, signer, site } = Fixture::start(Source::Setting, NSEC);
    program.stop().expect_code(0);
    let file = text(&signer.file);
    let dnssec = "dnssec: {enabled: true, parentServers: ['127.0.0.1:9']}";
    site.configure(&[&format!("{{apex: {APEX}, file: {file}, {dnssec}}}")]);
    let [federation, settings, state] = ["federation", "settings.yaml", "state"].map(|name| site.path(name));
    for (command, path) in [("run", text(&federation)), ("serve", file)] {
        let checked = run(&["check", path, "--settings", text(&settings)]).expect_code(1);
        let files = [command, path, "--settings", text(&settings), "--state-dir", text(&state)];
        let started = run(&[&files[..], &["--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"]].concat());
        for output in [checked.stdout, started.expect_code(2).stderr] {
            assert!(output.contains("is already signed"), "{output}");
        }
    }
    assert!(!state.join(format!("dnssec-{APEX}")).exists());

    // A file that is signed later leaves the zone as it was, also after a restart.
    replace(&signer.file, &unsigned(2, ""));
    let program = site.start();
    signer.sign(&unsigned(3, ""), NSEC);
    program.signal(Signal::HUP);
    until_finding(&program, "already-signed");
    program.stop().expect_code(0);
    assert_eq!(site.start().serial(APEX), 2);
}
