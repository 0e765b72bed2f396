//! What whole-program tests share: the program started as a user starts it, copies of the demos, and `dig`.
//!
//! No test has a fixed port (the program says which ones it took), none sleeps to be in time (each polls until a
//! deadline), and nothing that is started here outlives the test.

#![allow(dead_code, unused_imports, reason = "each test program uses a part of it")]
#![allow(clippy::panic, reason = "a test fails by a panic")]

pub(crate) mod abused;
pub(crate) mod backend;
pub(crate) mod certificate;
pub(crate) mod dig;
pub(crate) mod dnssec;
pub(crate) mod golden;
pub(crate) mod load;
mod running;
pub(crate) mod signed_file;
pub(crate) mod signed_online;
pub(crate) mod site;
pub(crate) mod tls_front;
mod vitals;

use std::{
    fs,
    io::{Read as _, Write as _},
    net::{SocketAddr, TcpStream},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::Duration,
};

pub(crate) use running::Program;
pub(crate) use support::process::{Finished, Process};

/// How long anything may take before a test gives up; far longer than it takes.
pub(crate) const PATIENCE: Duration = Duration::from_mins(1);
/// The route that lists the findings without delay.
pub(crate) const FINDINGS: &str = "/api/v1/findings?exact=true&limit=1000";

/// The top of the repository; commands run there, so that paths in messages are those of the documentation.
pub(crate) fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The program with these arguments, run at the top of the repository, without the environment of whoever runs
/// the tests: no `MCDNS_` variables, no colours, no terminal, no kubeconfig.
pub(crate) fn mcdns<S: AsRef<std::ffi::OsStr>>(arguments: &[S]) -> Command {
    // The step `arm64` of `cargo xtask test` substitutes another build.
    let program = std::env::var_os("TESTED_PROGRAM").unwrap_or_else(|| env!("CARGO_BIN_EXE_mcdns").into());
    let mut command = Command::new(program);
    command.args(arguments).current_dir(repository()).env_clear().env("HOME", "/nonexistent").stdin(Stdio::null());
    command.env("AWS_EC2_METADATA_DISABLED", "true").envs(support::NO_OUTSIDE_TRAFFIC);
    command
}

/// Runs the program to its end.
#[track_caller]
pub(crate) fn run<S: AsRef<std::ffi::OsStr>>(arguments: &[S]) -> Finished {
    finish(&mut mcdns(arguments))
}

/// Runs a command that must end within [`PATIENCE`].
#[track_caller]
pub(crate) fn finish(command: &mut Command) -> Finished {
    let mut process = Process::start(command);
    process.wait_within(PATIENCE);
    process.finish()
}

/// Polls until `probe` succeeds. Panics with its last error after [`PATIENCE`].
#[track_caller]
pub(crate) fn eventually<T, E: std::fmt::Display>(what: &str, probe: impl FnMut() -> Result<T, E>) -> T {
    support::process::wait_within(PATIENCE, what, probe)
}

/// Looks at something again and again until it is as expected.
#[track_caller]
pub(crate) fn until_equal<T: PartialEq + std::fmt::Debug>(what: &str, expected: &T, mut probe: impl FnMut() -> T) {
    eventually(what, || {
        let found = probe();
        if found == *expected { Ok(()) } else { Err(format!("expected {expected:#?}\nfound    {found:#?}")) }
    });
}

/// A folder that goes when the test ends.
#[derive(Debug)]
pub(crate) struct Scratch(tempfile::TempDir);

impl Scratch {
    pub(crate) fn new() -> Self {
        Self(tempfile::tempdir().expect("a temporary folder"))
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// A copy of a folder of the repository, so that a test may change it.
    pub(crate) fn copy_of(&self, folder: &str) -> PathBuf {
        let to = self.path("federation");
        copy(&repository().join(folder), &to);
        to
    }
}

/// Replaces a part of a file, as an editor does that writes a new file and renames it.
#[track_caller]
pub(crate) fn edit(file: &Path, before: &str, after: &str) {
    let text = fs::read_to_string(file).expect("a file that can be read");
    assert!(text.contains(before), "{} has no {before:?}:\n{text}", file.display());
    replace(file, &text.replace(before, after));
}

/// Puts a new file in the place of another one at once.
#[track_caller]
pub(crate) fn replace(file: &Path, text: &str) {
    let draft = file.with_file_name(".draft");
    fs::write(&draft, text).expect("a file that can be written");
    fs::rename(&draft, file).expect("a file that can be renamed");
}

/// Requests a page of the admin port until it has `part`.
#[track_caller]
pub(crate) fn until_page_has(program: &Program, path: &str, part: &str) -> String {
    eventually(&format!("{path} has {part:?}"), || {
        let (_, page) = program.page(path);
        if page.contains(part) { Ok(page) } else { Err(page) }
    })
}

/// Path as text, for arguments.
pub(crate) fn text(path: &Path) -> &str {
    path.to_str().expect("a path in UTF-8")
}

/// Whether this test binary may run other programs. The one that `cargo test` runs may not.
fn has_tools() -> bool {
    env!("CARGO_CRATE_NAME") != "integration"
}

/// A program that `cargo xtask test` has installed.
#[track_caller]
pub(crate) fn tool(name: &str) -> Command {
    assert!(has_tools(), "`cargo test` must pass without `{name}`; move this test to tests/cli/peers.rs");
    let mut command = support::process::tool(name);
    command.current_dir(repository());
    command
}

/// Status and body of the response. Each of `headers` ends with CRLF.
pub(crate) fn request(address: SocketAddr, line: &str, headers: &str, body: &str) -> (u16, String) {
    let mut stream = TcpStream::connect(address).expect("a connection");
    stream.set_read_timeout(Some(PATIENCE)).expect("a timeout");
    let length = body.len();
    let request = format!("{line} HTTP/1.1\r\n{headers}Connection: close\r\nContent-Length: {length}\r\n\r\n{body}");
    stream.write_all(request.as_bytes()).expect("sent");
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("a response");
    (response[9..12].parse().expect("a status"), response.split_once("\r\n\r\n").expect("a body").1.to_owned())
}

/// Status code and body of an HTTP request.
#[track_caller]
pub(crate) fn curl(arguments: &[&str]) -> (u16, String) {
    let mut curl = tool("curl");
    curl.args(["--silent", "--show-error", "--globoff", "--noproxy", "*", "--write-out", "%{http_code}"]);
    let mut body = finish(curl.args(arguments)).expect_code(0).stdout;
    let code = body.split_off(body.len() - 3);
    (code.parse().expect("a status code"), body)
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).expect("a folder that can be made");
    for entry in fs::read_dir(from).expect("a folder that can be read") {
        let entry = entry.expect("an entry");
        let target = to.join(entry.file_name());
        if entry.file_type().expect("a file type").is_dir() {
            copy(&entry.path(), &target);
        } else {
            fs::copy(entry.path(), target).expect("a file that can be copied");
        }
    }
}

/// A list of `count` DNSEndpoints, as JSON.
pub(crate) fn endpoints(count: usize) -> String {
    let endpoint = |index| {
        serde_json::json!({"apiVersion": "multiclusterdns.kubefed.io/v1alpha1", "kind": "DNSEndpoint",
            "metadata": {"name": format!("n{index}"), "namespace": "shop"},
            "spec": {"endpoints": [{"dnsName": format!("n{index}.example.com"), "recordType": "TXT", "targets": ["a"]}]}})
    };
    serde_json::json!({"apiVersion": "v1", "kind": "List", "items": (0..count).map(endpoint).collect::<Vec<_>>()})
        .to_string()
}

/// Sets the Ready condition of both clusters in Ohio, in a copy of the demo. Their grace periods are long over.
pub(crate) fn set_ohio_ready(federation: &Path, is_ready: bool) {
    let file = federation.join("host/clusters.yaml");
    let condition = |is_ready| format!("type: Ready\n      status: \"{}\"", if is_ready { "True" } else { "False" });
    let reason = |is_ready| if is_ready { "reason: ClusterReady" } else { "reason: ClusterNotReachable" };
    let [before, after] =
        [!is_ready, is_ready].map(|is_ready| format!("{}\n      {}", condition(is_ready), reason(is_ready)));
    replace(&file, &fs::read_to_string(&file).expect("the clusters").replacen(&before, &after, 2));
}

/// Replaces the time in each `since … UTC` by a fixed one.
pub(crate) fn without_times(text: &str) -> String {
    let mut parts = text.split("since ");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| match part.split_once(" UTC") {
        Some((time, rest)) if time.chars().all(|one| one.is_ascii_digit() || "-: ".contains(one)) => {
            text + "since 10:02:11 UTC" + rest
        }
        _ => text + "since " + part,
    })
}

/// Runs all conformance cases.
#[track_caller]
pub(crate) fn assert_conforms(target: &conformance::Target) {
    let cases = conformance::cases().expect("cases that can be read");
    let report = conformance::run(target, &cases);
    assert!(report.failures.is_empty(), "{}\n{report}", target.who);
}
