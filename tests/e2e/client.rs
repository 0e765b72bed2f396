//! An HTTP client that sends 100 requests a second, caches addresses for their TTL, and never retries a request.

use std::{
    collections::BTreeMap,
    io::{Read, Write},
    net::{IpAddr, SocketAddr, TcpStream},
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use crate::{PATIENCE, dns, wait_for};

const PERIOD: Duration = Duration::from_millis(10);

/// A running client. It stops when dropped.
#[derive(Debug)]
pub struct Client {
    results: Arc<Mutex<Results>>,
    end: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

/// The outcome of the requests so far.
#[derive(Debug, Clone, Default)]
pub struct Results {
    /// Successful requests by address.
    pub served: BTreeMap<IpAddr, usize>,
    /// One message for each failed request.
    pub failures: Vec<String>,
}

/// The addresses of a name, which requests use in turn.
#[derive(Debug)]
struct Cached {
    name: String,
    addresses: Vec<String>,
    expiry: Instant,
}

impl Client {
    /// Sends requests to `port` of each name in turn.
    pub fn start(resolver: SocketAddr, names: &[&str], port: u16) -> Self {
        let cached = |name: &&str| Cached { name: (*name).to_owned(), addresses: Vec::new(), expiry: Instant::now() };
        let mut cache: Vec<Cached> = names.iter().map(cached).collect();
        let (results, end) = (Arc::<Mutex<Results>>::default(), Arc::<AtomicBool>::default());
        let (shared, ended) = (results.clone(), end.clone());
        let thread = thread::spawn(move || {
            for index in (0..cache.len()).cycle().take_while(|_| !ended.load(Ordering::Relaxed)) {
                let (start, entry) = (Instant::now(), &mut cache[index]);
                let mut results = shared.lock().unwrap_or_else(PoisonError::into_inner);
                match entry.resolve(resolver).and_then(|address| get(SocketAddr::new(address, port))) {
                    Ok(address) => *results.served.entry(address).or_default() += 1,
                    Err(error) => results.failures.push(format!("{}: {}: {error}", jiff::Timestamp::now(), entry.name)),
                }
                drop(results);
                // Never zero, so that other threads get the lock.
                thread::sleep(PERIOD.saturating_sub(start.elapsed()).max(PERIOD / 10));
            }
        });
        Self { results, end, thread: Some(thread) }
    }

    /// Runs `action` while no request is in flight, as a graceful shutdown does. Returns the results up to then.
    pub fn between_requests(&self, action: impl FnOnce()) -> Results {
        let results = self.results.lock().unwrap_or_else(PoisonError::into_inner);
        action();
        results.clone()
    }

    /// Waits until the results meet a condition, and returns them.
    #[track_caller]
    pub fn until(&self, what: &str, condition: impl Fn(&Results) -> bool) -> Results {
        wait_for(what, || match self.between_requests(|| ()) {
            results if condition(&results) => Ok(results),
            results => Err(format!("{results:?}")),
        })
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        self.end.store(true, Ordering::Relaxed);
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

impl Results {
    /// The number of requests, failed ones included.
    pub fn requests(&self) -> usize {
        self.served.values().sum::<usize>() + self.failures.len()
    }
}

impl Cached {
    fn resolve(&mut self, resolver: SocketAddr) -> Result<IpAddr, String> {
        let now = Instant::now();
        if now >= self.expiry {
            // A stub resolver repeats a query that gets no response.
            let answer = wait_for("the resolver responds", || dns::ask(resolver, &self.name));
            let ttl = answer.ttl.filter(|_| !answer.data.is_empty()).ok_or_else(|| answer.to_string())?;
            (self.addresses, self.expiry) = (answer.data, now + Duration::from_secs(ttl.into()));
        }
        self.addresses.rotate_left(1);
        let address = self.addresses[0].parse().ok().filter(IpAddr::is_loopback);
        address.ok_or_else(|| format!("{} is not a loopback address", self.addresses[0]))
    }
}

fn get(server: SocketAddr) -> Result<IpAddr, String> {
    let mut response = String::new();
    let mut exchange = || {
        let mut stream = TcpStream::connect(server)?;
        stream.set_read_timeout(Some(PATIENCE))?;
        stream.write_all(b"GET / HTTP/1.1\r\nHost: backend\r\nConnection: close\r\n\r\n")?;
        stream.read_to_string(&mut response)
    };
    exchange().map_err(|error| format!("{server}: {error}"))?;
    if response.starts_with("HTTP/1.1 200 ") { Ok(server.ip()) } else { Err(format!("{server}: {response:?}")) }
}
