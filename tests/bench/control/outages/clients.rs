//! Clients that resolve one name with Unbound and send requests to its addresses, and that also ask mcdns directly.

use std::{
    io::{Read, Write},
    net::{Ipv4Addr, SocketAddr, TcpStream},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, anyhow, ensure};
use e2e::{dns, node::Cluster, unbound::Unbound};
use support::process::wait_within;

const NAME: &str = "web.shop.galactic.svc.example.com";
const INTERVAL: Duration = Duration::from_millis(200);
const TIMEOUT: Duration = Duration::from_secs(3);
/// Longer than the longest hold-down of an address that has failed before.
const RECOVERY: Duration = Duration::from_mins(7);
/// Enough queries from new ports that each of two replicas almost certainly gets one.
const SAMPLES: usize = 16;

pub(super) struct Clients {
    resolver: Unbound,
}

/// When, in seconds after a fault, each query got an unexpected answer from mcdns and each failed request began.
#[derive(Default)]
pub(super) struct Seen {
    pub(super) unexpected_answers: Vec<f64>,
    pub(super) failed_requests: Vec<f64>,
}

impl Clients {
    /// Starts the resolver, with the name servers of these clusters.
    pub(super) fn start(hosts: &[&Cluster]) -> anyhow::Result<Self> {
        Ok(Self { resolver: Unbound::start("example.com", &name_servers(hosts)?) })
    }

    /// Waits until every replica and the resolver give these addresses, and requests succeed.
    pub(super) fn until_served(&self, hosts: &[&Cluster], expected: &[&str]) -> anyhow::Result<()> {
        let servers = name_servers(hosts)?;
        wait_within(RECOVERY, "the name has all its addresses", || {
            for server in servers.repeat(SAMPLES).into_iter().chain([self.resolver.address]) {
                let answer = addresses(server)?;
                ensure!(answer == expected, "{server} answers {answer:?}");
            }
            self.request()
        });
        Ok(())
    }

    /// Sends requests, and asks the name servers of `hosts`, for a time. None waits for an earlier one.
    pub(super) fn watch(&self, hosts: &[&Cluster], expected: &[&str], time: Duration) -> anyhow::Result<Seen> {
        let servers = name_servers(hosts)?;
        let is_unexpected = |server: &SocketAddr| addresses(*server).is_ok_and(|answer| answer != expected);
        let start = Instant::now();
        thread::scope(|scope| {
            let mut rounds = Vec::new();
            while start.elapsed() < time {
                let query = scope.spawn(|| servers.iter().any(is_unexpected));
                let request = scope.spawn(|| self.request().is_err());
                rounds.push((start.elapsed().as_secs_f64(), query, request));
                thread::sleep(INTERVAL);
            }
            let mut seen = Seen::default();
            for (at, query, request) in rounds {
                let was_unexpected = query.join().ok().context("a query has panicked")?;
                seen.unexpected_answers.extend(was_unexpected.then_some(at));
                let has_failed = request.join().ok().context("a request has panicked")?;
                seen.failed_requests.extend(has_failed.then_some(at));
            }
            Ok(seen)
        })
    }

    /// A client may pick any address of an answer, and try no other. So each must serve the page.
    fn request(&self) -> anyhow::Result<()> {
        let answer = addresses(self.resolver.address)?;
        ensure!(!answer.is_empty(), "the name has no address");
        for address in answer {
            let mut stream = TcpStream::connect_timeout(&(address.parse::<Ipv4Addr>()?, 80).into(), TIMEOUT)?;
            stream.set_read_timeout(Some(TIMEOUT))?;
            stream.write_all(b"GET / HTTP/1.0\r\n\r\n")?;
            let mut response = String::new();
            stream.read_to_string(&mut response)?;
            ensure!(response.contains("200 OK"), "{address} responds with {response:?}");
        }
        Ok(())
    }
}

fn name_servers(hosts: &[&Cluster]) -> anyhow::Result<Vec<SocketAddr>> {
    hosts.iter().map(|host| Ok(SocketAddr::new(host.location.dns.parse()?, 53))).collect()
}

/// Returns the sorted addresses of the name.
fn addresses(server: SocketAddr) -> anyhow::Result<Vec<String>> {
    let answer = dns::ask_from(Ipv4Addr::UNSPECIFIED, server, NAME).map_err(|error| anyhow!(error))?;
    Ok(answer.data)
}
