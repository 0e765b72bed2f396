//! Tests of length-prefixed connections, over an in-memory pipe with an echo handler.

use std::sync::Arc;

use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex},
    runtime,
    task::{JoinHandle, LocalSet, spawn_local},
    time::Duration,
};

use super::*;
use crate::{
    client::Transport,
    counters::{Cells, Counters},
    policy::ListenerOptions,
    respond::{Answer, Reply},
    streams::memory::MemoryBudget,
    streams::slots::{ConnectionTable, Limits},
};

/// Echoes queries; a message of two octets is answered with as many octets as it says, and `boom` panics.
struct Echo(Vec<u8>);

impl Handler for Echo {
    fn handle(&mut self, request: &[u8], _: &Client) -> Answer<'_> {
        assert_ne!(request, b"boom", "deliberate panic");
        self.0 = match *request {
            [high, low] => vec![b'x'; usize::from(u16::from_be_bytes([high, low]))],
            _ => request.to_vec(),
        };
        Answer::Message(Reply::new(&self.0, 0))
    }
}

/// A transfer of this many messages of 16 KB, each starting with its number.
#[derive(Debug)]
struct MockTransfer {
    next: u32,
    end: u32,
    /// Panics at this message.
    panic_at: u32,
}

const MESSAGE_LENGTH: usize = 16 * 1024;

impl Messages for MockTransfer {
    fn next_message(&mut self, message: &mut Vec<u8>) -> bool {
        assert_ne!(self.next, self.panic_at, "deliberate panic");
        message.clear();
        if self.next == self.end {
            return false;
        }
        message.extend_from_slice(&self.next.to_be_bytes());
        message.resize(MESSAGE_LENGTH, 0);
        self.next += 1;
        true
    }
}

struct Fixture {
    dispatcher: Rc<Dispatcher<Echo>>,
    table: Rc<ConnectionTable>,
    counters: Counters,
    listener_budget: Rc<MemoryBudget>,
}

impl Fixture {
    fn new(options: ListenerOptions) -> Self {
        let mut counters = Counters::default();
        let cells: Arc<Cells> = counters.add_thread(Transport::Tcp);
        let table = ConnectionTable::new(Arc::new(Limits::new(&options)));
        let dispatcher = Rc::new(Dispatcher::new(Echo(Vec::new()), cells, options, HEADROOM + READ_SIZE));
        Self { dispatcher, table, counters, listener_budget: Rc::default() }
    }

    /// Opens a connection with these transfers over a pipe of `capacity` octets, and returns the client's end.
    fn open(&self, capacity: usize, transfers: Vec<MockTransfer>) -> (DuplexStream, JoinHandle<io::Result<()>>) {
        let (server_end, client_end) = duplex(capacity);
        let client = Client { address: ([192, 0, 2, 1], 5353).into(), transport: Transport::Tcp };
        let (dispatcher, budget) = (Rc::clone(&self.dispatcher), ConnectionBudget::new(&self.listener_budget));
        let slot = self.table.acquire(client.address.ip()).expect("a slot");
        let task = spawn_local(async move {
            let path = TransferPath::UNRESTRICTED;
            let mut connection = FramedConnection::new(server_end, client, path, &*dispatcher, &budget, &slot);
            connection.transfers.extend(transfers.into_iter().map(|one| Box::new(one) as Box<dyn Messages>));
            connection.run().await
        });
        (client_end, task)
    }
}

/// Runs with a clock that advances only while everything is waiting.
fn run<F: Future>(future: F) -> F::Output {
    let runtime = runtime::Builder::new_current_thread().enable_all().start_paused(true).build().expect("a runtime");
    LocalSet::new().block_on(&runtime, future)
}

fn framed(message: &[u8]) -> Vec<u8> {
    [&u16::try_from(message.len()).expect("short").to_be_bytes()[..], message].concat()
}

async fn next(stream: &mut (impl AsyncRead + Unpin)) -> Vec<u8> {
    let mut message = vec![0; usize::from(stream.read_u16().await.expect("a length"))];
    stream.read_exact(&mut message).await.expect("a message");
    message
}

async fn rest(stream: &mut DuplexStream) -> Vec<u8> {
    let mut rest = Vec::new();
    // A broken pipe counts as an end too.
    let _ = stream.read_to_end(&mut rest).await;
    rest
}

#[test]
fn a_connection_with_a_backlog_lets_others_take_their_turn() {
    run(async {
        let fixture = Fixture::new(ListenerOptions::default());
        let (mut busy, _task) = fixture.open(100 * WRITE_BATCH, Vec::new());
        busy.write_all(&framed(&[0xff, 0xff]).repeat(64)).await.expect("sent");
        let (mut other, _task) = fixture.open(64, Vec::new());
        other.write_all(&framed(b"one")).await.expect("sent");
        assert_eq!(next(&mut other).await, b"one");
        assert!(fixture.counters.sum().tcp.queries <= 5, "{:?}", fixture.counters.sum().tcp);
        for _ in 0..64 {
            assert_eq!(next(&mut busy).await.len(), 0xffff);
        }
    });
}

#[test]
fn messages_split_at_any_offset_get_the_same_answers() {
    run(async {
        let long = vec![7; 3 * READ_SIZE];
        let messages: Vec<&[u8]> =
            vec![b"", b"one", &long, b"three", &[1; HEADROOM + 1], b"five", b"", &long[..READ_SIZE]];
        let sent: Vec<u8> = messages.iter().flat_map(|message| framed(message)).collect();
        for size in [1, 2, 3, 100, HEADROOM, HEADROOM + 2, READ_SIZE - 1, READ_SIZE, READ_SIZE + 1, sent.len()] {
            let fixture = Fixture::new(ListenerOptions::default());
            let (client, _task) = fixture.open(size.max(64), Vec::new());
            let (mut reader, mut writer) = tokio::io::split(client);
            let pieces = sent.clone();
            spawn_local(async move {
                for piece in pieces.chunks(size) {
                    writer.write_all(piece).await.expect("sent");
                    tokio::task::yield_now().await;
                }
            });
            for message in &messages {
                assert_eq!(next(&mut reader).await.as_slice(), *message, "pieces of {size}");
            }
        }
    });
}

#[test]
fn a_query_during_a_transfer_is_answered_between_its_messages() {
    run(async {
        let fixture = Fixture::new(ListenerOptions::default());
        let transfers = [(0, 100), (100, 200)].map(|(next, end)| MockTransfer { next, end, panic_at: u32::MAX });
        let (mut client, task) = fixture.open(WRITE_BATCH, transfers.into());
        client.write_all(&framed(b"a question")).await.expect("sent");
        // Half closed: answers in progress still arrive.
        client.shutdown().await.expect("closed");
        let mut seen = Vec::new();
        for _ in 0..201 {
            seen.push(next(&mut client).await);
        }
        assert_eq!(rest(&mut client).await, b"");
        let index = seen.iter().position(|message| message == b"a question").expect("an answer");
        assert!(index < 20, "the answer came after {index} messages");
        seen.remove(index);
        for (number, message) in (0_u32..).zip(&seen) {
            assert_eq!(message[..4], number.to_be_bytes(), "one transfer after the other");
        }
        task.await.expect("no panic").expect("a clean close");
    });
}

#[test]
fn a_transfer_that_breaks_ends_the_connection_and_is_counted() {
    run(async {
        let fixture = Fixture::new(ListenerOptions::default());
        let (mut client, task) = fixture.open(WRITE_BATCH, vec![MockTransfer { next: 0, end: 100, panic_at: 50 }]);
        let got = rest(&mut client).await;
        assert!(got.len() <= 50 * (2 + MESSAGE_LENGTH), "{} octets", got.len());
        task.await.expect("no panic here").expect_err("the client must not treat the transfer as complete");
        assert_eq!(fixture.counters.sum().tcp.panics, 1);
    });
}

#[test]
fn a_panic_loses_one_query_and_earlier_answers_are_sent() {
    run(async {
        let fixture = Fixture::new(ListenerOptions::default());
        let (mut client, _task) = fixture.open(WRITE_BATCH, Vec::new());
        let sent = [framed(b"good"), framed(b"boom"), framed(b"late")].concat();
        client.write_all(&sent).await.expect("sent");
        assert_eq!(rest(&mut client).await, framed(b"good"));
        let totals = fixture.counters.sum().tcp;
        assert_eq!((totals.queries, totals.panics), (2, 1));
    });
}

#[test]
fn a_client_that_does_not_read_uses_bounded_memory_and_times_out() {
    run(async {
        let fixture = Fixture::new(ListenerOptions::default());
        let (mut client, task) = fixture.open(1024, Vec::new());
        let large = framed(&60_000_u16.to_be_bytes());
        let mut sent = 0;
        // The client keeps sending for as long as the server reads.
        while tokio::time::timeout(Duration::from_secs(1), client.write_all(&large)).await.is_ok() {
            sent += 1;
            assert!(
                fixture.listener_budget.used() <= WRITE_BATCH + 65_537 + READ_SIZE,
                "{} octets wait",
                fixture.listener_budget.used()
            );
        }
        assert!(sent < 1_000, "the server stopped reading");
        assert!(fixture.listener_budget.used() > 0);
        let before = Instant::now();
        assert_eq!(task.await.expect("no panic").expect_err("cut off").kind(), io::ErrorKind::TimedOut);
        assert!(before.elapsed() <= fixture.dispatcher.options.idle);
        assert_eq!(fixture.listener_budget.used(), 0);
    });
}

#[test]
fn only_complete_messages_reset_the_idle_timeout() {
    run(async {
        let idle = Duration::from_secs(10);
        let fixture = Fixture::new(ListenerOptions { idle, ..ListenerOptions::default() });
        let (mut silent, _task) = fixture.open(1024, Vec::new());
        let before = Instant::now();
        assert_eq!(rest(&mut silent).await, b"");
        assert_eq!(before.elapsed().as_secs(), 10);

        let (mut slow, task) = fixture.open(1024, Vec::new());
        let before = Instant::now();
        while !task.is_finished() {
            let _ = slow.write_all(&[200]).await;
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        assert!((10..=12).contains(&before.elapsed().as_secs()), "{:?}", before.elapsed());

        let (mut active, task) = fixture.open(1024, Vec::new());
        for _ in 0..20 {
            tokio::time::sleep(Duration::from_secs(9)).await;
            active.write_all(&framed(b"a question")).await.expect("open");
            assert_eq!(next(&mut active).await, b"a question");
        }
        assert!(!task.is_finished());
    });
}

#[test]
fn a_connection_closes_after_its_lifetime_but_finishes_its_transfer() {
    run(async {
        let lifetime = Duration::from_secs(30);
        let fixture = Fixture::new(ListenerOptions { lifetime, ..ListenerOptions::default() });
        let (mut client, task) = fixture.open(1024, Vec::new());
        let before = Instant::now();
        while !task.is_finished() {
            let _ = client.write_all(&framed(b"a question")).await;
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        assert!((30..=32).contains(&before.elapsed().as_secs()), "{:?}", before.elapsed());

        let (mut client, task) = fixture.open(1024, vec![MockTransfer { next: 0, end: 60, panic_at: u32::MAX }]);
        for _ in 0..60 {
            tokio::time::sleep(Duration::from_secs(1)).await;
            next(&mut client).await;
        }
        assert_eq!(rest(&mut client).await, b"");
        task.await.expect("no panic").expect("a clean close");
    });
}

#[test]
fn a_stop_waits_for_a_first_query_and_for_the_rest_of_a_message() {
    run(async {
        let fixture = Fixture::new(ListenerOptions::default());
        let (mut fresh, _one) = fixture.open(1024, Vec::new());
        let (mut partial, _two) = fixture.open(1024, Vec::new());
        let (mut idle, _three) = fixture.open(1024, Vec::new());
        let question = framed(b"a question");
        for stream in [&mut partial, &mut idle] {
            stream.write_all(&question).await.expect("sent");
            assert_eq!(next(stream).await, b"a question");
        }
        partial.write_all(&question[..5]).await.expect("sent");
        tokio::task::yield_now().await;
        fixture.table.shut_down();
        assert_eq!(rest(&mut idle).await, b"");
        fresh.write_all(&question).await.expect("open");
        partial.write_all(&question[5..]).await.expect("open");
        assert_eq!(rest(&mut fresh).await, question);
        assert_eq!(rest(&mut partial).await, question);
        fixture.table.empty().await;
    });
}

#[test]
fn idle_connections_make_room_for_new_ones() {
    run(async {
        let fixture = Fixture::new(ListenerOptions { connections: 2, ..ListenerOptions::default() });
        let (mut first, _one) = fixture.open(1024, Vec::new());
        let (mut second, _two) = fixture.open(1024, Vec::new());
        for stream in [&mut second, &mut first] {
            stream.write_all(&framed(b"a question")).await.expect("sent");
            next(stream).await;
        }
        let (mut third, _three) = fixture.open(1024, Vec::new());
        assert_eq!(rest(&mut second).await, b"", "the longest idle connection is evicted");
        for stream in [&mut first, &mut third] {
            stream.write_all(&framed(b"still here")).await.expect("open");
            assert_eq!(next(stream).await, b"still here");
        }
    });
}

#[test]
fn a_closing_connection_is_evicted_if_its_client_does_not_read() {
    run(async {
        let fixture = Fixture::new(ListenerOptions { connections: 1, ..ListenerOptions::default() });
        let (mut client, task) = fixture.open(1024, Vec::new());
        // Nothing more is read after the second message.
        let messages = [framed(&60_000_u16.to_be_bytes()), framed(b"boom")].concat();
        client.write_all(&messages).await.expect("sent");
        tokio::time::sleep(Duration::from_secs(3)).await;
        assert!(!task.is_finished(), "it has an answer to deliver");
        let before = Instant::now();
        let (mut second, _task) = fixture.open(1024, Vec::new());
        assert_eq!(task.await.expect("no panic").expect_err("cut off").kind(), io::ErrorKind::TimedOut);
        assert_eq!(before.elapsed(), Duration::ZERO);
        second.write_all(&framed(b"a question")).await.expect("open");
        assert_eq!(next(&mut second).await, b"a question");
    });
}
