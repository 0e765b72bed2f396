//! Any one source is enough to run.

use std::fs;

use crate::program::{FINDINGS, Program, Scratch, run, text};

#[test]
fn a_master_file_is_enough_and_no_source_is_refused() {
    let scratch = Scratch::new();
    let (file, settings) = (scratch.path("settings.yaml"), "version: 1\nsources: {kubernetes: {enabled: false}}\n");
    fs::write(&file, settings).unwrap();
    let refused = run(&["run", "--settings", text(&file)]).expect_code(2);
    assert!(refused.stderr.contains("there is no other source"), "{}", refused.stderr);

    let zone = "serve: {zones: [{apex: example.com, file: zones/examples/example.com.zone}]}\n";
    fs::write(&file, format!("{settings}{zone}")).unwrap();
    let program = Program::run_with(&["--settings", text(&file)]);
    assert_eq!(program.dig("example.com SOA").answer.len(), 1);
    assert_eq!(program.page("/readyz").0, 200);
    assert!(!program.page(FINDINGS).1.contains("empty-federation"));
}
