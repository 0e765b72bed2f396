//! BIND's `nsupdate` as the client of dynamic updates (RFC 2136).

use std::{
    io::{Read, Write},
    net::SocketAddr,
    process::{Command, Stdio},
};

use serde_json::{Value, json};
use support::process::{Process, installed};

/// The name of the TSIG key that signs all updates.
pub const KEY: &str = "updater";
pub(crate) const SECRET: &str = "8VxHxQF0gwMPcVXK2cJYtO0k3kzYFmTlVAxlSXGBjCo=";

/// A client of one zone at one server. It uses TCP, so it never repeats an update.
#[derive(Debug)]
pub struct Nsupdate(Process);

/// Settings that let [`KEY`] change all A and TXT records below `apex`.
pub fn settings(apex: &str) -> Value {
    json!({"serve": {"keys": [{"name": KEY, "algorithm": "hmac-sha256", "secret": SECRET}],
        "zones": [{"apex": apex, "update": [{"key": KEY, "names": [format!("*.{apex}")], "types": ["A", "TXT"]}]}]}})
}

impl Nsupdate {
    /// Starts the client. With a server and a zone, it asks no resolver.
    #[track_caller]
    pub fn start(server: SocketAddr, apex: &str) -> Self {
        let mut command = Command::new(installed("nsupdate"));
        command.arg("-v").stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
        let mut this = Self(Process::spawn_group(&mut command));
        this.write(&format!("server {} {}\nzone {apex}\nkey hmac-sha256:{KEY} {SECRET}\n", server.ip(), server.port()));
        this
    }

    /// Sends these `prereq` and `update` lines as one update, without waiting for the response.
    #[track_caller]
    pub fn send(&mut self, lines: &str) {
        self.write(&format!("{lines}\nsend\n"));
    }

    /// Waits for all responses. Returns `NOERROR`, or the response code or message of each failure.
    #[track_caller]
    pub fn finish(mut self) -> String {
        drop(self.0.child().stdin.take());
        let mut errors = String::new();
        self.0.child().stderr.take().expect("a pipe").read_to_string(&mut errors).expect("text");
        if self.0.wait().success() {
            return "NOERROR".to_owned();
        }
        errors.trim().replace("update failed: ", "")
    }

    #[track_caller]
    fn write(&mut self, text: &str) {
        self.0.child().stdin.as_mut().expect("a pipe").write_all(text.as_bytes()).expect("nsupdate reads its input");
    }
}
