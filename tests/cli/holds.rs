//! The deletion guard, `mcdns release` and cordons, as an operator meets them.

use std::{fs, path::Path};

use crate::program::{Program, Scratch, eventually, replace, run, text, until_equal};

const DEMO: &str = "deploy/demo/two-regions";

fn write_endpoints(federation: &Path, count: usize) {
    let endpoint = |index: usize| {
        format!(
            "apiVersion: multiclusterdns.kubefed.io/v1alpha1\nkind: DNSEndpoint\nmetadata: {{name: n{index}, namespace: \
             shop}}\nspec: {{endpoints: [{{dnsName: n{index}.example.com, recordType: A, targets: [192.0.2.1]}}]}}\n"
        )
    };
    replace(&federation.join("host/endpoints.yaml"), &(0..count).map(endpoint).collect::<Vec<_>>().join("---\n"));
}

fn release(program: &Program, more: &[&str]) -> crate::program::Finished {
    run(&[&["release", "--admin", &program.admin.to_string()], more].concat())
}

/// Waits for a hold of this kind, and returns its checksum and the whole list.
fn until_listed(program: &Program, kind: &str) -> (String, String) {
    eventually("a hold is listed", || {
        let listed = release(program, &[]).expect_code(0).stdout;
        let checksum = listed.split_once(&format!("  {kind}: ")).map(|(checksum, _)| checksum.to_owned());
        checksum.map(|checksum| (checksum, listed.clone())).ok_or(listed)
    })
}

fn with_settings(scratch: &Scratch, settings: &str, more: &[&str]) -> Program {
    let file = scratch.path("settings.yaml");
    fs::write(&file, format!("version: 1\n{settings}\n")).expect("written");
    Program::run_with(&[&["--settings", text(&file)], more].concat())
}

#[test]
fn held_objects_are_shown_survive_a_restart_and_are_released_for_good() {
    let scratch = Scratch::new();
    let (federation, state) = (scratch.copy_of(DEMO), scratch.path("state"));
    write_endpoints(&federation, 13);
    let program = Program::run_with_state(&federation, &state);
    assert!(release(&program, &[]).expect_code(0).stderr.contains("nothing is held"));
    write_endpoints(&federation, 1);
    let (checksum, listed) = until_listed(&program, "objects");
    assert!(listed.contains("12 DNSEndpoint objects") && listed.contains("  DNSEndpoint shop/n12\n"), "{listed}");
    program.stop();

    let program = Program::run_with_state(&federation, &state);
    assert_eq!(program.data("n12.example.com A"), ["192.0.2.1"]);
    let (code, ready) = program.page("/readyz");
    assert!(code == 200 && ready.contains("\nheld: 12 ") && ready.contains(&checksum), "{ready}");
    let explained = run(&["explain", "n12.example.com", "--admin", &program.admin.to_string()]).expect_code(0);
    let command = format!("`mcdns release {checksum} --admin {}`", program.admin);
    assert!(explained.stdout.contains(&command), "{}", explained.summary());
    assert!(release(&program, &["0123"]).expect_code(2).stderr.contains("`mcdns release` lists"));
    assert!(release(&program, &[&checksum]).expect_code(0).summary().contains("released 12 objects"));
    assert_eq!(program.dig("n12.example.com A").status, "NXDOMAIN");
    program.kill();

    let program = Program::run_with_state(&federation, &state);
    assert_eq!(program.dig("n12.example.com A").status, "NXDOMAIN");
    release(&program, &[&checksum]).expect_code(2);
}

#[test]
fn the_thresholds_are_settings() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    write_endpoints(&federation, 4);
    let program = with_settings(&scratch, "deletionGuard: {minObjects: 2, percent: 50}", &[text(&federation)]);
    write_endpoints(&federation, 2);
    until_listed(&program, "objects");
}

#[test]
fn changes_that_a_publisher_holds_are_listed_and_released() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    let settings = "publish: {manager: prod, to: [{name: tries, zones: [example.com], memory: {}}]}";
    let program = with_settings(&scratch, settings, &[text(&federation)]);
    let in_sync = "mcdns_publish_in_sync{publisher=\"tries\",zone=\"example.com\"} 1";
    until_equal("all is published", &true, || program.page("/metrics").1.contains(in_sync));
    replace(&federation.join("host/shop.yaml"), "apiVersion: v1\nkind: List\nitems: []\n");
    let (checksum, listed) = until_listed(&program, "publisher");
    assert!(listed.contains("example.com at tries"), "{listed}");
    assert!(program.page("/readyz").1.contains(&checksum));
    assert!(release(&program, &[&checksum]).expect_code(0).summary().contains("changes applied"));
    until_equal("nothing is held", &String::new(), || release(&program, &[]).stdout);
}

#[test]
fn a_publisher_holds_above_the_configured_share_and_accepts_an_earlier_checksum() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    write_endpoints(&federation, 100);
    let settings = "deletionGuard: {publishedPercent: 2}\n\
                    publish: {manager: prod, to: [{name: tries, zones: [example.com], memory: {}}]}";
    let program = with_settings(&scratch, settings, &[text(&federation)]);
    let in_sync = "mcdns_publish_in_sync{publisher=\"tries\",zone=\"example.com\"} 1";
    until_equal("all is published", &true, || program.page("/metrics").1.contains(in_sync));
    let is_held = |label: &str| release(&program, &[]).stdout.contains(&format!("  {label}.example.com"));
    write_endpoints(&federation, 91);
    until_equal("nine are held", &true, || (91..100).all(|index| is_held(&format!("n{index}"))));
    let (checksum, _) = until_listed(&program, "publisher");
    until_equal("the help names the setting", &true, || {
        program.page("/api/v1/findings").1.contains("deletionGuard.publishedPercent")
    });
    write_endpoints(&federation, 90);
    until_equal("one more is held", &true, || is_held("n90"));
    assert_eq!(program.page(&format!("/ui/hold?checksum={checksum}")).0, 200);
    let released = release(&program, &[&checksum]).expect_code(0).summary();
    assert!(released.contains("9 changes applied; other changes are still held"), "{released}");
    until_equal("only the later deletion is held", &true, || is_held("n90") && !is_held("n91"));
}

#[test]
fn a_cordon_lists_the_names_that_lose_their_last_cluster() {
    let scratch = Scratch::new();
    let program = Program::run(&scratch.copy_of(DEMO));
    let cordon = |cluster| run(&["cordon", cluster, "--admin", &program.admin.to_string()]).expect_code(0).stderr;
    assert!(!cordon("tokyo-1").contains("warning"));
    let warning = cordon("ohio-1");
    let names: Vec<&str> = warning.lines().filter_map(|line| line.strip_prefix("  ")).collect();
    assert!(warning.contains("ohio-1 was the last cluster of") && !names.is_empty(), "{warning}");
    for name in names {
        assert!(program.data(&format!("{name} A")).is_empty(), "{name}");
    }
}

#[test]
fn the_webhook_alone_needs_no_kubeconfig() {
    let settings = "serve: {advertise: [192.0.2.53]}\nwebhook: {listen: '127.0.0.1:0', zones: [example.net]}";
    let program = with_settings(&Scratch::new(), settings, &[]);
    assert_eq!(program.dig("example.net SOA").status, "NOERROR");
}
