//! Runs moto, a third-party AWS mock, to check that an independent implementation accepts our Route 53 requests.
//!
//! moto validates little: it accepts conflicting CNAMEs, invalid addresses and unquoted TXT values, and applies partial
//! batches. Use [`crate::route53`] to test rejections.

use std::process::{Command, Stdio};

use crate::process::Process;

/// A moto server with its own account. It stops when dropped.
pub struct Moto {
    endpoint: String,
    _process: Process,
}

impl Moto {
    /// Starts a server on a free loopback port.
    ///
    /// # Panics
    ///
    /// If moto cannot be installed, or does not log its address.
    pub fn start() -> Self {
        let mut command = Command::new(tools::MOTO.path());
        let mut process = Process::start(command.args(["-H", "127.0.0.1", "-p", "0"]).stdin(Stdio::null()));
        let endpoint = |log: &str| Some(log.split_once("Running on ")?.1.split_once('\n')?.0.trim().to_owned());
        let endpoint = process.wait_until("moto listens", |moto| endpoint(&moto.stderr()).ok_or("no address"));
        Self { endpoint, _process: process }
    }

    /// The URL, such as `http://127.0.0.1:41234`.
    pub fn endpoint(&self) -> String {
        self.endpoint.clone()
    }
}
