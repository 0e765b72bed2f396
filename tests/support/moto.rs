//! moto, which pretends to be AWS: whether somebody else understands what we ask of Route 53.
//!
//! It is no measure of what is refused: it takes CNAMEs beside others, addresses that are none, values without quotation
//! marks, and half of a batch. [`crate::route53`] is.

use std::process::{Command, Stdio};

use crate::process::Process;

/// A moto with an account of its own; it ends when it is dropped.
pub struct Moto {
    endpoint: String,
    _process: Process,
}

impl Moto {
    /// Starts one on a loopback port of its own.
    ///
    /// # Panics
    ///
    /// If it is not installed, or does not say where it listens.
    pub fn start() -> Self {
        let mut command = Command::new(tools::MOTO.path());
        let mut process = Process::start(command.args(["-H", "127.0.0.1", "-p", "0"]).stdin(Stdio::null()));
        let endpoint = |log: &str| Some(log.split_once("Running on ")?.1.split_once('\n')?.0.trim().to_owned());
        let endpoint = process.wait_until("moto listens", |moto| endpoint(&moto.stderr()).ok_or("no address"));
        Self { endpoint, _process: process }
    }

    /// Where it listens, as in `http://127.0.0.1:41234`.
    pub fn endpoint(&self) -> String {
        self.endpoint.clone()
    }
}
