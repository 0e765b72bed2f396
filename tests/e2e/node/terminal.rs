//! An administrator's shell, with Helm, kubectl and mcdns.

use std::{env, fs, os::unix::fs::symlink, path::PathBuf};

use serde_json::Value;
use support::watchdog::Scratch;
use tools::process::command;

use super::{Cluster, poll};
use crate::programs;

/// Runs scripts in a temporary directory that has `deploy`. Variables carry over from one script to the next.
#[derive(Debug)]
pub struct Terminal {
    home: Scratch,
    kubeconfigs: Vec<PathBuf>,
}

impl Terminal {
    /// Takes the name and the cluster of each context. The first is the current context.
    pub fn new(contexts: &[(&str, &Cluster)]) -> Self {
        Self::with_kubeconfigs(contexts.iter().map(|(name, cluster)| cluster.kubeconfig(name)))
    }

    pub(super) fn with_kubeconfigs(texts: impl IntoIterator<Item = String>) -> Self {
        let mut terminal = Self { home: Scratch::new("terminal"), kubeconfigs: Vec::new() };
        for (name, target) in [
            ("helm", programs::helm()),
            ("kubectl", programs::kubectl()),
            ("mcdns", programs::mcdns()),
            ("deploy", programs::repository().join("deploy")),
        ] {
            symlink(target.canonicalize().expect("a file"), terminal.home.file(name)).expect("a symbolic link");
        }
        for (index, text) in texts.into_iter().enumerate() {
            let name = format!("kubeconfig-{index}");
            terminal.save(&name, &text);
            terminal.kubeconfigs.push(terminal.home.file(&name));
        }
        terminal.save("variables", "");
        terminal
    }

    /// Writes a file in the working directory.
    pub fn save(&self, name: &str, text: &str) {
        fs::write(self.home.file(name), text).expect("a file");
    }

    /// Returns the standard output of a script, or all output if one of its commands fails.
    pub fn try_run(&self, script: &str) -> Result<String, String> {
        let home = self.home.path();
        let mut shell = command(home, "sh", &["-euac", &format!(". ~/variables\n{script}\nexport -p > ~/variables")]);
        shell.env_clear().env("HOME", home).env("PATH", format!("{}:/usr/bin:/bin", home.display()));
        programs::try_output(shell.env("KUBECONFIG", env::join_paths(&self.kubeconfigs).expect("plain paths")))
    }

    /// Returns the standard output of a script that must succeed.
    #[track_caller]
    pub fn run(&self, script: &str) -> String {
        self.try_run(script).unwrap_or_else(|error| panic!("{script}: {error}"))
    }

    /// Repeats a script until it succeeds.
    #[track_caller]
    pub fn until_success(&self, script: &str) -> String {
        poll(script, || self.try_run(script))
    }

    /// Repeats a script until it prints the words of `expected`, in any order.
    #[track_caller]
    pub fn until_output(&self, script: &str, expected: &str) {
        poll(&format!("`{script}` prints {expected:?}"), || {
            let output = self.try_run(script)?;
            (sorted_words(&output) == sorted_words(expected)).then_some(()).ok_or(output)
        });
    }

    /// Returns the objects that `kubectl get` lists with these arguments.
    #[track_caller]
    pub fn list(&self, arguments: &str) -> Vec<Value> {
        let list: Value = serde_json::from_str(&self.run(&format!("kubectl get {arguments} -o json"))).expect("JSON");
        list["items"].as_array().expect("a list").clone()
    }

    /// Applies a manifest in the current context.
    #[track_caller]
    pub fn apply(&self, manifest: &str) {
        self.save("manifest.yaml", manifest);
        self.run("kubectl apply -f manifest.yaml");
    }
}

fn sorted_words(text: &str) -> Vec<&str> {
    let mut words: Vec<&str> = text.split_whitespace().collect();
    words.sort_unstable();
    words
}
