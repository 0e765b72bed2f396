//! What goes over the wire is what the RFCs say.
//!
//! The cases stand in `tests/conformance/cases`, filed by RFC. They speak the network alone, and are held against
//! three other name servers first of all: a case that is wrong fails there.

use std::{fs, path::PathBuf};

use crate::program::{Program, Scratch, assert_conforms, text};
use conformance::{Target, Who, own, zones};

#[test]
fn mcdns_answers_as_the_rfcs_say() {
    let scratch = Scratch::new();
    let folder = scratch.path("");
    zones::write(&folder).expect("zones");
    let settings = scratch.path("settings.yaml");
    fs::write(&settings, own::settings()).expect("settings");
    let files: Vec<PathBuf> = zones::ZONES.iter().map(|zone| folder.join(zone.file())).collect();
    let mut arguments =
        vec!["serve", "--settings", text(&settings), "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"];
    arguments.extend(files.iter().map(|file| text(file)));
    let program = Program::start(&arguments);
    assert_conforms(&Target { who: Who::Mcdns, address: program.server, notes_hold: true });
}
