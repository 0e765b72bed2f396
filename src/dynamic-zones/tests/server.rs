//! A server in this process, and a client for it.

use std::{
    fs,
    io::{Read as _, Write as _},
    net::{SocketAddr, TcpStream, UdpSocket},
    path::PathBuf,
    sync::{Arc, mpsc},
    thread::{self, JoinHandle},
    time::Duration,
};

use mcdns_config::{Flags, Settings};
use mcdns_dns::{OwnerName, RecordType, parse_rdata_text};
use mcdns_dynamic_zones::Authority;
use mcdns_engine::{Options, StaticZone, ZoneOptions};
use mcdns_runtime::{Components, Runtime, RuntimeHandle, Setup, Sockets, open_state};
use mcdns_serve::{AnswerCheck, Clock, Key, rcode_name};
use mcdns_zone::{assembly::assemble, master};
use tempfile::TempDir;
use tokio::sync::oneshot;

pub(crate) const PATIENCE: Duration = Duration::from_secs(30);

const SETTINGS: &str = "
version: 1
serve:
  listen: 127.0.0.1:0
  workers: 1
  keys:
    - {name: all, algorithm: hmac-sha256, secret: MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=}
    - {name: acme, algorithm: hmac-sha256, secret: MTIzNDU2Nzg5MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTI=}
    - {name: idle, algorithm: hmac-sha256, secret: MjM0NTY3ODkwMTIzNDU2Nzg5MDEyMzQ1Njc4OTAxMjM=}
  zones:
    - apex: example.com
      update:
        - {key: all, names: '*', types: ANY}
        - {key: acme, names: '_acme-challenge.*', types: TXT}
";

const STATIC: &str = "
@ 60 SOA ns host 7 2 3 4 5
@ 60 NS ns
ns 60 A 192.0.2.53
www 60 A 192.0.2.1
www 60 A 192.0.2.2
alias 60 CNAME www
*.wild 60 A 192.0.2.3
cut 60 NS ns
";

pub(crate) struct Server {
    pub(crate) address: SocketAddr,
    pub(crate) runtime: RuntimeHandle,
    keys: Vec<Arc<Key>>,
    directory: Arc<TempDir>,
    running: Option<(oneshot::Sender<()>, JoinHandle<()>)>,
}

pub(crate) fn apex() -> OwnerName {
    name("@")
}

/// A name that is relative to the zone unless it ends with a dot.
pub(crate) fn name(text: &str) -> OwnerName {
    let full = match text {
        "@" => "example.com".to_owned(),
        _ if text.ends_with('.') => text.to_owned(),
        _ => format!("{text}.example.com"),
    };
    full.parse().expect("a name")
}

pub(crate) fn record(owner: &OwnerName, record_type: RecordType, class: u16, ttl: u32, data: &[u8]) -> Vec<u8> {
    let length = u16::try_from(data.len()).expect("short data").to_be_bytes();
    [owner.as_wire(), &record_type.0.to_be_bytes(), &class.to_be_bytes(), &ttl.to_be_bytes(), &length, data].concat()
}

/// Records as `NAME TTL CLASS TYPE [DATA]`, separated by commas.
fn records(text: &str) -> Vec<Vec<u8>> {
    let parse = |line: &str| {
        let words: Vec<_> = line.trim().splitn(5, ' ').collect();
        let class = [("IN", 1), ("CH", 3), ("NONE", 254), ("ANY", 255)].into_iter().find(|(word, _)| *word == words[2]);
        let record_type = words[3].parse().expect("a type");
        let data = words.get(4).map(|data| parse_rdata_text(record_type, data, &apex()).expect("data"));
        record(
            &name(words[0]),
            record_type,
            class.expect("a class").1,
            words[1].parse().expect("a TTL"),
            &data.unwrap_or_default(),
        )
    };
    text.split(',').filter(|line| !line.trim().is_empty()).map(parse).collect()
}

pub(crate) fn message(zone: &OwnerName, prerequisites: &[Vec<u8>], operations: &[Vec<u8>]) -> Vec<u8> {
    let count = |records: &[Vec<u8>]| u16::try_from(records.len()).expect("few records").to_be_bytes();
    let head = [[0, 1], [5 << 3, 0], [0, 1], count(prerequisites), count(operations), [0, 0]].concat();
    [&head, zone.as_wire(), &[0, 6, 0, 1], &prerequisites.concat(), &operations.concat()].concat()
}

pub(crate) fn update(prerequisites: &str, operations: &str) -> Vec<u8> {
    message(&apex(), &records(prerequisites), &records(operations))
}

pub(crate) fn query(owner: &str, record_type: RecordType) -> Vec<u8> {
    [&[0, 2, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0], name(owner).as_wire(), &record_type.0.to_be_bytes(), &[0, 1]].concat()
}

pub(crate) fn frame(message: &[u8]) -> Vec<u8> {
    [&u16::try_from(message.len()).expect("a message").to_be_bytes(), message].concat()
}

pub(crate) fn receive(stream: &mut TcpStream) -> Vec<u8> {
    let mut length = [0; 2];
    stream.read_exact(&mut length).expect("an answer");
    let mut answer = vec![0; usize::from(u16::from_be_bytes(length))];
    stream.read_exact(&mut answer).expect("a whole answer");
    answer
}

pub(crate) fn rcode(answer: &[u8]) -> String {
    rcode_name((answer[3] & 0x0f).into()).into_owned()
}

fn options() -> Options {
    let (records, _) = master::read(STATIC, &"zone".into(), &apex(), &mut master::refuse_includes);
    let contents = assemble(&apex(), records).0.expect("a zone");
    let names = contents.names().map(|(owner, entry)| (owner, entry.rrsets)).collect();
    let zone = ZoneOptions {
        static_zone: Some(Arc::new(StaticZone { names, soa: contents.soa })),
        ..ZoneOptions::new(apex())
    };
    Options { zones: vec![zone, ZoneOptions::new(name("child"))], ..Options::default() }
}

impl Server {
    pub(crate) fn start() -> Self {
        Self::start_in(Arc::new(tempfile::tempdir().expect("a directory")))
    }

    /// Stops, replaces the stored records if `stored` has any, and starts again.
    pub(crate) fn restart(self, stored: Option<&str>) -> Self {
        let (directory, file) = (Arc::clone(&self.directory), self.file());
        drop(self);
        stored.inspect(|text| fs::write(file, text).expect("written"));
        Self::start_in(directory)
    }

    fn start_in(directory: Arc<TempDir>) -> Self {
        let file = directory.path().join("settings.yaml");
        fs::write(&file, SETTINGS).expect("written");
        let flags = Flags { state_dir: Some(directory.path().join("state")), ..Flags::default() };
        let settings = Settings::resolve(Some(&file), [], &flags).expect("valid settings");
        let keys = settings.keys.iter().cloned().map(Arc::new).collect();
        let ((runtime, inbox), (stop, stopped), (started, address)) =
            (RuntimeHandle::new(), oneshot::channel(), mpsc::channel());
        let handle = runtime.clone();
        let run = async move {
            let setup = Setup {
                engine: settings.engine_setup(options()),
                has_federation: true,
                state: open_state(&settings).expect("state"),
                ..Setup::default()
            };
            let mut components = Components { setup, ..Components::default() };
            let (_, tasks) =
                Authority::add_to(&settings, None, &tokio::sync::watch::channel([].into()).1, &handle, &mut components)
                    .expect("storage");
            let sockets = Sockets::new(&settings).expect("sockets");
            let runtime = Runtime::launch(&settings, sockets, components, inbox, |_| Ok(())).expect("started");
            started.send(runtime.server().server().addresses()[0]).expect("the test waits");
            tokio::select! {
                () = runtime.run(|_, _| ()) => {}
                _ = futures::future::join_all(tasks) => {}
                _ = stopped => {}
            }
            handle.status().state.expect("a state directory").shutdown().expect("closed");
        };
        let tokio = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let thread = thread::spawn(move || tokio.block_on(Box::pin(run)));
        Self { address: address.recv().expect("an address"), runtime, keys, directory, running: Some((stop, thread)) }
    }

    pub(crate) fn file(&self) -> PathBuf {
        self.directory.path().join("state/records-example.com")
    }

    /// The stored records, relative to the zone and separated by commas.
    pub(crate) fn stored(&self) -> String {
        let text =
            fs::read_to_string(self.file()).unwrap_or_default().replace(".example.com.", "").replace(" IN ", " ");
        text.replace("example.com.", "@").lines().filter(|line| !line.starts_with(';')).collect::<Vec<_>>().join(", ")
    }

    /// The number of served records of a type at a name.
    pub(crate) fn served(&self, owner: &str, record_type: RecordType) -> usize {
        let entry =
            self.runtime.store().load().zone(&apex()).expect("the zone").entry(&name(owner)).unwrap_or_default();
        entry.rrsets.iter().filter(|rrset| rrset.record_type == record_type).map(|rrset| rrset.data().len()).sum()
    }

    pub(crate) fn serial(&self) -> u32 {
        self.runtime.store().load().zone(&apex()).expect("the zone").soa().serial.0
    }

    pub(crate) fn sign(&self, key: &str, message: &mut Vec<u8>) -> AnswerCheck {
        let key = self.keys.iter().find(|one| one.name().to_string() == key).expect("a known key");
        AnswerCheck::sign(key, message, Clock::default().now())
    }

    pub(crate) fn connect(&self) -> TcpStream {
        let stream = TcpStream::connect(self.address).expect("a connection");
        stream.set_read_timeout(Some(PATIENCE)).expect("a timeout");
        stream
    }

    pub(crate) fn over_tcp(&self, message: &[u8]) -> Vec<u8> {
        let mut stream = self.connect();
        stream.write_all(&frame(message)).expect("sent");
        receive(&mut stream)
    }

    pub(crate) fn over_udp(&self, message: &[u8]) -> Vec<u8> {
        let socket = UdpSocket::bind("127.0.0.1:0").expect("a socket");
        socket.set_read_timeout(Some(PATIENCE)).expect("a timeout");
        socket.send_to(message, self.address).expect("sent");
        let mut answer = [0; 512];
        let length = socket.recv(&mut answer).expect("an answer");
        answer[..length].to_vec()
    }

    /// Sends a signed update over TCP, verifies the signature of the answer, and returns its RCODE.
    pub(crate) fn send(&self, key: &str, mut message: Vec<u8>) -> String {
        let check = self.sign(key, &mut message);
        let answer = self.over_tcp(&message);
        check.check(&answer, Clock::default().now()).expect("a signed answer");
        rcode(&answer)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.running.take() {
            drop(stop);
            let _ = thread.join();
        }
    }
}
