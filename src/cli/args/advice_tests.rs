//! Parses every `mcdns` command that the source code recommends.

use std::{fmt::Display, fs, path::Path};

use clap::{CommandFactory as _, error::ErrorKind};
use mcdns_model::check::{Command, CommandFlags};

use super::command_line::CommandLine;

/// Returns the path and the code of each file of the product, without its comments and tests.
fn sources(directory: &Path) -> Vec<(String, String)> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory).expect("a directory") {
        let path = entry.expect("an entry").path();
        let name = path.file_stem().expect("a name").to_string_lossy();
        if name.ends_with("tests") {
            continue;
        }
        if path.is_dir() {
            found.extend(sources(&path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(&path).expect("source code");
            let product = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
            let lines = product.lines().map(str::trim_start).filter(|line| !line.starts_with("//"));
            let code = lines.collect::<Vec<_>>().join("\n").replace("\\\n", "").replace("(\n", "(");
            found.push((path.display().to_string(), code));
        }
    }
    found
}

/// Returns each file's texts that lie between `start` and `end`.
fn commands(start: &str, end: char) -> Vec<(String, String)> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut found = Vec::new();
    for (path, code) in ["src", "providers", "deploy/xtask/grafana"].iter().flat_map(|one| sources(&root.join(one))) {
        for rest in code.split(start).skip(1) {
            let (words, after) = rest.split_once(end).expect("the end of the command");
            // These texts describe a command, and do not suggest it.
            if ![" will ", " answers ", " prints it", " in the system"].iter().any(|text| after.starts_with(text)) {
                found.push((path.clone(), format!("mcdns {words}")));
            }
        }
    }
    found
}

#[track_caller]
fn assert_parses(parser: &mut clap::Command, path: &str, command: &Command) {
    let words = command.words().map(|word| match word {
        "URL" => "https://example.com/healthz",
        "ADDR" | "ADDR:PORT" => "127.0.0.1:8080",
        "SITE" | "NAME" | "NAMESPACE" | "CLUSTER" => "web",
        word => word,
    });
    if let Err(error) = parser.try_get_matches_from_mut(words) {
        assert_eq!(error.kind(), ErrorKind::DisplayHelp, "{path}: {command}: {error}");
    }
}

#[test]
fn every_recommended_command_parses_with_the_flags_that_it_gets() {
    let some = |text: &str| Some(text.to_owned());
    let all_flags = [
        CommandFlags::default(),
        CommandFlags { admin: some("127.0.0.1:8080"), ..CommandFlags::default() },
        CommandFlags { admin: None, kubeconfig: some("file"), context: some("host"), namespace: some("dns") },
    ];
    let mut parser = CommandLine::command();
    let recommended = commands("command!(\"mcdns ", '"');
    assert!(recommended.len() > 100, "only {} commands were found", recommended.len());
    for (path, words) in recommended {
        let values: Vec<&dyn Display> = vec![&"web"; words.matches("{}").count()];
        let command = Command::new(words.leak(), &values);
        let changes_a_server = matches!(command.words().nth(1), Some("cordon" | "uncordon" | "undrain"));
        let is_for_a_context = command.words().any(|word| word == "--context");
        for flags in &all_flags {
            assert_parses(&mut parser, &path, &command.with_flags(flags));
            if changes_a_server && !is_for_a_context {
                assert_parses(&mut parser, &path, &command.clone().at_one_server().with_flags(flags));
            }
        }
    }
}

#[test]
fn every_command_that_a_message_mentions_parses() {
    let mut parser = CommandLine::command();
    for (path, words) in commands("`mcdns ", '`') {
        // The name of the command that is running.
        if matches!(words.as_str(), "mcdns {}" | "mcdns {name}") {
            continue;
        }
        // Prometheus fills in the labels of an alert.
        let words: Vec<_> =
            words.split(' ').map(|word| if word.starts_with("{{$labels.") { "web" } else { word }).collect();
        let words = words.join(" ");
        assert!(!words.contains('{'), "{path}: {words}: use `command!`, which quotes its values");
        assert_parses(&mut parser, &path, &Command::new(words.leak(), &[]));
    }
}
