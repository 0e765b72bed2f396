//! The first run: the binary needs nothing from the checkout.

use std::{
    fs,
    io::{self, Write as _},
    net::{SocketAddr, TcpStream},
};

use crate::program::{Program, Scratch, eventually, finish, mcdns, run};

const DEMO: [&str; 5] = ["demo", "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"];
const TOKYO: &str = "web.shop.galactic.svc.ap-northeast-1.example.com";

#[test]
fn stopping_a_backend_moves_the_answer_and_starting_it_moves_it_back() {
    let demo = Program::start(&DEMO);
    let printed = demo.stdout();
    let backends = printed.split("(http://").skip(1).map(|rest| rest.split(')').next().unwrap().parse().unwrap());
    let [ohio, tokyo]: [SocketAddr; 2] = backends.collect::<Vec<_>>().try_into().expect(&printed);
    let marker = printed.lines().find_map(|line| line.strip_prefix("  rm ")).expect(&printed).trim_matches('\'');
    let until_answer = |address: &str, backend: SocketAddr, greeting: &str| {
        demo.until_data("hello.example.com", &[address]);
        let mut stream = TcpStream::connect(backend).unwrap();
        stream.write_all(b"GET / HTTP/1.1\r\nHost: hello.example.com\r\n\r\n").unwrap();
        assert!(io::read_to_string(stream).unwrap().ends_with(greeting));
    };
    let until_page = |path: &str, part: &str| {
        eventually(part, || Some(demo.page(path).1).filter(|page| page.contains(part)).ok_or(demo.page(path).1))
    };
    until_answer("127.0.0.11", ohio, "hello from ohio-1\n");
    until_page("/metrics", "mcdns_probe_targets{verdict=\"passing\"} 2\n");

    fs::remove_file(marker).unwrap();
    until_answer("127.0.0.31", tokyo, "hello from tokyo-1\n");
    let explained = run(&["explain", "hello.example.com", "--admin", &demo.admin.to_string()]).expect_code(0).stdout;
    for part in ["removed ohio-1: the health check fails", "failing: connection refused", "tier 2 is active"] {
        assert!(explained.contains(part), "{part}\n{explained}");
    }
    until_page("/metrics", "mcdns_traffic_records{state=\"failed_over\"} 1\n");
    until_page("/metrics", "mcdns_traffic_transitions_total{kind=\"failover\"} 1\n");

    let ask = |arguments: &[&str]| run(&[arguments, &["--admin", &demo.admin.to_string()]].concat());
    assert!(ask(&["explain", "hello.example.com", "--history"]).stdout.contains("127.0.0.31"));
    assert!(
        ask(&["simulate", "--fail-cluster", "tokyo-1"]).expect_code(1).stdout.contains("hello.example.com\ttokyo-1")
    );

    fs::write(marker, "").unwrap();
    until_answer("127.0.0.11", ohio, "hello from ohio-1\n");
    demo.stop().expect_code(0);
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
fn the_version_flag_and_the_build_metric_name_the_version_and_the_commit() {
    let (version, commit) = (env!("CARGO_PKG_VERSION"), env!("SOURCE_COMMIT"));
    assert_eq!(run(&["--version"]).expect_code(0).stdout, format!("mcdns {version} ({commit})\n"));
    let demo = Program::start(&DEMO);
    let (_, page) = demo.page("/metrics");
    assert!(page.contains(&format!("\nmcdns_build_info{{version=\"{version}\",commit=\"{commit}\"}} 1\n")), "{page}");
    demo.stop().expect_code(0);
}

#[test]
#[cfg(target_os = "linux")]
fn the_allocator_options_are_linked_into_the_binary() {
    let finished = finish(mcdns(&["--version"]).env("_RJEM_MALLOC_CONF", "confirm_conf:true")).expect_code(0);
    assert!(finished.stderr.contains("Set conf value: dirty_decay_ms:0"), "{}", finished.stderr);
}
