//! dnstap: copies of queries and answers for other programs (<https://dnstap.info>).
//!
//! ```text
//!   serving threads ──► queue ─► writer ──┬─► UNIX socket of a receiver, retried with back-off
//!                   (bounded)             └─► file, reopened if it was renamed
//! ```
//!
//! Messages are copied as they were received and sent, the query as `AUTH_QUERY` and the answer as `AUTH_RESPONSE`. Of
//! a zone transfer, only the query is copied. If rate limiting has changed or dropped the answer, the field `extra` of
//! the copies says so. While nobody listens on the socket nothing is copied at all, and the samples are counted as
//! dropped. A slow receiver loses copies, but never delays answers.

mod frames;
mod wire;

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Read as _, Write as _},
    num::NonZeroU32,
    os::unix::{
        fs::{MetadataExt as _, OpenOptionsExt as _},
        net::UnixStream,
    },
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant, SystemTime},
};

use frames::{Control, HandshakeError, control, put_data};
use mcdns_backoff::Backoff;
use mcdns_model::check::causes;
use prost::Message as _;
use wire::{Envelope, EnvelopeKind, Kind, SocketProtocol, TapMessage};

use crate::{
    client::Client,
    respond::Answer,
    taps::{
        BatchWriter, CHECK_INTERVAL, Next, Outcome, QueueCounts, SampleQueue, SampleReceiver, Sink, StopReason,
        TapError, spawn_writer,
    },
};

/// Time for a receiver to accept what is written, and to answer in a handshake.
const IO_TIMEOUT: Duration = Duration::from_secs(5);
/// Delays between connection attempts.
const BACKOFF: Backoff = Backoff { first: Duration::from_millis(250), max: Duration::from_secs(10) };
/// File mode. Query names are private data, so the file is not world-readable.
const MODE: u32 = 0o640;
/// Approximate size of a copy without its messages, in octets.
const OVERHEAD: usize = 128;
const PURPOSE: &str = "dnstap";
/// The value of `extra` if rate limiting changed or dropped the answer.
const LIMITED: &[u8] = b"rate limited";

/// Settings of dnstap.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Dnstap {
    /// Where the copies go.
    pub output: DnstapOutput,
    /// Copies one in this many queries, at random intervals; 1 copies them all.
    pub sample: NonZeroU32,
    /// How this server identifies itself to the receiver, usually as in NSID.
    pub identity: Option<Box<str>>,
    /// Software version to report; if `None`, none is reported.
    pub version: Option<Box<str>>,
    /// Copy queries (`AUTH_QUERY`).
    pub queries: bool,
    /// Copy answers (`AUTH_RESPONSE`).
    pub responses: bool,
}

/// Where copies of messages go.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DnstapOutput {
    /// A program that listens on this UNIX socket, such as `fstrm_capture` or `dnstap -u`. It need not be running yet.
    Socket(PathBuf),
    /// A file, which `dnstap-read` prints. An existing file is kept, with `.old` appended to its name.
    File(PathBuf),
}

/// A query and its answer, queued for the writer.
#[derive(Debug)]
pub(crate) struct Exchange {
    received: SystemTime,
    took: Duration,
    client: Client,
    query: Option<Box<[u8]>>,
    response: Option<Box<[u8]>>,
    /// Rate limiting changed or dropped the answer.
    limited: bool,
}

impl Dnstap {
    /// True if the same writer can serve both settings.
    pub(crate) fn has_same_output(&self, other: &Self) -> bool {
        (&self.output, &self.identity, &self.version) == (&other.output, &other.identity, &other.version)
    }
}

impl Exchange {
    /// Approximate memory that a waiting copy takes, in octets.
    pub(crate) fn octets(dnstap: &Dnstap, request: &[u8], answer: &Answer<'_>) -> usize {
        let query = if dnstap.queries { request.len() } else { 0 };
        OVERHEAD + query + response(dnstap, answer).map_or(0, <[u8]>::len)
    }

    pub(crate) fn new(
        dnstap: &Dnstap,
        received: SystemTime,
        took: Duration,
        client: &Client,
        request: &[u8],
        Outcome { answer, limited }: Outcome<'_>,
    ) -> Self {
        let query = dnstap.queries.then(|| request.into());
        Self { received, took, client: *client, query, response: response(dnstap, answer).map(Into::into), limited }
    }
}

fn response<'a>(dnstap: &Dnstap, answer: &Answer<'a>) -> Option<&'a [u8]> {
    match answer {
        Answer::Message(reply) if dnstap.responses => Some(reply.octets),
        _ => None,
    }
}

/// Starts the writer. A file is opened before this returns; a socket is connected later.
pub(crate) fn start(dnstap: &Dnstap, counts: &Arc<QueueCounts>) -> Result<SampleQueue<Exchange>, TapError> {
    let encoder = Encoder::new(dnstap);
    match &dnstap.output {
        DnstapOutput::Socket(path) => {
            let path = path.clone();
            spawn_writer("dnstap", PURPOSE, counts, false, move |samples| write_to_socket(samples, &path, &encoder))
        }
        DnstapOutput::File(path) => {
            let opened = TapFile::create(path);
            let file = opened.map_err(|source| TapError::File { path: path.clone(), purpose: PURPOSE, source })?;
            spawn_writer("dnstap", PURPOSE, counts, true, move |samples| write_to_file(samples, file, &encoder))
        }
    }
}

fn write_to_socket(samples: &SampleReceiver<Exchange>, path: &Path, encoder: &Encoder) {
    let mut writer = BatchWriter::new(samples);
    let mut pause = BACKOFF.first;
    let mut has_warned = false;
    loop {
        match connect(path) {
            Ok(mut receiver) => {
                tracing::info!(socket = %path.display(), "dnstap is connected");
                (pause, has_warned) = (BACKOFF.first, false);
                samples.set_ready(true);
                let ended = writer.run(&mut receiver, |exchange, frames| encoder.append(exchange, frames));
                samples.set_ready(false);
                match ended {
                    StopReason::QueueClosed => {
                        // The stream is over; whether the receiver confirms it in time does not matter.
                        let _ = frames::close(&receiver.0);
                        return;
                    }
                    StopReason::SinkFailed(error) => {
                        tracing::warn!(socket = %path.display(), %error, "dnstap lost its receiver");
                    }
                }
            }
            Err(error) => {
                if !has_warned {
                    let error = causes(&error);
                    tracing::warn!(socket = %path.display(), error, "dnstap has no receiver; it will be retried");
                }
                has_warned = true;
            }
        }
        if !discard_for(samples, pause) {
            return;
        }
        pause = BACKOFF.after(pause);
    }
}

/// Discards queued samples for `time`. Returns false if the queue is closed.
fn discard_for(samples: &SampleReceiver<Exchange>, time: Duration) -> bool {
    let until = Instant::now() + time;
    loop {
        match samples.next(until.saturating_duration_since(Instant::now())) {
            Next::Item(_) => samples.count_dropped(1),
            Next::Idle if Instant::now() < until => {}
            Next::Idle => return true,
            Next::End => return false,
        }
    }
}

fn connect(path: &Path) -> Result<Receiver, HandshakeError> {
    let stream = UnixStream::connect(path)?;
    stream.set_read_timeout(Some(IO_TIMEOUT))?;
    stream.set_write_timeout(Some(IO_TIMEOUT))?;
    frames::open(&stream)?;
    Ok(Receiver(stream))
}

/// The connection to a dnstap receiver.
struct Receiver(UnixStream);

impl Sink for Receiver {
    fn write(&mut self, frames: &[u8]) -> io::Result<()> {
        self.0.write_all(frames)
    }

    /// Detects a closed connection. The receiver sends nothing during a stream, so any data is an error too.
    fn check(&mut self, _: bool) -> io::Result<()> {
        self.0.set_nonblocking(true)?;
        let read = self.0.read(&mut [0; 64]);
        self.0.set_nonblocking(false)?;
        match read {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(()),
            Ok(0) => Err(io::ErrorKind::ConnectionAborted.into()),
            Ok(_) => Err(io::ErrorKind::InvalidData.into()),
            Err(error) => Err(error),
        }
    }
}

fn write_to_file(samples: &SampleReceiver<Exchange>, mut file: TapFile, encoder: &Encoder) {
    let mut writer = BatchWriter::new(samples);
    let mut has_warned = false;
    loop {
        match writer.run(&mut file, |exchange, frames| encoder.append(exchange, frames)) {
            StopReason::QueueClosed => {
                file.finish();
                return;
            }
            StopReason::SinkFailed(error) => {
                if !has_warned {
                    tracing::warn!(file = %file.path.display(), %error, "dnstap cannot write its file");
                }
                has_warned = true;
            }
        }
        // After a failed write, the file may end within a frame, so nothing more can be appended.
        samples.set_ready(false);
        loop {
            if !discard_for(samples, CHECK_INTERVAL) {
                return;
            }
            if let Ok(next) = TapFile::create(&file.path) {
                file = next;
                break;
            }
        }
        samples.set_ready(true);
    }
}

/// A file of frames.
struct TapFile {
    path: PathBuf,
    file: File,
}

impl TapFile {
    /// Begins a new file; a stream has only one start, so an existing file cannot be continued.
    fn create(path: &Path) -> io::Result<Self> {
        if fs::metadata(path).is_ok_and(|before| before.is_file() && before.len() > 0) {
            let mut old = path.as_os_str().to_owned();
            old.push(".old");
            fs::rename(path, old)?;
        }
        let mut file = OpenOptions::new().write(true).create(true).truncate(true).mode(MODE).open(path)?;
        file.write_all(&control(Control::Start))?;
        Ok(Self { path: path.to_owned(), file })
    }

    /// Ends the stream. If that cannot be written, readers report a missing end but still have all the rest.
    fn finish(&mut self) {
        let _ = self.file.write_all(&control(Control::Stop));
    }
}

impl Sink for TapFile {
    fn write(&mut self, frames: &[u8]) -> io::Result<()> {
        self.file.write_all(frames)
    }

    /// Begins another file if this one was renamed, or if a reopening was requested.
    fn check(&mut self, reopen: bool) -> io::Result<()> {
        let open_inode = self.file.metadata().map(|file| (file.dev(), file.ino()))?;
        let path_inode = fs::metadata(&self.path).map(|file| (file.dev(), file.ino())).ok();
        if reopen || path_inode != Some(open_inode) {
            self.finish();
            *self = Self::create(&self.path)?;
        }
        Ok(())
    }
}

/// Encodes exchanges as frames.
struct Encoder {
    identity: Option<Vec<u8>>,
    version: Option<Vec<u8>>,
}

impl Encoder {
    fn new(dnstap: &Dnstap) -> Self {
        let octets = |text: &Option<Box<str>>| text.as_ref().map(|text| text.as_bytes().to_vec());
        Self { identity: octets(&dnstap.identity), version: octets(&dnstap.version) }
    }

    /// Appends a frame for the query and one for the answer, if they were copied.
    fn append(&self, exchange: &Exchange, out: &mut Vec<u8>) {
        let (query_sec, query_nsec) = since_epoch(exchange.received);
        let (response_sec, response_nsec) = since_epoch(exchange.received + exchange.took);
        let (family, address) = wire::address(exchange.client.address.ip());
        let common = TapMessage {
            socket_family: Some(family.into()),
            socket_protocol: Some(SocketProtocol::from(exchange.client.transport).into()),
            query_address: Some(address),
            query_port: Some(exchange.client.address.port().into()),
            query_time_sec: Some(query_sec),
            query_time_nsec: Some(query_nsec),
            ..TapMessage::default()
        };
        if let Some(query) = &exchange.query {
            let query_message = Some(query.to_vec());
            self.put(
                TapMessage { kind: Kind::AuthQuery.into(), query_message, ..common.clone() },
                exchange.limited,
                out,
            );
        }
        if let Some(response) = &exchange.response {
            let message = TapMessage {
                kind: Kind::AuthResponse.into(),
                response_time_sec: Some(response_sec),
                response_time_nsec: Some(response_nsec),
                response_message: Some(response.to_vec()),
                ..common
            };
            self.put(message, exchange.limited, out);
        }
    }

    fn put(&self, message: TapMessage, limited: bool, out: &mut Vec<u8>) {
        let envelope = Envelope {
            identity: self.identity.clone(),
            version: self.version.clone(),
            extra: limited.then(|| LIMITED.to_vec()),
            message: Some(message),
            kind: EnvelopeKind::Message.into(),
        };
        put_data(out, |out| {
            // Writing to a vector cannot fail.
            let _ = envelope.encode(out);
        });
    }
}

fn since_epoch(time: SystemTime) -> (u64, u32) {
    let since = time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    (since.as_secs(), since.subsec_nanos())
}
