//! An HTTP server for health checks.

use std::{
    io::{BufRead as _, BufReader, Write as _},
    net::TcpListener,
    sync::{
        Arc,
        atomic::{AtomicU16, Ordering},
    },
    thread,
};

/// The status of a backend that closes its connections without a response.
pub(crate) const STOPPED: u16 = 0;

/// Answers with the status that the returned value holds.
pub(crate) fn backend(listener: TcpListener) -> Arc<AtomicU16> {
    let status = Arc::new(AtomicU16::new(200));
    let shared = status.clone();
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            BufReader::new(&stream).lines().map_while(Result::ok).find(String::is_empty);
            let status = shared.load(Ordering::Relaxed);
            if status != STOPPED {
                let _ = stream.write_all(format!("HTTP/1.1 {status} secret\r\n\r\nsecret").as_bytes());
            }
        }
    });
    status
}
