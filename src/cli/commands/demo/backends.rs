//! The demo's HTTP backends on loopback.

use std::{
    fs,
    io::{self, BufRead as _, BufReader, Read as _, Write as _},
    net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream},
    path::{Path, PathBuf},
    thread,
    time::Duration,
};

/// The clusters that have a backend: the preferred one, then the standby.
pub(super) const CLUSTERS: [&str; 2] = ["ohio-1", "tokyo-1"];
/// A health check uses the same port for all targets, so each backend needs its own address.
const ADDRESSES: [Ipv4Addr; 2] = [Ipv4Addr::new(127, 0, 0, 11), Ipv4Addr::new(127, 0, 0, 31)];
/// The number of ports to try, because a port that is free at the first address may be in use at the second.
const ATTEMPTS: usize = 20;
const POLL_INTERVAL: Duration = Duration::from_millis(25);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_REQUEST_BYTES: u64 = 16 * 1024;

/// A server that listens while its marker file exists.
#[derive(Clone)]
pub(super) struct Backend {
    /// The address in DNS answers, with the port of the health check.
    pub(super) published: SocketAddr,
    /// Where it listens. This differs from `published` on a machine that lacks that address.
    pub(super) address: SocketAddr,
    pub(super) marker: PathBuf,
}

/// Starts a backend for each of [`CLUSTERS`], with their markers in `directory`. They end with the process.
pub(super) fn start(directory: &Path) -> io::Result<[Backend; 2]> {
    let [first, second] = bind(ADDRESSES)?;
    let port = first.local_addr()?.port();
    fs::create_dir_all(directory)?;
    let spawn = |index: usize, listener: TcpListener| {
        let cluster = CLUSTERS[index];
        let address = listener.local_addr()?;
        let backend = Backend { published: (ADDRESSES[index], port).into(), address, marker: directory.join(cluster) };
        fs::write(&backend.marker, format!("The backend at {address} runs while this file exists.\n"))?;
        let server = backend.clone();
        thread::Builder::new().name(format!("backend {cluster}")).spawn(move || server.serve(cluster, listener))?;
        io::Result::Ok(backend)
    };
    Ok([spawn(0, first)?, spawn(1, second)?])
}

/// Listens on one free port at both addresses, or else on two ports of 127.0.0.1, the only IPv4 loopback of macOS.
fn bind([first, second]: [Ipv4Addr; 2]) -> io::Result<[TcpListener; 2]> {
    let attempt = |_| {
        let first = listen((first, 0).into()).ok()?;
        let second = listen((second, first.local_addr().ok()?.port()).into()).ok()?;
        Some([first, second])
    };
    let any_port = (Ipv4Addr::LOCALHOST, 0).into();
    (0..ATTEMPTS).find_map(attempt).map_or_else(|| Ok([listen(any_port)?, listen(any_port)?]), Ok)
}

fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let listener = TcpListener::bind(address)?;
    listener.set_nonblocking(true)?;
    Ok(listener)
}

impl Backend {
    fn serve(&self, cluster: &'static str, listener: TcpListener) {
        let mut listener = Some(listener);
        loop {
            listener = if self.marker.exists() { listener.or_else(|| listen(self.address).ok()) } else { None };
            match listener.as_ref().map(TcpListener::accept) {
                // A client that gets no response is not an error of the demo.
                Some(Ok((stream, _))) => drop(thread::Builder::new().spawn(move || respond(&stream, cluster))),
                _ => thread::sleep(POLL_INTERVAL),
            }
        }
    }
}

fn respond(mut stream: &TcpStream, cluster: &str) -> io::Result<()> {
    // On macOS a connection inherits the listener's mode.
    stream.set_nonblocking(false)?;
    stream.set_read_timeout(Some(REQUEST_TIMEOUT))?;
    for line in BufReader::new(stream.take(MAX_REQUEST_BYTES)).lines() {
        if line?.is_empty() {
            break;
        }
    }
    let body = format!("hello from {cluster}\n");
    let head = "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nConnection: close";
    stream.write_all(format!("{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len()).as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pair_that_cannot_be_bound_is_skipped() {
        // One address cannot have two listeners on a port.
        let [first, second] = bind([ADDRESSES[0]; 2]).unwrap().map(|one| one.local_addr().unwrap());
        assert_eq!([first.ip(), second.ip()], [Ipv4Addr::LOCALHOST; 2]);
        assert_ne!(first.port(), second.port());
    }
}
