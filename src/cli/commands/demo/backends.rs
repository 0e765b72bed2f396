//! The demo's HTTP backends on loopback.

use std::{
    fs,
    io::{self, BufRead as _, BufReader, Read as _, Write as _},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, TcpStream},
    path::{Path, PathBuf},
    thread,
    time::Duration,
};

/// The clusters that have a backend: the preferred one, then the standby.
pub(super) const CLUSTERS: [&str; 2] = ["ohio-1", "tokyo-1"];
/// A check has one port, so each backend needs its own address. macOS has only the second pair.
const ADDRESSES: [[IpAddr; 2]; 2] = [
    [IpAddr::V4(Ipv4Addr::new(127, 0, 0, 11)), IpAddr::V4(Ipv4Addr::new(127, 0, 0, 31))],
    [IpAddr::V4(Ipv4Addr::LOCALHOST), IpAddr::V6(Ipv6Addr::LOCALHOST)],
];
/// Ports to try; one that is free at the first address may be in use at the second.
const ATTEMPTS: usize = 20;
const POLL_INTERVAL: Duration = Duration::from_millis(25);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_REQUEST_BYTES: u64 = 16 * 1024;

/// A server that listens while its marker file exists.
pub(super) struct Backend {
    pub(super) address: SocketAddr,
    pub(super) marker: PathBuf,
}

/// Starts a backend for each of [`CLUSTERS`], with their markers in `directory`. They end with the process.
pub(super) fn start(directory: &Path) -> io::Result<[Backend; 2]> {
    let [first, second] = bind(&ADDRESSES)?;
    fs::create_dir_all(directory)?;
    let spawn = |cluster: &'static str, listener: TcpListener| {
        let (address, marker) = (listener.local_addr()?, directory.join(cluster));
        fs::write(&marker, format!("The backend at {address} runs while this file exists.\n"))?;
        let backend = Backend { address, marker: marker.clone() };
        thread::Builder::new().name(format!("backend {cluster}")).spawn(move || backend.serve(cluster, listener))?;
        io::Result::Ok(Backend { address, marker })
    };
    Ok([spawn(CLUSTERS[0], first)?, spawn(CLUSTERS[1], second)?])
}

/// Listens on one free port at both addresses of the first pair that this machine has.
fn bind(pairs: &[[IpAddr; 2]]) -> io::Result<[TcpListener; 2]> {
    let attempt = |[first, second]: &[IpAddr; 2]| {
        let first = listen((*first, 0).into())?;
        let second = listen((*second, first.local_addr()?.port()).into())?;
        Ok([first, second])
    };
    let mut result: io::Result<[TcpListener; 2]> = Err(io::ErrorKind::AddrNotAvailable.into());
    for pair in pairs.iter().flat_map(|pair| std::iter::repeat_n(pair, ATTEMPTS)) {
        result = result.or_else(|_| attempt(pair));
    }
    result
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
        let unusable = [ADDRESSES[1][0]; 2];
        assert_eq!(bind(&[unusable]).unwrap_err().kind(), io::ErrorKind::AddrInUse);
        let [first, second] =
            bind(&[unusable, ADDRESSES[0], ADDRESSES[1]]).unwrap().map(|one| one.local_addr().unwrap());
        assert_eq!(first.port(), second.port());
        assert_ne!(first.ip(), second.ip());
    }
}
