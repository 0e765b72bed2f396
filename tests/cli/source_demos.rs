//! The demo directories of the sources are valid, and give the answers that they list.

use std::{fs, path::PathBuf};

use crate::program::{Program, Scratch, finish, mcdns, repository, until_equal};

/// Needs a server, so it lists no answers.
const NOT_SERVED: &str = "nacos";

fn demos() -> Vec<PathBuf> {
    let entries = fs::read_dir(repository().join("deploy/demo/sources")).expect("a directory");
    let demos: Vec<PathBuf> =
        entries.map(|entry| entry.expect("a directory").path()).filter(|path| path.is_dir()).collect();
    assert!(demos.len() >= 9, "{demos:?}");
    demos
}

#[test]
fn every_demo_passes_the_check() {
    for demo in demos() {
        let checked = finish(mcdns(&["check", "settings.yaml"]).current_dir(&demo));
        assert_eq!(checked.code, Some(0), "{}: {}", demo.display(), checked.summary());
    }
}

#[test]
fn every_demo_gives_its_answers() {
    for demo in demos().into_iter().filter(|demo| !demo.ends_with(NOT_SERVED)) {
        let arguments = ["run", "--settings", "settings.yaml", "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"];
        let program = Program::spawn(mcdns(&arguments).current_dir(&demo));
        let answers = fs::read_to_string(demo.join("answers.txt")).unwrap();
        let lines: Vec<&str> = answers.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).collect();
        assert!(!lines.is_empty(), "{}", demo.display());
        for line in lines {
            let words: Vec<&str> = line.split_whitespace().collect();
            let (question, expected) = words.split_at(2);
            until_equal(&format!("{}: {line}", demo.display()), &expected.join(" "), || {
                let reply = program.dig(&question.join(" "));
                assert_ne!(reply.status, "REFUSED", "{}: {line}", demo.display());
                let records = reply.answer.iter().map(|record| record.splitn(5, ' ').collect::<Vec<_>>());
                let mut data: Vec<&str> =
                    records.filter(|fields| fields[3] == question[1]).map(|fields| fields[4]).collect();
                data.sort_unstable();
                data.join(" ")
            });
        }
        program.stop().expect_code(0);
    }
}

#[test]
fn findings_use_the_terms_of_the_sources_in_use() {
    let scratch = Scratch::new();
    let demo = scratch.copy_of("deploy/demo/sources/argo-cd");
    fs::rename(demo.join("members/ohio"), demo.join("members/Ohio")).unwrap();
    let policy = "apiVersion: mcdns.io/v1alpha1\nkind: TrafficPolicy\nmetadata: {name: web, namespace: shop}\n\
                  spec: {targetRefs: [{kind: ServiceDNSRecord, name: web}]}\n";
    fs::write(demo.join("host/policy.yaml"), policy).unwrap();

    let findings = finish(mcdns(&["check", "settings.yaml"]).current_dir(&demo)).expect_code(1).stdout;
    assert!(findings.contains("if this is the cluster `ohio`, rename its folder"), "{findings}");
    assert!(findings.contains("to cover the discovered Service shop/web, write `kind: Service`"), "{findings}");
    assert!(!findings.contains("KubeFed"), "{findings}");
}
