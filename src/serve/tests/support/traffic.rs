//! A steady stream of queries that counts losses.

use std::{
    io::{self, Read as _, Write as _},
    net::{Ipv4Addr, SocketAddr, TcpStream, UdpSocket},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

/// UDP sockets that take turns in sending queries, so that the kernel spreads them among all sockets of the server.
const CLIENTS: usize = 32;
/// Time limit for an answer on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Sends queries until the stop flag is set, and returns the numbers of queries and answers.
type Work = fn(SocketAddr, &[u8], &AtomicBool, &AtomicUsize) -> io::Result<(usize, usize)>;

/// 2,000 queries a second over UDP, and new TCP connections one after the other, with one query each.
pub(crate) struct Traffic {
    stop: Arc<AtomicBool>,
    answered: Arc<AtomicUsize>,
    threads: Vec<JoinHandle<io::Result<(usize, usize)>>>,
}

impl Traffic {
    pub(crate) fn start(server: SocketAddr, query: &[u8]) -> Self {
        let (stop, answered) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicUsize::new(0)));
        let run = |work: Work| {
            let (query, stop, answered) = (query.to_vec(), Arc::clone(&stop), Arc::clone(&answered));
            thread::spawn(move || work(server, &query, &stop, &answered))
        };
        let threads = vec![run(query_over_udp), run(query_over_tcp)];
        Self { stop, answered, threads }
    }

    /// Returns once this many more answers have arrived over UDP.
    pub(crate) fn wait_for(&self, answers: usize) {
        let answered = || self.answered.load(Ordering::Relaxed);
        let wanted = answered() + answers;
        support::process::wait_for_value(TIMEOUT, "answers", answered, |count| count >= wanted);
    }

    /// Stops; returns the queries sent and answers received, over UDP and TCP.
    pub(crate) fn finish(self) -> [(usize, usize); 2] {
        self.stop.store(true, Ordering::Relaxed);
        let mut counts = self.threads.into_iter().map(|thread| thread.join().expect("no panic").expect("no error"));
        [counts.next().expect("UDP"), counts.next().expect("TCP")]
    }
}

fn query_over_udp(
    server: SocketAddr,
    query: &[u8],
    stop: &AtomicBool,
    answered: &AtomicUsize,
) -> io::Result<(usize, usize)> {
    let mut sockets = Vec::new();
    for _ in 0..CLIENTS {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
        socket.connect(server)?;
        socket.set_nonblocking(true)?;
        sockets.push(socket);
    }
    let (start, mut sent, mut received, mut last) = (Instant::now(), 0, 0, Instant::now());
    let mut reply = [0; 512];
    while !stop.load(Ordering::Relaxed) || (received < sent && last.elapsed() < TIMEOUT) {
        let due = usize::try_from(start.elapsed().as_millis()).unwrap_or(usize::MAX) * 2;
        while sent < due && !stop.load(Ordering::Relaxed) {
            sockets[sent % CLIENTS].send(query)?;
            sent += 1;
        }
        for socket in &sockets {
            while socket.recv(&mut reply).is_ok() {
                (received, last) = (received + 1, Instant::now());
            }
        }
        answered.store(received, Ordering::Relaxed);
        thread::sleep(Duration::from_millis(1));
    }
    Ok((sent, received))
}

fn query_over_tcp(server: SocketAddr, query: &[u8], stop: &AtomicBool, _: &AtomicUsize) -> io::Result<(usize, usize)> {
    let framed = [&u16::try_from(query.len()).unwrap_or(0).to_be_bytes()[..], query].concat();
    let (mut sent, mut received) = (0, 0);
    while !stop.load(Ordering::Relaxed) {
        let mut stream = TcpStream::connect(server)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        sent += 1;
        let mut length = [0; 2];
        let exchange = stream.write_all(&framed).and_then(|()| stream.read_exact(&mut length));
        received += usize::from(exchange.is_ok());
    }
    Ok((sent, received))
}
