//! The program while it serves.

use std::{net::SocketAddr, path::Path, process::Command};

use super::{FINDINGS, Finished, PATIENCE, Process, dig::Dig, eventually, mcdns, request, text, until_equal};

/// A program that serves, on ports that it chose itself.
#[derive(Debug)]
pub(crate) struct Program {
    process: Process,
    /// Where it answers questions, over UDP and TCP.
    pub(crate) server: SocketAddr,
    /// Where health, readiness and metrics are.
    pub(crate) admin: SocketAddr,
}

impl Program {
    /// `mcdns run` over a federation directory.
    #[track_caller]
    pub(crate) fn run(directory: &Path) -> Self {
        Self::run_with(&[text(directory)])
    }

    /// `mcdns run` that keeps its state.
    #[track_caller]
    pub(crate) fn run_with_state(directory: &Path, state: &Path) -> Self {
        Self::run_with(&[text(directory), "--state-dir", text(state)])
    }

    /// `mcdns run` with these arguments.
    #[track_caller]
    pub(crate) fn run_with(arguments: &[&str]) -> Self {
        let mut all = vec!["run", "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"];
        all.extend(arguments);
        Self::start(&all)
    }

    /// `mcdns serve` over master files.
    #[track_caller]
    pub(crate) fn serve(files: &[&Path]) -> Self {
        let mut all = vec!["serve", "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"];
        all.extend(files.iter().map(|file| text(file)));
        Self::start(&all)
    }

    /// The program with these arguments, once it says where it answers.
    #[track_caller]
    pub(crate) fn start(arguments: &[&str]) -> Self {
        Self::spawn(&mut mcdns(arguments))
    }

    /// Starts a prepared command and waits until it prints its addresses.
    #[track_caller]
    pub(crate) fn spawn(command: &mut Command) -> Self {
        let mut process = Process::start(command);
        let (server, admin) = eventually("mcdns prints its addresses", || {
            let has_ended = process.ended().is_some();
            let found = addresses(&process.stdout(), &process.stderr());
            assert!(found.is_some() || !has_ended, "mcdns has ended:\n{}", process.stderr());
            found.ok_or_else(|| process.stderr())
        });
        Self { process, server, admin }
    }

    /// See [`Dig::ask`].
    #[track_caller]
    pub(crate) fn dig(&self, question: &str) -> Dig {
        Dig::ask(self.server, question)
    }

    /// Addresses (or other data) that a question gets, sorted: what most tests want to know.
    #[track_caller]
    pub(crate) fn data(&self, question: &str) -> Vec<String> {
        self.dig(question).data()
    }

    /// Asks until the data is as given.
    #[track_caller]
    pub(crate) fn until_data(&self, question: &str, data: &[&str]) {
        let wanted: Vec<String> = data.iter().map(|one| (*one).to_owned()).collect();
        until_equal(&format!("{question} is answered anew"), &wanted, || self.data(question));
    }

    /// Serial of a zone.
    #[track_caller]
    pub(crate) fn serial(&self, apex: &str) -> u32 {
        let reply = self.dig(&format!("{apex} SOA"));
        let soa = reply.answer.first().unwrap_or_else(|| panic!("no SOA for {apex}: {reply:?}"));
        soa.split(' ').nth(6).and_then(|serial| serial.parse().ok()).unwrap_or_else(|| panic!("no serial in {soa}"))
    }

    /// Status code and body of a page of the admin port.
    #[track_caller]
    pub(crate) fn page(&self, path: &str) -> (u16, String) {
        request(self.admin, &format!("GET {path}"), "Host: mcdns\r\n", "")
    }

    /// Status code and JSON body of the response to `METHOD route` below `/api/v1/`.
    #[track_caller]
    pub(crate) fn api_with(&self, line: &str, json: &str) -> (u16, serde_json::Value) {
        let content_type = if json.is_empty() { "" } else { "Content-Type: application/json\r\n" };
        let headers = format!("Host: {}\r\nUser-Agent: test\r\n{content_type}", self.admin);
        let (code, body) = request(self.admin, &line.replacen(' ', " /api/v1/", 1), &headers, json);
        (code, serde_json::from_str(&body).unwrap_or_else(|_| panic!("{line}: {code} {body}")))
    }

    /// The body of a request to the API that must succeed.
    #[track_caller]
    pub(crate) fn api(&self, request: &str) -> serde_json::Value {
        let (code, body) = self.api_with(request, "");
        assert_eq!(code, 200, "{request}: {body}");
        body
    }

    /// The current findings.
    #[track_caller]
    pub(crate) fn findings(&self) -> Vec<serde_json::Value> {
        let (code, body) = self.page(FINDINGS);
        assert_eq!(code, 200, "{body}");
        let page: serde_json::Value = serde_json::from_str(&body).expect("JSON");
        page["items"].as_array().expect("a list").clone()
    }

    /// Where the webhook listens, as the log says.
    #[track_caller]
    pub(crate) fn webhook(&self) -> SocketAddr {
        eventually("the log says where the webhook is", || {
            let log = self.log();
            let line = log.lines().find(|line| line.contains("listening for external-dns"));
            let after = line.and_then(|line| line.split_once("address="));
            let address = after.and_then(|(_, rest)| rest.split_whitespace().next());
            address.and_then(|address| address.trim_matches('"').parse().ok()).ok_or(log)
        })
    }

    /// What stands on standard output so far.
    pub(crate) fn stdout(&self) -> String {
        self.process.stdout()
    }

    /// What stands in the log so far.
    pub(crate) fn log(&self) -> String {
        self.process.stderr()
    }

    /// Waits until the log has this in it.
    #[track_caller]
    pub(crate) fn until_log_has(&self, part: &str) {
        eventually(&format!("the log has {part:?}"), || {
            let log = self.log();
            if log.contains(part) { Ok(()) } else { Err(log) }
        });
    }

    /// Ends it as an operator or a service manager does, and waits for the end.
    #[track_caller]
    pub(crate) fn stop(self) -> Finished {
        self.signal(rustix::process::Signal::TERM);
        self.until_end()
    }

    /// Waits until it ends by itself.
    #[track_caller]
    pub(crate) fn until_end(mut self) -> Finished {
        self.process.wait_within(PATIENCE);
        self.process.finish()
    }

    /// Number of the process.
    pub(crate) fn id(&self) -> u32 {
        self.process.id()
    }

    /// Sends a signal.
    #[track_caller]
    pub(crate) fn signal(&self, signal: rustix::process::Signal) {
        self.process.signal(signal);
    }

    /// Ends it at once, as a power failure does.
    #[track_caller]
    pub(crate) fn kill(mut self) {
        self.process.kill();
    }
}

/// Where it answers, and where its admin port is: `run` says so on standard output, `serve` in the log, and both
/// name the admin port last.
fn addresses(stdout: &str, stderr: &str) -> Option<(SocketAddr, SocketAddr)> {
    let told = |text: &str| {
        // The first of several.
        let server = text.split_once(", UDP and TCP")?.0.rsplit_once(" on ")?.1.split(", ").next()?;
        let admin = text.split_once("admin http://")?.1.split_once("/readyz")?.0;
        Some((server.parse().ok()?, admin.parse().ok()?))
    };
    told(stdout).or_else(|| told(stderr))
}
