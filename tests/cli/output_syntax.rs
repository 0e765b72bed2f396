//! Other programs accept the master files and shell scripts that mcdns prints.

use std::fs;

use crate::program::{Scratch, finish, run, text, tool};

#[test]
fn other_name_servers_accept_the_zones_on_file() {
    for (demo, apex) in [("two-regions", "example.com"), ("bare-metal", "plant.example.net")] {
        let file = format!("zones/golden/{demo}/{apex}.zone");
        // -i full: addresses of name servers too; a warning counts as well, with fatal checks of names.
        accepts(tool("named-checkzone").args(["-i", "full", "-k", "fail", "-n", "fail", "-r", "fail", apex, &file]));
        accepts(tool("kzonecheck").args(["--origin", apex, &file]));
        accepts(tool("nsd-checkzone").args([apex, &file]));
    }
}

#[test]
fn a_checker_refuses_a_zone_that_is_wrong() {
    // Without this the test above could pass with arguments that check nothing.
    let file = "zones/broken/zone-cname.zone";
    for command in [
        tool("named-checkzone").args(["example.com", file]),
        tool("kzonecheck").args(["--origin", "example.com", file]),
        tool("nsd-checkzone").args(["example.com", file]),
    ] {
        let finished = finish(command);
        assert_ne!(finished.code, Some(0), "{command:?}\n{}", finished.summary());
    }
}

#[test]
fn completions_come_out_for_the_common_shells_and_bash_accepts_them() {
    let scratch = Scratch::new();
    for (shell, mark) in [("bash", "complete -F"), ("zsh", "#compdef mcdns"), ("fish", "complete -c mcdns")] {
        let script = run(&["completions", shell]).expect_code(0).stdout;
        assert!(script.contains(mark), "{shell}: {script}");
        for command in ["run", "serve", "records", "check", "lookup", "explain"] {
            assert!(script.contains(command), "{shell} does not know {command}");
        }
        if shell == "bash" {
            let file = scratch.path("completions");
            fs::write(&file, script).expect("a file");
            finish(tool("bash").args(["-n", text(&file)])).expect_code(0);
        }
    }
}

fn accepts(command: &mut std::process::Command) {
    let finished = finish(command);
    assert_eq!(finished.code, Some(0), "{command:?}\n{}", finished.summary());
    let warned = finished.summary().to_lowercase().contains("warning");
    assert!(!warned, "{command:?}\n{}", finished.summary());
}
