//! Resolves the host names of load balancers periodically with the system's resolvers.
//!
//! ```text
//!   wanted names ──► Resolution (what is due, what an answer changes) ──► Observation
//!                        │ ▲
//!                  start ▼ │ finish
//!                  A and AAAA, at most 32 names at a time, 5 s each, namespaces in turn
//! ```
//!
//! All decisions are made in [`crate::resolution`]; this module does the input and output. Names are looked up exactly
//! as written, never with the search list of `resolv.conf`. hickory's own cache is off, because it would count TTLs
//! down a second time.
//!
//! Names that are due wait in one queue for each namespace, called a *lane*. The lanes take turns, so that a namespace
//! with many names delays only itself. A name that several namespaces use gets a separate lane.

use std::{
    collections::{BTreeSet, HashMap, hash_map::RandomState},
    hash::BuildHasher,
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use hickory_proto::rr::{Name, RData, RecordType};
use hickory_resolver::{
    TokioResolver,
    config::{NameServerConfig, ResolverConfig, ResolverOpts},
    net::{NetError, runtime::TokioRuntimeProvider},
};
use mcdns_model::{
    HostAddressesFact, Object, ObjectKey, Observation, Resource, ResourceKind,
    collections::{CollectBTree as _, SortedMap},
    turns::{Lane, Slots, Turns},
};
use thiserror::Error;
use tokio::{
    sync::{mpsc, watch},
    task::{self, JoinHandle, JoinSet},
    time::Instant,
};

use crate::resolution::{Answer, Answers, Resolution};

/// Maximum number of names that are looked up concurrently.
pub const CONCURRENCY: usize = 32;
/// Time limit of a look-up.
pub const TIMEOUT: Duration = Duration::from_secs(5);

/// The host names to keep resolved, in lower case and without a trailing dot.
pub type Wanted = Arc<BTreeSet<String>>;

/// The host names to keep resolved, each with the lane of the namespaces that use it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct WantedLanes(pub(crate) Arc<SortedMap<String, Lane>>);

impl From<Wanted> for WantedLanes {
    fn from(names: Wanted) -> Self {
        Self(Arc::new(names.iter().map(|name| (name.clone(), Lane::default())).collect()))
    }
}

/// What the look-ups have found since the last batch.
#[derive(Debug, Default)]
pub(crate) struct Results {
    pub(crate) observations: Vec<Observation>,
    /// The names whose first look-up has ended without an answer.
    pub(crate) unanswered: Vec<String>,
}

impl Results {
    fn is_empty(&self) -> bool {
        self.observations.is_empty() && self.unanswered.is_empty()
    }

    /// The observations, unless there are none.
    pub(crate) fn into_observations(self) -> Option<Vec<Observation>> {
        (!self.observations.is_empty()).then_some(self.observations)
    }
}

/// Why there is no resolver. Retrying helps once the system's settings are fixed.
#[derive(Debug, Error)]
#[error("the system's resolvers are not known (/etc/resolv.conf)")]
pub struct ResolverError(#[source] Box<NetError>);

/// Looks host names up and remembers their addresses.
pub struct Resolver {
    resolver: TokioResolver,
    resolution: Resolution,
}

impl std::fmt::Debug for Resolver {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Resolver").field("resolution", &self.resolution).finish_non_exhaustive()
    }
}

impl Resolver {
    /// Uses the resolvers of the system.
    pub fn system() -> Result<Self, ResolverError> {
        let failed = |error| ResolverError(Box::new(error));
        let mut builder = TokioResolver::builder_tokio().map_err(failed)?;
        configure(builder.options_mut());
        Ok(Self { resolver: builder.build().map_err(failed)?, resolution: Resolution::default() })
    }

    /// Uses the resolvers at these addresses, over UDP and TCP.
    pub fn with_servers(servers: &[SocketAddr]) -> Result<Self, ResolverError> {
        let server = |address: &SocketAddr| {
            let mut server = NameServerConfig::udp_and_tcp(address.ip());
            for connection in &mut server.connections {
                connection.port = address.port();
            }
            server
        };
        let config = ResolverConfig::from_parts(None, Vec::new(), servers.iter().map(server).collect());
        let mut builder = TokioResolver::builder_with_config(config, TokioRuntimeProvider::default());
        configure(builder.options_mut());
        let resolver = builder.build().map_err(|error| ResolverError(Box::new(error)))?;
        Ok(Self { resolver, resolution: Resolution::default() })
    }

    /// Adds addresses from the state directory. Objects of other kinds are ignored.
    pub fn recover(&mut self, objects: impl IntoIterator<Item = (ObjectKey, Arc<Object>)>) {
        for (key, object) in objects {
            if let (ResourceKind::HostAddresses, Resource::HostAddresses(fact)) = (key.kind, &object.resource) {
                self.resolution.adopt(&key.name, fact);
            }
        }
    }

    /// Keeps the names in `wanted` resolved until either channel closes. A name that leaves the set is reported as
    /// deleted. If the channel's initial value is an empty set, that value is ignored. Must be called inside a tokio
    /// runtime.
    pub fn start(self, wanted: watch::Receiver<Wanted>, sender: mpsc::Sender<Vec<Observation>>) -> JoinHandle<()> {
        tokio::spawn(self.run(wanted, sender, Results::into_observations))
    }

    /// Looks each name up once and returns the results. Names whose look-up fails are omitted.
    pub async fn resolve(self, names: &BTreeSet<String>) -> Vec<Observation> {
        let Self { resolver, mut resolution } = self;
        // The time is fixed at zero, so retries never become due.
        resolution.want(names, Duration::ZERO);
        let mut look_ups: JoinSet<(String, Answers)> = JoinSet::new();
        let mut observations = Vec::new();
        loop {
            while look_ups.len() < CONCURRENCY
                && let Some(name) = resolution.start(Duration::ZERO)
            {
                let resolver = resolver.clone();
                look_ups.spawn(async move {
                    let answers = look_up(&resolver, &name).await;
                    (name, answers)
                });
            }
            let Some(done) = look_ups.join_next().await else { return observations };
            let Ok((name, answers)) = done else { continue };
            let fact = resolution.finish(&name, &answers, Duration::ZERO, 0.0);
            observations.extend(fact.map(|fact| observation(&name, fact)));
        }
    }

    /// Keeps the wanted names resolved. `message` converts each batch, or drops it.
    pub(crate) async fn run<W: Clone + Default + PartialEq + Into<WantedLanes>, T>(
        self,
        mut wanted: watch::Receiver<W>,
        sender: mpsc::Sender<T>,
        message: fn(Results) -> Option<T>,
    ) {
        let Self { resolver, mut resolution } = self;
        let jitter = RandomState::new();
        let beginning = Instant::now();
        let mut look_ups: JoinSet<Answers> = JoinSet::new();
        let mut running: HashMap<task::Id, (Lane, String)> = HashMap::new();
        let mut queue = DueNames::new();
        // While the receiver is busy, results accumulate into one batch.
        let mut pending = Results::default();
        // The initial empty set is only a default, and must not remove recovered addresses.
        if *wanted.borrow() != W::default() {
            wanted.mark_changed();
        }
        loop {
            while let Some(name) = resolution.start(beginning.elapsed()) {
                queue.push(name);
            }
            while let Some((lane, name)) = queue.start() {
                let (resolver, host) = (resolver.clone(), name.clone());
                let task = look_ups.spawn(async move { look_up(&resolver, &host).await });
                running.insert(task.id(), (lane, name));
            }
            let due = beginning + resolution.next_due().unwrap_or(Duration::from_hours(1).max(beginning.elapsed() * 2));
            tokio::select! {
                changed = wanted.changed() => {
                    if changed.is_err() {
                        return;
                    }
                    let lanes: WantedLanes = wanted.borrow_and_update().clone().into();
                    let gone = resolution.want(&lanes.0.keys().cloned().collect_btree(), beginning.elapsed());
                    let deleted = |name: &String| Observation { key: ObjectKey::host_addresses(name), object: None };
                    pending.observations.extend(gone.iter().map(deleted));
                    queue.set_lanes(lanes);
                }
                Some(done) = look_ups.join_next_with_id() => {
                    let (id, answers) = match done {
                        Ok(done) => done,
                        // A panicked look-up counts as a failure, so that the name is retried.
                        Err(error) => (error.id(), Answers { ipv4: Answer::Failed, ipv6: Answer::Failed }),
                    };
                    let Some((lane, name)) = running.remove(&id) else { continue };
                    queue.slots.release(&lane);
                    let now = beginning.elapsed();
                    let jitter = fraction(jitter.hash_one((&name, now)));
                    match resolution.finish(&name, &answers, now, jitter) {
                        Some(fact) => pending.observations.push(observation(&name, fact)),
                        None if resolution.has_failed_first_look_up(&name) => pending.unanswered.push(name),
                        None => {}
                    }
                }
                Ok(permit) = sender.reserve(), if !pending.is_empty() => {
                    if let Some(message) = message(std::mem::take(&mut pending)) {
                        permit.send(message);
                    }
                }
                () = tokio::time::sleep_until(due) => {}
                () = sender.closed() => return,
            }
        }
    }
}

/// The names that are due for a look-up, and the look-ups in progress.
struct DueNames {
    lanes: WantedLanes,
    waiting: Turns<String>,
    slots: Slots,
}

impl DueNames {
    fn new() -> Self {
        Self { lanes: WantedLanes::default(), waiting: Turns::default(), slots: Slots::new(CONCURRENCY) }
    }

    /// Queues a name, unless it is no longer wanted.
    fn push(&mut self, name: String) {
        if let Some(lane) = self.lanes.0.get(&name) {
            self.waiting.push(lane, name);
        }
    }

    /// Moves the waiting names to their new lanes.
    fn set_lanes(&mut self, lanes: WantedLanes) {
        self.lanes = lanes;
        let mut waiting = std::mem::take(&mut self.waiting);
        while let Some(name) = waiting.pop() {
            self.push(name);
        }
    }

    /// Takes the next name whose lane may start a look-up.
    fn start(&mut self) -> Option<(Lane, String)> {
        let (lane, name) = self.waiting.pop_where(|lane| self.slots.has_room(lane))?;
        self.slots.take(&lane);
        Some((lane, name))
    }
}

fn configure(options: &mut ResolverOpts) {
    options.cache_size = 0;
    options.timeout = Duration::from_secs(2);
    options.attempts = 2;
}

fn observation(name: &str, fact: HostAddressesFact) -> Observation {
    let object = Object::new(Resource::HostAddresses(fact));
    Observation { key: ObjectKey::host_addresses(name), object: Some(Arc::new(object)) }
}

/// Looks up both families at the same time, independently.
async fn look_up(resolver: &TokioResolver, host: &str) -> Answers {
    let (ipv4, ipv6) =
        tokio::join!(look_up_family(resolver, host, RecordType::A), look_up_family(resolver, host, RecordType::AAAA));
    Answers { ipv4, ipv6 }
}

async fn look_up_family(resolver: &TokioResolver, host: &str, family: RecordType) -> Answer {
    let Ok(mut name) = Name::from_ascii(host) else { return Answer::None };
    name.set_fqdn(true);
    let lookup = match tokio::time::timeout(TIMEOUT, resolver.lookup(name, family)).await {
        Ok(Ok(lookup)) => lookup,
        Ok(Err(error)) if is_negative_answer(&error) => return Answer::None,
        Ok(Err(error)) => {
            tracing::debug!(host, %family, %error, "a look-up failed");
            return Answer::Failed;
        }
        Err(_) => {
            tracing::debug!(host, %family, "a look-up took too long");
            return Answer::Failed;
        }
    };
    let mut addresses = BTreeSet::new();
    let mut ttl = u32::MAX;
    for record in lookup.answers() {
        // A CNAME on the way may expire before the addresses do.
        ttl = ttl.min(record.ttl);
        match &record.data {
            RData::A(address) => drop(addresses.insert(IpAddr::V4(address.0))),
            RData::AAAA(address) => drop(addresses.insert(IpAddr::V6(address.0))),
            _ => {}
        }
    }
    if addresses.is_empty() { Answer::None } else { Answer::Addresses(addresses, ttl) }
}

/// True for negative answers; false if nothing was learned.
fn is_negative_answer(error: &NetError) -> bool {
    use hickory_proto::op::ResponseCode;
    use hickory_resolver::net::{DnsError, NoRecords};
    matches!(
        error,
        NetError::Dns(DnsError::NoRecordsFound(NoRecords {
            response_code: ResponseCode::NXDomain | ResponseCode::NoError,
            ..
        }))
    )
}

/// A number from 0 to 1 made from random bits.
fn fraction(bits: u64) -> f64 {
    f64::from(u32::try_from(bits >> 32).unwrap_or(0)) / f64::from(u32::MAX)
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeMap, sync::Mutex};

    use hickory_proto::{
        op::{Message, MessageType, OpCode, ResponseCode},
        rr::{
            Record,
            rdata::{A, AAAA, CNAME},
        },
    };
    use tokio::net::UdpSocket;

    use super::*;

    /// The response for each name: an RCODE, and records in the form `TYPE TTL DATA`.
    type Script = Arc<Mutex<BTreeMap<&'static str, (ResponseCode, Vec<&'static str>)>>>;

    /// A DNS server that follows the script; names that are not in it get no answer at all.
    async fn responder(script: Script) -> SocketAddr {
        let socket = UdpSocket::bind("127.0.0.1:0").await.expect("a socket");
        let address = socket.local_addr().expect("an address");
        tokio::spawn(async move {
            let mut buffer = [0; 4096];
            loop {
                let (length, peer) = socket.recv_from(&mut buffer).await.expect("a packet");
                let query = Message::from_vec(&buffer[..length]).expect("a query");
                if let Some(answer) = answer(&query, &script) {
                    socket.send_to(&answer, peer).await.expect("a send");
                }
            }
        });
        address
    }

    fn answer(query: &Message, script: &Script) -> Option<Vec<u8>> {
        let question = query.queries.first()?;
        let name = question.name().to_ascii().to_ascii_lowercase();
        let script = script.lock().expect("a lock");
        let (code, records) = script.get(name.trim_end_matches('.'))?;
        let mut message = Message::new(query.metadata.id, MessageType::Response, OpCode::Query);
        message.metadata.response_code = *code;
        message.metadata.recursion_desired = true;
        message.metadata.recursion_available = true;
        message.add_query(question.clone());
        let mut owner = question.name().clone();
        for record in records {
            let fields: Vec<&str> = record.split(' ').collect();
            let ttl = fields[1].parse().expect("a TTL");
            let data = match fields[0] {
                "A" => RData::A(A(fields[2].parse().expect("an address"))),
                "AAAA" => RData::AAAA(AAAA(fields[2].parse().expect("an address"))),
                _ => RData::CNAME(CNAME(Name::from_ascii(fields[2]).expect("a name"))),
            };
            let wanted = data.record_type() == question.query_type() || fields[0] == "CNAME";
            if wanted {
                message.add_answer(Record::from_rdata(owner.clone(), ttl, data));
            }
            if fields[0] == "CNAME" {
                owner = Name::from_ascii(fields[2]).expect("a name");
            }
        }
        Some(message.to_vec().expect("a message"))
    }

    struct Running {
        wanted: watch::Sender<Wanted>,
        observations: mpsc::Receiver<Vec<Observation>>,
    }

    impl Running {
        async fn start(script: &Script, adopted: Option<&str>) -> Self {
            let server = responder(script.clone()).await;
            let mut resolver = Resolver::with_servers(&[server]).expect("a resolver");
            if let Some(host) = adopted {
                let fact = HostAddressesFact { addresses: vec![IpAddr::from([192, 0, 2, 7])], ttl: Some(60) };
                let Observation { key, object } = observation(host, fact);
                resolver.recover([(key, object.expect("an object"))]);
            }
            let (wanted, receiver) = watch::channel(Wanted::default());
            let (sender, observations) = mpsc::channel(64);
            resolver.start(receiver, sender);
            Self { wanted, observations }
        }

        fn want(&self, names: &[&str]) {
            self.wanted.send_replace(Arc::new(names.iter().map(|name| (*name).to_owned()).collect()));
        }

        /// The next `count` observations, sorted, as text.
        async fn reported(&mut self, count: usize) -> Vec<String> {
            let mut reported = Vec::new();
            while reported.len() < count {
                let next = tokio::time::timeout(Duration::from_secs(30), self.observations.recv()).await;
                for observation in next.expect("in time").expect("a running resolver") {
                    let fact = observation.object.map(|object| object.resource.clone());
                    reported.push(match fact {
                        Some(Resource::HostAddresses(fact)) => {
                            format!("{} {:?} {:?}", observation.key.name, fact.addresses, fact.ttl)
                        }
                        _ => format!("{} gone", observation.key.name),
                    });
                }
            }
            reported.sort();
            reported
        }
    }

    fn script(rows: &[(&'static str, ResponseCode, &[&'static str])]) -> Script {
        let row = |row: &(&'static str, ResponseCode, &[&'static str])| (row.0, (row.1, row.2.to_vec()));
        Arc::new(Mutex::new(rows.iter().map(row).collect()))
    }

    #[tokio::test]
    async fn both_families_are_looked_up_and_chains_followed() {
        let script = script(&[
            ("both.example", ResponseCode::NoError, &["A 60 192.0.2.2", "A 60 192.0.2.1", "AAAA 300 2001:db8::1"]),
            ("chain.example", ResponseCode::NoError, &["CNAME 20 end.example.", "A 60 192.0.2.3"]),
            ("none.example", ResponseCode::NXDomain, &[]),
            ("broken.example", ResponseCode::ServFail, &[]),
        ]);
        let mut running = Running::start(&script, None).await;
        running.want(&["both.example", "chain.example", "none.example", "broken.example"]);
        assert_eq!(
            running.reported(3).await,
            [
                "both.example [192.0.2.1, 192.0.2.2, 2001:db8::1] Some(300)",
                "chain.example [192.0.2.3] Some(20)",
                "none.example [] None",
            ]
        );
        running.want(&["both.example"]);
        assert_eq!(running.reported(3).await, ["broken.example gone", "chain.example gone", "none.example gone"]);
    }

    #[tokio::test]
    async fn one_shot_resolution_omits_failed_names() {
        let script = script(&[
            ("a.example", ResponseCode::NoError, &["A 60 192.0.2.1"]),
            ("none.example", ResponseCode::NXDomain, &[]),
            ("broken.example", ResponseCode::ServFail, &[]),
        ]);
        let resolver = Resolver::with_servers(&[responder(script).await]).expect("a resolver");
        let names = ["a.example", "none.example", "broken.example"].map(str::to_owned).into();
        let mut reported: Vec<String> = resolver
            .resolve(&names)
            .await
            .into_iter()
            .map(|observation| match observation.object.map(|object| object.resource.clone()) {
                Some(Resource::HostAddresses(fact)) => format!("{} {:?}", observation.key.name, fact.addresses),
                _ => format!("{} gone", observation.key.name),
            })
            .collect();
        reported.sort();
        assert_eq!(reported, ["a.example [192.0.2.1]", "none.example []"]);
    }

    #[tokio::test]
    async fn a_name_created_later_is_found_by_a_retry() {
        let script = script(&[("late.example", ResponseCode::NXDomain, &[])]);
        let mut running = Running::start(&script, None).await;
        running.want(&["late.example"]);
        assert_eq!(running.reported(1).await, ["late.example [] None"]);
        let row = (ResponseCode::NoError, vec!["A 60 192.0.2.1"]);
        script.lock().expect("a lock").insert("late.example", row);
        assert_eq!(running.reported(1).await, ["late.example [192.0.2.1] Some(60)"]);
    }

    #[tokio::test]
    async fn recovered_addresses_stay_while_the_resolver_fails() {
        let script = script(&[
            ("known.example", ResponseCode::ServFail, &[]),
            ("other.example", ResponseCode::NoError, &["A 60 192.0.2.1"]),
        ]);
        let mut running = Running::start(&script, Some("known.example")).await;
        // Nothing is wanted yet, which must not remove anything either.
        tokio::time::sleep(Duration::from_millis(50)).await;
        running.want(&["known.example"]);
        // Long enough for the failure to have arrived, so that the second name comes after it.
        tokio::time::sleep(Duration::from_millis(300)).await;
        running.want(&["known.example", "other.example"]);
        assert_eq!(running.reported(1).await, ["other.example [192.0.2.1] Some(60)"]);
        running.want(&[]);
        assert_eq!(running.reported(2).await, ["known.example gone", "other.example gone"]);
    }

    #[test]
    fn silent_names_of_one_namespace_delay_no_look_up_of_another() {
        let silent = (0..1000).map(|n| (format!("n{n}.example"), Lane::from("ci")));
        let lanes: SortedMap<_, _> = silent.chain([("shop.example".to_owned(), Lane::from("shop"))]).collect();
        let mut queue = DueNames::new();
        queue.set_lanes(WantedLanes(Arc::new(lanes)));
        (0..1000).for_each(|n| queue.push(format!("n{n}.example")));
        assert_eq!(std::iter::from_fn(|| queue.start()).count(), CONCURRENCY * 3 / 4);
        queue.push("shop.example".to_owned());
        assert_eq!(queue.start(), Some(("shop".into(), "shop.example".to_owned())));
    }

    #[tokio::test]
    async fn a_failed_first_look_up_is_reported() {
        let script = script(&[("broken.example", ResponseCode::ServFail, &[])]);
        let resolver = Resolver::with_servers(&[responder(script).await]).expect("a resolver");
        let (_names, wanted) = watch::channel(Wanted::new(["broken.example".to_owned()].into()));
        let (sender, mut batches) = mpsc::channel(1);
        tokio::spawn(resolver.run(wanted, sender, Some));
        let batch = batches.recv().await.expect("a batch");
        assert_eq!(batch.unanswered, ["broken.example"]);
        assert!(batch.observations.is_empty());
    }

    #[tokio::test]
    async fn names_beyond_the_concurrency_limit_are_resolved() {
        let names: Vec<&'static str> =
            (0..200).map(|n| &*Box::leak(format!("n{n}.example").into_boxed_str())).collect();
        let rows = names.iter().map(|name| (*name, (ResponseCode::NoError, vec!["A 60 192.0.2.1"])));
        let script: Script = Arc::new(Mutex::new(rows.collect()));
        let mut running = Running::start(&script, None).await;
        running.want(&names);
        assert_eq!(running.reported(200).await.len(), 200);
    }
}
