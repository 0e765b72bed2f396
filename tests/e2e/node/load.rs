//! Steady DNS load on a cluster's load balancer. No query is retried, and none waits for an earlier one.

use std::{
    collections::HashMap,
    fmt,
    io::{self, Read, Write},
    net::{SocketAddr, TcpStream, UdpSocket},
    rc::Rc,
    sync::mpsc::{self, Receiver, RecvTimeoutError},
    thread,
    time::{Duration, Instant},
};

use hickory_proto::rr::RecordType;
use jiff::Timestamp;

use super::Cluster;
use crate::dns;

/// The time between two queries of one client.
const INTERVAL: Duration = Duration::from_millis(100);
const TIMEOUT: Duration = Duration::from_secs(15);
/// Enough that each of two Pods almost certainly gets one.
const FIXED_PORTS: usize = 8;

/// What became of the queries.
#[derive(Debug, Default)]
pub struct Report {
    /// The number of correct answers.
    pub answered: usize,
    /// The time, the client and the reason for each query without a correct answer.
    pub lost: Vec<String>,
    /// Correct answers that came from a Pod's own address, because kube-proxy deleted the flow between query and
    /// answer. A resolver would ignore them, but no server can prevent them.
    pub untranslated: usize,
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (lost, untranslated) = (self.lost.len(), self.untranslated);
        write!(f, "{lost} of {} queries lost, {untranslated} answered from a Pod's address", lost + self.answered)
    }
}

/// Queries `name` while `action` runs: over UDP from fixed and from new ports, and over new TCP connections. The correct
/// answer is the address of the cluster's Service `web`.
pub fn during(cluster: &Cluster, name: &str, action: impl FnOnce()) -> Report {
    let server = SocketAddr::new(cluster.location.dns.parse().expect("an address"), 53);
    let load = Load { server, name, expected: cluster.location.web };
    thread::scope(|scope| {
        let (running, stop) = mpsc::channel();
        let clients = scope.spawn(move || load.run(&stop));
        action();
        drop(running);
        clients.join().expect("a report")
    })
}

struct Load<'a> {
    server: SocketAddr,
    name: &'a str,
    expected: &'a str,
}

/// The UDP queries without a response, by message ID: the socket, and a description for the report.
type Pending = HashMap<u16, (Rc<UdpSocket>, String)>;

impl Load<'_> {
    fn run(&self, stop: &Receiver<()>) -> Report {
        let (mut report, mut pending, mut id) = (Report::default(), Pending::new(), 0_u16);
        let fixed = [(); FIXED_PORTS].map(|()| (udp_socket(), "fixed"));
        thread::scope(|scope| {
            let mut connections = Vec::new();
            while stop.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
                let now = Timestamp::now();
                self.receive(&mut pending, &mut report);
                for (socket, port) in fixed.iter().cloned().chain([(udp_socket(), "new")]) {
                    id = id.checked_add(1).expect("an unused message ID");
                    socket.send_to(&dns::query(id, self.name, RecordType::A), self.server).expect("a route");
                    pending.insert(id, (socket, format!("{now:.1} UDP from a {port} port")));
                }
                connections.push((format!("{now:.1} TCP"), scope.spawn(|| self.ask_over_tcp())));
            }
            for (query, connection) in connections {
                match connection.join().expect("a client") {
                    Ok(response) => self.check(&query, &response, &mut report),
                    Err(error) => report.lost.push(format!("{query}: {error}")),
                }
            }
        });
        let deadline = Instant::now() + TIMEOUT;
        while !pending.is_empty() && Instant::now() < deadline {
            thread::sleep(INTERVAL);
            self.receive(&mut pending, &mut report);
        }
        report.lost.extend(pending.into_values().map(|(_, query)| format!("{query}: no response")));
        report.lost.sort_unstable();
        report
    }

    fn receive(&self, pending: &mut Pending, report: &mut Report) {
        let sockets: Vec<_> = pending.values().map(|(socket, _)| Rc::clone(socket)).collect();
        let mut response = [0; 512];
        for socket in sockets {
            if let Ok((length, source)) = socket.recv_from(&mut response)
                && let Some((_, query)) = pending.remove(&u16::from_be_bytes([response[0], response[1]]))
            {
                report.untranslated += usize::from(source != self.server);
                self.check(&query, &response[..length], report);
            }
        }
    }

    fn ask_over_tcp(&self) -> io::Result<Vec<u8>> {
        let mut stream = TcpStream::connect_timeout(&self.server, TIMEOUT)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        let query = dns::query(0, self.name, RecordType::A);
        let mut length = u16::try_from(query.len()).expect("a short query").to_be_bytes();
        stream.write_all(&[&length[..], &query].concat())?;
        stream.read_exact(&mut length)?;
        let mut response = vec![0; u16::from_be_bytes(length).into()];
        stream.read_exact(&mut response)?;
        Ok(response)
    }

    fn check(&self, query: &str, response: &[u8], report: &mut Report) {
        match dns::read(response, RecordType::A) {
            Ok((_, answer)) if answer.data == [self.expected] => report.answered += 1,
            Ok((_, answer)) => report.lost.push(format!("{query}: {answer}")),
            Err(error) => report.lost.push(format!("{query}: {error}")),
        }
    }
}

fn udp_socket() -> Rc<UdpSocket> {
    let socket = UdpSocket::bind("0.0.0.0:0").expect("a socket");
    socket.set_nonblocking(true).expect("a socket");
    Rc::new(socket)
}
