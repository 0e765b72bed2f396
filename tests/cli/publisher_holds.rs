//! What a restart does to the deletions that a publisher holds.

use std::{collections::BTreeSet, fs};

use serde_json::json;

use crate::{
    estimates::{Fixture, Targets},
    program::{Program, Scratch, endpoints, eventually, replace, run, text, until_equal},
};

/// Twenty names in Route 53, and a state directory.
struct Installation {
    fixture: Fixture,
    scratch: Scratch,
}

impl Installation {
    fn new() -> Self {
        let fixture = Fixture::new(0, Targets::Ipv4, None);
        fixture.publish(&[fixture.route53("aws", json!({"requestsPerSecond": 1000}))]);
        let installation = Self { fixture, scratch: Scratch::new() };
        installation.set_names(20);
        installation
    }

    fn start(&self) -> Program {
        let state = self.scratch.path("state");
        let arguments = ["run", "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--state-dir", text(&state)];
        Program::spawn(&mut self.fixture.command(&arguments))
    }

    /// Starts, and waits for a hold with this text.
    fn start_and_hold(&self, part: &str) -> Program {
        let program = self.start();
        until_held(&program, part);
        program
    }

    fn set_names(&self, count: usize) {
        replace(&self.fixture.federation.join("host/endpoints.yaml"), &endpoints(count));
    }

    fn published(&self) -> usize {
        let sets = self.fixture.service.records(&self.fixture.zone);
        let names: BTreeSet<_> = sets.iter().map(|set| &set.name).collect();
        (0..20).filter(|index| names.contains(&format!("n{index}.example.com."))).count()
    }

    fn until_published(&self, count: usize) {
        until_equal("the names in Route 53", &count, || self.published());
    }

    /// Waits until the last note about the holds of publishers has the zone, or lacks it.
    fn until_stored(&self, is_held: bool) {
        until_equal("the hold in the state directory", &Some(is_held), || {
            let files = fs::read_dir(self.scratch.path("state")).ok()?.flatten().map(|entry| entry.path());
            let files: BTreeSet<_> = files.collect();
            let content: String = files.iter().filter_map(|file| fs::read_to_string(file).ok()).collect();
            content.lines().rfind(|line| line.contains("publisherHolds")).map(|line| line.contains("example.com"))
        });
    }
}

/// Waits for a hold with this text, and returns its checksum.
fn until_held(program: &Program, part: &str) -> String {
    eventually("the hold is listed", || {
        let listed = run(&["release", "--admin", &program.admin.to_string()]).stdout;
        let checksum = listed.split_once("  publisher: ").filter(|_| listed.contains(part));
        checksum.map(|(checksum, _)| checksum.to_owned()).ok_or(listed.clone())
    })
}

#[test]
fn a_restart_holds_pending_deletions_only_during_a_hold() {
    let installation = Installation::new();
    let program = installation.start();
    installation.until_published(20);
    installation.set_names(15);
    installation.until_published(15);
    installation.set_names(12);
    until_held(&program, "n12.example.com");
    installation.until_stored(true);
    program.stop();

    // The three names alone are below the limit.
    installation.start_and_hold("3 of 15 names").stop();
    let program = installation.start_and_hold("3 of 15 names");
    installation.set_names(11);
    installation.until_published(14);
    let checksum = until_held(&program, "n12.example.com");
    run(&["release", &checksum, "--admin", &program.admin.to_string()]).expect_code(0);
    installation.until_published(11);
    installation.until_stored(false);
    program.stop();

    installation.set_names(10);
    let _program = installation.start();
    installation.until_published(10);
}
