//! The zone checkers of BIND, Knot DNS and NSD accept the example zones, also as mcdns writes them.

use std::{fs, path::Path};

use mcdns_zone::{assembly, master};
use support::process::{run, tool};

use crate::support::name;

#[test]
fn good_zones_are_accepted_by_other_servers() {
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../zones/examples");
    let paths: Vec<_> =
        fs::read_dir(examples).expect("a directory").map(|entry| entry.expect("a file").path()).collect();
    assert!(!paths.is_empty(), "there are no example zones");
    let written = tempfile::NamedTempFile::new().expect("a file");
    for path in &paths {
        let apex = path.file_stem().and_then(|stem| stem.to_str()).expect("a name");
        fs::write(&written, rewrite(apex, &fs::read_to_string(path).expect("a zone"))).expect("written");
        for file in [path.as_path(), written.path()] {
            // `-i local` keeps BIND from asking the network about names outside the zone.
            run(tool("named-checkzone").args(["-k", "fail", "-i", "local", "-r", "fail", apex]).arg(file))
                .expect_code(0);
            run(tool("kzonecheck").args(["-o", apex]).arg(file)).expect_code(0);
            run(tool("nsd-checkzone").arg(apex).arg(file)).expect_code(0);
        }
    }
}

fn rewrite(apex: &str, text: &str) -> String {
    let (records, _) = master::read(text, &apex.into(), &name(apex), &mut master::refuse_includes);
    let zone = assembly::assemble(&name(apex), records).0.expect("a good zone");
    let names: Vec<_> = zone.names().collect();
    let names = names.iter().map(|(owner, entry)| (owner, entry.rrsets.as_slice()));
    let mut written = String::new();
    master::write(&mut written, &zone.soa, &zone.apex, names).expect("written");
    written
}
