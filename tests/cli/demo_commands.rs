//! The commands that the demo prints, pasted into a shell.

use std::{env, fs};

use crate::program::{Program, Scratch, eventually, finish, mcdns, repository, run, tool, until_equal};

const DEMO: [&str; 5] = ["demo", "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"];

/// Runs the printed command that contains `part`, and returns its output.
fn paste(demo: &Program, part: &str) -> String {
    let printed = demo.stdout();
    let line = printed.lines().find(|line| line.starts_with("  ") && line.contains(part)).expect(&printed);
    finish(tool("sh").args(["-c", line]).current_dir("/")).expect_code(0).stdout
}

#[test]
fn the_printed_commands_show_the_failover() {
    let demo = Program::start(&DEMO);
    let until_answer = |address: &str| {
        let expected = format!("hello.shop.galactic.svc.example.com.\n{address}\n");
        until_equal("the answer", &expected, || paste(&demo, "+short"));
    };
    until_answer("127.0.0.11");
    assert!(paste(&demo, "+subnet").ends_with("\n127.0.0.31\n"));
    paste(&demo, "  rm ");
    until_answer("127.0.0.31");
    paste(&demo, "  touch ");
    until_answer("127.0.0.11");
    demo.stop().expect_code(0);
}

#[test]
#[cfg(target_os = "linux")]
fn the_failover_is_the_same_with_the_loopback_addresses_of_macos() {
    let script = r#"ip link set lo up && ip address del 127.0.0.1/8 dev lo && ip address add 127.0.0.1/32 dev lo &&
        exec "$0" the_printed_commands_show_the_failover"#;
    let arguments = ["--map-root-user", "--net", "sh", "-c", script];
    let finished = finish(tool("unshare").args(arguments).arg(env::current_exe().unwrap())).expect_code(0);
    assert!(finished.stdout.contains(" 1 passed"), "{}", finished.stdout);
}

#[test]
fn the_printed_commands_work_and_nothing_is_left_behind() {
    let scratch = Scratch::new();
    let temporary = scratch.path("it's $temporary");
    fs::create_dir(&temporary).unwrap();
    let demo = Program::spawn(mcdns(&DEMO).current_dir("/").env("TMPDIR", &temporary));
    let directory = fs::read_dir(&temporary).unwrap().next().unwrap().unwrap().path();
    finish(
        tool("diff")
            .args(["-r", "-x", "hello.yaml", "-x", "api.yaml", "-x", "backends", "deploy/demo/two-regions"])
            .arg(&directory),
    )
    .expect_code(0);

    let paste = |part| paste(&demo, part);
    assert!(paste("# region").contains("198.51.100.31"));
    paste("ready: false");
    demo.until_data("web.shop.galactic.svc.example.com", &["192.0.2.11", "192.0.2.12", "192.0.2.21"]);
    assert!(paste(" explain service/").contains("api.shop.galactic.svc.example.com: addresses of 2"));
    assert!(paste(" explain web").contains("CNAME web.shop.galactic.svc.example.com."));

    demo.stop().expect_code(0);
    assert!(!directory.exists());
}

#[test]
fn the_tutorial_ends_with_the_verdict_ok() {
    let scratch = Scratch::new();
    let demo = Program::spawn(mcdns(&DEMO).env("TMPDIR", scratch.path("")));
    let directory = fs::read_dir(scratch.path("")).unwrap().next().unwrap().unwrap().path();
    let page = fs::read_to_string(repository().join("docs/tutorials/demo.md")).unwrap();
    let command = |start: &str| {
        page.lines().map(|line| line.trim_start_matches("$ ")).find(|line| line.starts_with(start)).expect(start)
    };
    let status = command("mcdns status").replace("127.0.0.1:8080", &demo.admin.to_string());
    for (edit, verdict) in [("sed ", "Verdict: warning"), ("mv ", "Verdict: ok")] {
        finish(tool("sh").args(["-ec", command(edit)]).env("DEMO", &directory)).expect_code(0);
        eventually(verdict, || {
            let shown = run(&status.split(' ').skip(1).collect::<Vec<_>>()).stdout;
            shown.contains(verdict).then_some(()).ok_or(shown)
        });
    }
    demo.stop().expect_code(0);
}
