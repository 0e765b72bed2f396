//! Keys of SkyDNS in a real etcd, as an operator meets them.

use crate::program::{FINDINGS, Program, eventually, run, until_equal};
use support::etcd::Etcd;

/// What the finding tells the operator to do.
fn command(program: &Program) -> String {
    eventually("the loss is a finding", || {
        let (_, findings) = program.page(FINDINGS);
        let (_, behind) = findings.split_once("if that is intended: mcdns ").ok_or_else(|| findings.clone())?;
        behind.split_once(',').map(|(command, _)| command.to_owned()).ok_or(findings)
    })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn explain_shows_the_answer_from_a_key() {
    let etcd = Etcd::start().await;
    etcd.put(&[("/skydns/org/example/www", r#"{"host":"192.0.2.1"}"#)]).await;
    let program = Program::run_with(&["--skydns", &etcd.endpoint(), "--skydns-zone", "example.org"]);
    program.until_data("www.example.org A", &["192.0.2.1"]);
    let explain = |name| run(&["explain", name, "--admin", &program.admin.to_string()]).expect_code(0).stdout;

    let verdict = "www.example.org is answered from the SkyDNS keys of the zone example.org";
    let explained = explain("www.example.org");
    assert!(explained.starts_with(verdict) && explained.contains(" IN A 192.0.2.1"), "{explained}");
    assert!(!explained.contains("REFUSED") && !explained.contains("no zones"), "{explained}");
    assert!(program.page("/ui/name?name=www.example.org").1.contains(verdict));
    assert!(explain("other.example.org").contains("A NXDOMAIN"));
    assert!(explain("www.example.net").contains("A REFUSED"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keys_that_are_meant_to_go_are_released_by_the_command_that_the_finding_names() {
    let etcd = Etcd::start().await;
    for index in 1..=12 {
        let (key, value) = (format!("/skydns/org/example/n{index}"), format!(r#"{{"host":"192.0.2.{index}"}}"#));
        etcd.put(&[(&key, &value)]).await;
    }
    let program = Program::run_with(&["--skydns", &etcd.endpoint(), "--skydns-zone", "example.org"]);
    program.until_data("n1.example.org A", &["192.0.2.1"]);
    etcd.delete_below("/skydns/").await;
    let command = command(&program);
    assert_eq!(program.data("n1.example.org A"), ["192.0.2.1"]);

    let admin = program.admin.to_string();
    let listed = run(&["release", "--admin", &admin]).expect_code(0).stdout;
    assert!(
        listed.starts_with(&format!("{}  skydns: all 12 keys", command.trim_start_matches("release "))),
        "{listed}"
    );
    assert!(program.page("/readyz").1.contains(&format!("; mcdns {command}\n")));
    let wrong = run(&["release", "0123456789abcdef", "--admin", &admin]).expect_code(2);
    assert!(wrong.stderr.contains("409") && wrong.stderr.contains("held"), "{}", wrong.summary());
    assert_eq!(program.data("n1.example.org A"), ["192.0.2.1"]);

    let mut words: Vec<&str> = command.split(' ').collect();
    words.extend(["--admin", &admin]);
    let done = run(&words).expect_code(0);
    assert!(done.summary().contains("12 keys"), "{}", done.summary());
    program.until_data("n1.example.org A", &[]);
    assert_eq!(program.dig("n1.example.org A").status, "NXDOMAIN");
    until_equal("nothing is held any more", &false, || program.page(FINDINGS).1.contains("held"));
    let again = run(&words).expect_code(2);
    assert!(again.stderr.contains("no SkyDNS keys are held"), "{}", again.summary());
}
