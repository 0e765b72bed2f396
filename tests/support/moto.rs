//! moto, which pretends to be AWS: whether somebody else understands what we ask of Route 53.
//!
//! It is no measure of what is refused: it takes CNAMEs beside others, addresses that are none, values without quotation
//! marks, and half of a batch. [`crate::route53`] is.

use std::{
    io::{BufRead, BufReader},
    process::{Child, Command, Stdio},
    sync::mpsc,
    thread,
    time::Duration,
};

/// A Python that starts on a busy machine takes its time.
const START: Duration = Duration::from_mins(1);

/// A moto with an account of its own; it ends when it is dropped.
pub struct Moto {
    endpoint: String,
    child: Child,
}

impl Moto {
    /// Starts one on a loopback port of its own.
    ///
    /// # Panics
    ///
    /// If it is not installed, or does not say within a minute where it listens.
    pub fn start() -> Self {
        let mut child = Command::new(tools::MOTO.path())
            .args(["-H", "127.0.0.1", "-p", "0"])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .expect("moto starts");
        let lines = BufReader::new(child.stderr.take().expect("its words")).lines();
        let (told, tell) = mpsc::channel();
        // It goes on to read, so that moto never waits for a reader.
        thread::spawn(move || {
            for line in lines.map_while(Result::ok) {
                if let Some((_, endpoint)) = line.split_once("Running on ") {
                    // Nobody listens after a minute.
                    let _ = told.send(endpoint.trim().to_owned());
                }
            }
        });
        // From here on it ends with this.
        let mut moto = Self { endpoint: String::new(), child };
        moto.endpoint = tell.recv_timeout(START).expect("moto says where it listens");
        moto
    }

    /// Where it listens, as in `http://127.0.0.1:41234`.
    pub fn endpoint(&self) -> String {
        self.endpoint.clone()
    }
}

impl Drop for Moto {
    fn drop(&mut self) {
        // One that has ended already is as good.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
