//! Signed master files are transferred and reloaded as they are. `signed_file_proofs.rs` validates their answers.

use std::{collections::BTreeSet, fs};

use rstest::rstest;
use rustix::process::Signal;

use crate::program::{
    dnssec::{OfflineSigner, Security::Secure, delv, field},
    run,
    signed_file::{APEX, Fixture, NSEC, NSEC3, OPT_OUT, Source, absolute, unsigned},
    site::transfer,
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
        assert!(finished.stdout.contains("late.signed.example A has no signature"), "{}", finished.told());
    }
}
