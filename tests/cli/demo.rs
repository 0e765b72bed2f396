//! The first run: the binary needs nothing from the checkout.

use std::fs;

use crate::program::{Program, Scratch, finish, mcdns, tool};

const DEMO: [&str; 5] = ["demo", "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"];
const TOKYO: &str = "web.shop.galactic.svc.ap-northeast-1.example.com";

#[test]
fn the_printed_commands_work_and_nothing_is_left_behind() {
    let scratch = Scratch::new();
    let temporary = scratch.path("it's $temporary");
    fs::create_dir(&temporary).unwrap();
    let demo = Program::spawn(mcdns(&DEMO).current_dir("/").env("TMPDIR", &temporary));
    let directory = fs::read_dir(&temporary).unwrap().next().unwrap().unwrap().path();
    finish(tool("diff").args(["-r", "deploy/demo/two-regions"]).arg(&directory)).expect_code(0);

    let paste = |part: &str| {
        let printed = demo.stdout();
        let line = printed.lines().find(|line| line.starts_with("  ") && line.contains(part)).expect(&printed);
        finish(tool("sh").args(["-c", line]).current_dir("/")).expect_code(0).stdout
    };
    assert!(paste("# region").contains("198.51.100.31"));
    paste("ready: false");
    demo.until_data("web.shop.galactic.svc.example.com", &["192.0.2.11", "192.0.2.12", "192.0.2.21"]);
    assert!(paste(" explain ").contains("CNAME web.shop.galactic.svc.example.com."));

    demo.stop().expect_code(0);
    assert!(!directory.exists());
}

#[test]
fn the_settings_of_an_operator_do_not_apply() {
    let scratch = Scratch::new();
    let (settings, state) = (scratch.path("settings.yaml"), scratch.path("state"));
    fs::write(&settings, "not: [valid").unwrap();
    let demo = Program::spawn(mcdns(&DEMO).env("MCDNS_SETTINGS", &settings).env("MCDNS_STATE_DIR", &state));
    assert_eq!(demo.data(TOKYO), ["198.51.100.31"]);
    demo.until_log_has("the demo ignores the settings file");
    demo.stop().expect_code(0);
    assert!(!state.exists());
}

#[test]
fn a_missing_temporary_directory_is_reported_with_its_fix() {
    let failed = finish(mcdns(&DEMO).env("TMPDIR", "/nonexistent")).expect_code(2);
    assert!(failed.stderr.contains("set TMPDIR") && failed.stderr.contains("/nonexistent"), "{}", failed.stderr);
}

#[test]
fn the_allocator_options_are_linked_into_the_binary() {
    let finished = finish(mcdns(&["--version"]).env("_RJEM_MALLOC_CONF", "confirm_conf:true")).expect_code(0);
    assert!(finished.stderr.contains("Set conf value: dirty_decay_ms:0"), "{}", finished.stderr);
}
