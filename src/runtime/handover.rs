//! Passes the requests of a successor, the new process in a zero-downtime restart, to the event loop.

use std::{io, sync::mpsc::RecvTimeoutError, time::Duration};

use mcdns_serve::Predecessor;
use tokio::sync::mpsc;

/// How often to check that the event loop still runs, while waiting for it to release the state directory.
const LIVENESS_INTERVAL: Duration = Duration::from_secs(1);

/// A successor's request to the main loop.
pub(crate) enum HandoverRequest {
    /// Release the state directory.
    Release(std::sync::mpsc::Sender<Result<(), String>>),
    /// The successor failed: continue as before.
    Resume,
}

/// Passes a successor's requests to the main loop.
pub(crate) struct HandoverSender(pub(crate) mpsc::Sender<HandoverRequest>);

impl Predecessor for HandoverSender {
    fn release(&mut self) -> io::Result<()> {
        let (done, released) = std::sync::mpsc::channel();
        self.0.blocking_send(HandoverRequest::Release(done)).map_err(io::Error::other)?;
        loop {
            match released.recv_timeout(LIVENESS_INTERVAL) {
                Ok(released) => return released.map_err(io::Error::other),
                Err(RecvTimeoutError::Timeout) if !self.0.is_closed() => {}
                // The loop has ended without reading the request.
                Err(error) => return Err(io::Error::other(error)),
            }
        }
    }

    fn resume(&mut self) {
        // If the loop has ended, there is nothing to resume.
        let _ = self.0.blocking_send(HandoverRequest::Resume);
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use super::*;

    #[test]
    fn a_request_fails_if_the_event_loop_ends() {
        let (successor, requests) = mpsc::channel(1);
        let requester = thread::spawn(move || HandoverSender(successor).release());
        while requests.is_empty() {
            thread::yield_now();
        }
        // The event loop ends without reading the request.
        drop(requests);
        requester.join().expect("no panic").expect_err("refused");
    }
}
