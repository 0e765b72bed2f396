//! Compares the presentation format of each record type with other name servers: they must read what mcdns writes, and
//! mcdns must read BIND's output as the same data.

use std::{collections::BTreeMap, fmt::Write as _, fs, path::Path};

use mcdns_dns::{RecordType, display_rdata};
use support::process::{run, tool};

use crate::samples::{RECORDS, octets};

/// Types of [`RECORDS`] whose text form a server of Debian 12 does not read: too old or too new for it.
const BIND_LACKS: &[&str] = &["CLA", "IPN", "MD", "MF"];
const NSD_LACKS: &[&str] = &[
    "A6", "AMTRELAY", "ATMA", "BRID", "CLA", "DOA", "EID", "GPOS", "HHIT", "HIP", "IPN", "NIMLOC", "NINFO", "NSAP-PTR",
    "RESINFO", "RKEY", "SINK", "TA", "TALINK", "WALLET",
];
const KNOT_LACKS: &[&str] = &[
    "A6", "AMTRELAY", "ATMA", "AVC", "BRID", "CLA", "DLV", "DOA", "EID", "GPOS", "HHIT", "HIP", "IPN", "ISDN", "MB",
    "MD", "MF", "MG", "MR", "NIMLOC", "NINFO", "NSAP", "NSAP-PTR", "NULL", "PX", "RESINFO", "RKEY", "SINK", "TA",
    "TALINK", "WALLET", "WKS", "X25",
];
/// Types that a server refuses in whatever form: MD and MF are obsolete (RFC 1035 sections 3.3.4 and 3.3.5).
const BIND_REFUSES: &[&str] = &["MD", "MF"];

#[test]
fn bind_nsd_and_knot_accept_the_presentation_format() {
    for (checker, lacks, refuses) in [
        ("named-checkzone", BIND_LACKS, BIND_REFUSES),
        ("nsd-checkzone", NSD_LACKS, &[]),
        ("kzonecheck", KNOT_LACKS, &[]),
    ] {
        check(checker, &write_zone(checker, lacks, false));
        // Every checker also accepts the generic form of the data.
        check(checker, &write_zone(checker, refuses, true));
    }
}

#[test]
fn a_zone_dumped_by_bind_parses_to_the_same_data() {
    let file = write_zone("dumped", BIND_LACKS, false);
    let dump = file.with_extension("dump");
    run(tool("named-checkzone").args([
        "-k",
        "ignore",
        "-i",
        "none",
        "-D",
        "-o",
        text(&dump),
        "example.com",
        text(&file),
    ]))
    .expect_code(0);
    let dump = fs::read_to_string(&dump).expect("a dump");
    let mut found = BTreeMap::new();
    for line in dump.lines() {
        let (front, data) = line.split_once(" IN ").unwrap_or_else(|| panic!("{line}"));
        let owner = front.split_whitespace().next().unwrap_or_default();
        let (record_type, data) = data.split_once(char::is_whitespace).unwrap_or((data, ""));
        found.insert(owner.to_owned(), (record_type.to_owned(), data.trim().to_owned()));
    }
    for (index, (record_type, data)) in RECORDS.iter().enumerate().filter(|(_, (name, _))| !BIND_LACKS.contains(name)) {
        let (found_type, found_data) = &found[&format!("r{index}.example.com.")];
        assert_eq!(found_type, record_type);
        assert_eq!(octets(record_type, found_data), octets(record_type, data), "{record_type} {found_data}");
    }
}

fn write_zone(checker: &str, without: &[&str], generic: bool) -> std::path::PathBuf {
    let rows = RECORDS.iter().enumerate().filter(|(_, (name, _))| !without.contains(name));
    let mut zone = HEAD.to_owned();
    for (index, (record_type, data)) in rows {
        let octets = octets(record_type, data);
        let number: RecordType = record_type.parse().expect("a type");
        let (name, data) = if generic {
            let digits = data_encoding::HEXLOWER.encode(&octets);
            (format!("TYPE{}", number.0), format!("\\# {} {digits}", octets.len()))
        } else {
            ((*record_type).to_owned(), display_rdata(number, &octets))
        };
        writeln!(zone, "r{index} {name} {data}").expect("writing to a string cannot fail");
    }
    save(&format!("types-{checker}-{generic}.zone"), &zone)
}

/// A zone whose other records every checker accepts.
const HEAD: &str = "$ORIGIN example.com.\n$TTL 60\n@ SOA ns1 h 1 1h 10m 1w 30\n@ NS ns1\nns1 A 192.0.2.1\n";

fn save(name: &str, zone: &str) -> std::path::PathBuf {
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    fs::write(&file, zone).expect("a writable directory");
    file
}

#[track_caller]
fn check(checker: &str, file: &Path) {
    let arguments: Vec<&str> = match checker {
        "named-checkzone" => vec!["-k", "ignore", "-i", "none", "example.com", text(file)],
        "kzonecheck" => vec!["-o", "example.com", text(file)],
        _ => vec!["example.com", text(file)],
    };
    let output = run(tool(checker).args(arguments));
    let zone = fs::read_to_string(file).expect("a zone");
    let numbered: String = zone.lines().enumerate().fold(String::new(), |mut all, (index, line)| {
        let _ = writeln!(all, "{:>3} {line}", index + 1);
        all
    });
    assert_eq!(output.code, Some(0), "{checker}: {}\n{numbered}", output.summary());
}

fn text(path: &Path) -> &str {
    path.to_str().expect("a path in UTF-8")
}
