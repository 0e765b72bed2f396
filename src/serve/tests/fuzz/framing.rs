//! Fuzzes TCP framing: however the client splits its writes, each message must get the same answer as on its own.

use std::{
    io::{Read as _, Write as _},
    net::{Ipv4Addr, Shutdown, SocketAddr, TcpStream},
    panic::AssertUnwindSafe,
    sync::Arc,
    time::Duration,
};

use bolero::{Driver, TypeGenerator, produce};
use fuzzing::check;
use mcdns_serve::{Answer, Client, Listener, Policy, PolicyStore, Responder, Server, SnapshotStore, Transport};

use crate::fuzz::{exchange::Exchange, fixture::Fixture, generators::Random, invariants};

/// Longer than any exchange takes on a busy machine.
const TIMEOUT: Duration = Duration::from_mins(1);

/// What a client sends, and where it is split.
#[derive(Debug)]
struct Stream {
    messages: Vec<Vec<u8>>,
    /// Trailing octets that are not a complete message.
    rest: Vec<u8>,
    /// Sizes of the first writes; the rest is written at once.
    pieces: Vec<usize>,
}

impl TypeGenerator for Stream {
    fn generate<D: Driver>(driver: &mut D) -> Option<Self> {
        let count = 1 + Random(driver).below(6)?;
        let messages = (0..count).map(|_| Some(Exchange::generate(driver)?.request)).collect::<Option<Vec<_>>>()?;
        let mut random = Random(driver);
        let rest = match random.below(3)? {
            0 => random.octets(1)?,
            1 => [&[1, 0][..], &random.octets(40)?].concat(),
            _ => Vec::new(),
        };
        let most = *random.pick(&[1, 3, 40, 400])?;
        let pieces = (0..random.below(12)?).map(|_| Some(1 + random.below(most)?)).collect::<Option<_>>()?;
        Some(Self { messages, rest, pieces })
    }
}

#[test]
fn splitting_a_stream_changes_no_answer() {
    let fixture = Fixture::new();
    let snapshot = &fixture.snapshots[0].snapshot;
    let store = Arc::new(SnapshotStore::new(snapshot.clone()));
    let policy = Policy::default();
    let listener = Listener::plain(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)));
    let server = Server::bind(&[listener], 1, &store, &PolicyStore::new(policy.clone())).expect("a free port");
    let address = server.addresses()[0];
    let responder = Responder::default();
    let mut all = AssertUnwindSafe((responder, &policy, snapshot));
    check!(200, produce::<Stream>(), |stream| {
        let (responder, policy, snapshot) = &mut *all;
        let mut expected = Vec::new();
        let client = Client { address, transport: Transport::Tcp };
        for message in &stream.messages {
            match responder.respond(snapshot, policy, message, &client) {
                Answer::Message(reply) => {
                    expected.extend(u16::try_from(reply.octets.len()).expect("no longer than a message").to_be_bytes());
                    expected.extend(reply.octets);
                }
                // The server stops reading from a client that sends something other than queries.
                Answer::Silence => break,
                Answer::Transfer(_) => unreachable!("the policy allows no transfers"),
            }
        }
        assert_eq!(exchange(address, stream), expected);
    });
    assert_eq!(server.counters().sum().tcp.panics, 0);
}

/// Sends everything, closes this side, and returns what came back.
fn exchange(address: SocketAddr, stream: &Stream) -> Vec<u8> {
    let mut octets = Vec::new();
    let mut rest = &stream.rest[..];
    for message in &stream.messages {
        octets.extend(u16::try_from(message.len()).expect("a short message").to_be_bytes());
        octets.extend(message);
        // The server closes the connection after this message. Send nothing more, because unread data would cause a
        // reset that discards earlier answers.
        if invariants::expects_no_answer(message) {
            rest = &[];
            break;
        }
    }
    octets.extend(rest);
    let mut connection = TcpStream::connect(address).expect("a connection");
    connection.set_nodelay(true).expect("set");
    connection.set_read_timeout(Some(TIMEOUT)).expect("set");
    let mut left = &octets[..];
    for piece in &stream.pieces {
        let (now, later) = left.split_at((*piece).min(left.len()));
        connection.write_all(now).expect("sent");
        left = later;
    }
    connection.write_all(left).expect("sent");
    connection.shutdown(Shutdown::Write).expect("closed");
    let mut answers = Vec::new();
    connection.read_to_end(&mut answers).expect("an end");
    answers
}
