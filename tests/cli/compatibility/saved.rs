//! What a release wrote, with the responses that it gave.

use std::{collections::BTreeSet, fs, path::PathBuf};

use data_encoding::BASE64;
use mcdns_model::{ObjectKey, ResourceKind, stored::StoredObject};
use mcdns_sites::report::gzip;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;

use super::assert_answers;
use crate::program::{Program, Scratch, mcdns};

/// The default of `sources.discovery.ttl` with which the answers and serials were recorded.
const RELEASED_DISCOVERY_TTL: &str = "180";

/// A temporary copy of a release's directory in `tests/compatibility`.
pub(super) struct SavedRelease {
    pub(super) directory: PathBuf,
    _scratch: Scratch,
}

impl SavedRelease {
    pub(super) fn new(release: &str) -> Self {
        let scratch = Scratch::new();
        Self { directory: scratch.copy_of(&format!("tests/compatibility/{release}")), _scratch: scratch }
    }

    pub(super) fn start(&self) -> Program {
        let mut command = mcdns(&["run", "--settings", "settings.yaml"]);
        if !self.read("settings.yaml").contains(" ttl: ") {
            command.env("MCDNS_SOURCES_DISCOVERY_TTL", RELEASED_DISCOVERY_TTL);
        }
        Program::spawn(command.current_dir(&self.directory))
    }

    pub(super) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.directory.join(name)).expect(name)
    }

    /// The responses of the released binary, by route.
    pub(super) fn api(&self) -> Value {
        serde_json::from_str(&self.read("api.json")).expect("JSON")
    }

    /// The latest note with this key in the state directory.
    pub(super) fn last_note(&self, key: &str) -> Value {
        let lines = self.read("state/observations.checkpoint") + &self.read("state/observations.journal");
        let start = format!(r#" {{"note":["{key}","#);
        let text = lines.lines().rev().find_map(|line| line.split_once(start.as_str())?.1.strip_suffix("]}"));
        serde_json::from_str(text.expect(key)).expect("JSON")
    }

    /// The compressed JSON in a field of the host's object with this name.
    pub(super) fn unpack(&self, name: &str, pointer: &str) -> Value {
        let objects: Vec<Value> = serde_json::from_str(&self.read("host.json")).expect("a JSON array");
        let object = objects.iter().find(|object| object["metadata"]["name"] == name).expect(name);
        let data = object.pointer(pointer).and_then(Value::as_str).expect(pointer);
        gzip::decode(&BASE64.decode(data.as_bytes()).expect("Base64"), 1 << 20).expect("compressed JSON")
    }

    /// Checks that the timeline has all recorded entries.
    pub(super) fn assert_timeline(&self, program: &Program, complete_since: u64) {
        let timeline = program.api("GET timeline");
        assert_eq!(timeline["completeSince"], complete_since);
        let entries = timeline["items"].as_array().expect("entries");
        let saved_entries: Vec<Value> = serde_json::from_str(&self.read("timeline.json")).expect("a JSON array");
        for saved in &saved_entries {
            let restored = entries.iter().find(|entry| entry["id"] == saved["id"]).unwrap_or(&Value::Null);
            assert_contains(restored, saved, "timeline");
        }
    }

    /// Checks the recorded DNS answers, and that the saved key signs.
    pub(super) fn assert_answers(&self, program: &Program) {
        assert_answers(program, &self.read("answers.txt"));
        let dnssec = &self.api()["dnssec"][0];
        let zone = dnssec["zone"].as_str().expect("a zone");
        let signed = program.dig(&format!("dynamic.{zone} A +dnssec")).answer;
        let tag = format!(" {} {zone}. ", dnssec["keys"][0]["tag"]);
        assert!(signed.iter().any(|record| record.contains(" RRSIG ") && record.contains(&tag)), "{signed:?}");
    }

    /// Checks that the state directory is readable and gives all recorded responses.
    pub(super) fn assert_opens_whole(&self) {
        // The second start reads what the current binary has written.
        for _ in 0..2 {
            let program = self.start();
            self.assert_answers(&program);
            for (route, expected) in self.api().as_object().expect("an object") {
                assert_contains(&program.api(&format!("GET {route}")), expected, route);
            }
            let findings = program.api("GET findings").to_string();
            assert!(!findings.contains("stored state"), "{findings}");
            program.stop().expect_code(0);
        }
    }

    /// The stamp of a policy has a hash of its stored form, which linked sites of different releases compare.
    pub(super) fn assert_policies_keep_their_stored_form(&self, count: usize) {
        let checkpoint = self.read("state/observations.checkpoint");
        let saved_objects =
            checkpoint.lines().filter_map(|line| line.split_once(r#" {"object":"#)?.1.strip_suffix('}'));
        let mut policies = BTreeSet::new();
        for saved in saved_objects {
            let (key, stored): (ObjectKey, StoredObject) = serde_json::from_str(saved).expect("a stored object");
            if key.kind == ResourceKind::TrafficPolicy {
                let stored_again = StoredObject::from(&*stored.open(&key));
                assert_eq!(serde_json::to_string(&(&key, stored_again)).expect("JSON"), saved);
                policies.insert(key);
            }
        }
        assert_eq!(policies.len(), count);
    }
}

/// Compares JSON values, but lets later releases add fields.
#[track_caller]
pub(super) fn assert_contains(actual: &Value, expected: &Value, path: &str) {
    match (actual, expected) {
        (Value::Object(_), Value::Object(fields)) => {
            for (name, value) in fields {
                let path = format!("{path}.{name}");
                match (name.as_str(), actual[name].as_f64(), actual["ipv6Share"].as_f64()) {
                    // Releases up to 0.1.6 gave the mean of both address families.
                    ("share", Some(ipv4), Some(ipv6)) => assert_eq!(value, f64::midpoint(ipv4, ipv6), "{path}"),
                    _ => assert_contains(&actual[name], value, &path),
                }
            }
        }
        (Value::Array(items), Value::Array(wanted)) if items.len() == wanted.len() => {
            for (index, (item, value)) in items.iter().zip(wanted).enumerate() {
                assert_contains(item, value, &format!("{path}[{index}]"));
            }
        }
        _ => assert_eq!(actual, expected, "{path}"),
    }
}

/// Checks that these fields lose nothing when `saved` is decoded as a `T` and encoded again.
#[track_caller]
pub(super) fn assert_reads_fields<T: DeserializeOwned + Serialize>(saved: &Value, fields: &[&str]) {
    let decoded: T = serde_json::from_value(saved.clone()).expect("a readable value");
    let encoded = serde_json::to_value(decoded).expect("JSON");
    for &field in fields {
        assert_contains(&encoded[field], saved.get(field).expect(field), field);
    }
}
