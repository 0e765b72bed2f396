//! The Corefiles of the manual, read by CoreDNS itself.

use std::{
    fs,
    io::{BufRead, BufReader},
    path::Path,
    process::{Command, Stdio},
};

use support::process::Process;

/// The text that precedes each Corefile.
const MARK: &str = "<!-- corefile -->\n```text\n";

#[test]
fn coredns_accepts_every_corefile_in_the_manual() {
    let pages = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/tutorials")).unwrap();
    let pages = pages.map(|entry| entry.unwrap().path()).filter(|path| path.is_file());
    let corefiles: Vec<_> = pages.flat_map(|page| corefiles(&fs::read_to_string(page).unwrap())).collect();
    assert!(!corefiles.is_empty());
    for corefile in corefiles {
        assert!(starts(&corefile), "{corefile}");
    }
    assert!(!starts("example.com:0 {\n    no-such-plugin\n}\n"));
}

#[test]
fn a_corefile_is_moved_to_loopback() {
    let page = format!("a\n{MARK}example.com:53 {{\n    bind 169.254.20.10\n    errors\n}}\n```\nb\n");
    assert_eq!(corefiles(&page), ["example.com:0 {\n    bind 127.0.0.1\n    errors\n}\n"]);
}

/// The Corefiles with addresses that are there on any machine, and ports that are free.
fn corefiles(page: &str) -> Vec<String> {
    let texts = page.split(MARK).skip(1).filter_map(|rest| rest.split("```").next());
    let here = |line: &str| match line.trim().split(' ').next() {
        Some("bind") => "    bind 127.0.0.1".to_owned(),
        // The plug-in `loop` sends a query upstream at start-up.
        Some("forward") => format!("    forward . 127.0.0.1:9{}", if line.ends_with('{') { " {" } else { "" }),
        Some("prometheus") => "    prometheus 127.0.0.1:0".to_owned(),
        _ => line.replace(":53 {", ":0 {"),
    };
    texts.map(|text| text.lines().map(here).collect::<Vec<_>>().join("\n") + "\n").collect()
}

/// CoreDNS prints its name once it serves, and exits if it cannot.
fn starts(corefile: &str) -> bool {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    fs::write(&file, corefile).expect("a writable file");
    let mut coredns = Command::new(tools::COREDNS.path());
    let mut process = Process::spawn(coredns.arg("-conf").arg(file.path()).stdout(Stdio::piped()));
    let output = BufReader::new(process.child().stdout.take().expect("a pipe"));
    output.lines().map_while(Result::ok).any(|line| line.starts_with("CoreDNS-"))
}
