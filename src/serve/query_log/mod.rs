//! The query log: a line for every query, or for a sample of them.
//!
//! A line is meant for a person with `grep`, or for a program that reads JSON: the time, the client, the transport, the
//! question, the result, and how long it took. Names are written in presentation format, so that whatever a client asks
//! for, a line stays one line of printable ASCII. Lines are written by a thread of their own; serving never waits for
//! the disk, and lines that the thread cannot keep up with are counted as dropped.
//!
//! Lines are appended to the file. It is reopened if it was renamed or removed, which is checked every second, or on
//! request, so `logrotate` needs no special configuration. A full disk loses lines, but does not affect answers.

mod line;

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Write as _},
    num::NonZeroU32,
    os::unix::fs::{MetadataExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, SystemTime},
};

use crate::{
    client::Client,
    request::HEADER,
    respond::Answer,
    taps::{
        BatchWriter, CHECK_INTERVAL, Next, Outcome, QueueCounts, SampleQueue, SampleReceiver, Sink, StopReason,
        TapError, spawn_writer,
    },
    wire::MAX_NAME,
};

/// Longest header and question, in octets.
const QUESTION_END: usize = HEADER + MAX_NAME + 4;
/// File mode. Query names are private data, so the file is not world-readable.
const MODE: u32 = 0o640;

/// Which queries are logged, and where.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueryLog {
    /// Logs one in this many queries, at random intervals; 1 logs them all.
    pub sample: NonZeroU32,
    /// The file that lines are appended to; it is reopened if it was renamed. If `None`, they go to the program's own
    /// log, in its format, as messages `query` of level INFO and target `mcdns::queries`.
    pub file: Option<PathBuf>,
    /// Format of the lines in the file.
    pub format: LineFormat,
}

/// Format of log lines.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum LineFormat {
    /// `time key=value …`
    #[default]
    Text,
    /// One JSON object.
    Json,
}

/// A query that is queued for the writer.
#[derive(Debug)]
pub(crate) struct LogEntry {
    received: SystemTime,
    took: Duration,
    client: Client,
    /// The start of the request, long enough for any question.
    question: Box<[u8]>,
    answered: Answered,
    /// Rate limiting changed or dropped the answer.
    limited: bool,
}

/// The answer to a query.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Answered {
    Nothing,
    Transfer,
    Message {
        rcode: u16,
        /// Third and fourth octet of the message (RFC 1035 section 4.1.1).
        flags: [u8; 2],
        size: usize,
    },
}

impl QueryLog {
    /// True if the same writer can serve both settings.
    pub(crate) fn has_same_output(&self, other: &Self) -> bool {
        (&self.file, self.format) == (&other.file, other.format)
    }
}

impl LogEntry {
    /// Approximate memory that a waiting entry takes, in octets.
    pub(crate) const OCTETS: usize = 256;

    pub(crate) fn new(
        received: SystemTime,
        took: Duration,
        client: &Client,
        request: &[u8],
        Outcome { answer, limited }: Outcome<'_>,
    ) -> Self {
        let answered = match answer {
            Answer::Silence => Answered::Nothing,
            Answer::Transfer(_) => Answered::Transfer,
            Answer::Message(reply) => {
                let flags = [2, 3].map(|at| reply.octets.get(at).copied().unwrap_or_default());
                Answered::Message { rcode: reply.rcode, flags, size: reply.octets.len() }
            }
        };
        let question = request[..request.len().min(QUESTION_END)].into();
        Self { received, took, client: *client, question, answered, limited }
    }
}

/// Starts the writer; the file is opened before this returns.
pub(crate) fn start(log: &QueryLog, counts: &Arc<QueueCounts>) -> Result<SampleQueue<LogEntry>, TapError> {
    const PURPOSE: &str = "the query log";
    let Some(path) = &log.file else {
        return spawn_writer("query-log", PURPOSE, counts, true, write_to_log);
    };
    let opened = LogFile::open(path);
    let mut file = opened.map_err(|source| TapError::File { path: path.clone(), purpose: PURPOSE, source })?;
    let format = log.format;
    spawn_writer("query-log", PURPOSE, counts, true, move |samples| write_to_file(samples, &mut file, format))
}

fn write_to_log(samples: &SampleReceiver<LogEntry>) {
    loop {
        match samples.next(CHECK_INTERVAL) {
            Next::Item(entry) => {
                line::trace(&entry);
                samples.count_written(1);
            }
            Next::Idle => {}
            Next::End => return,
        }
    }
}

fn write_to_file(samples: &SampleReceiver<LogEntry>, file: &mut LogFile, format: LineFormat) {
    let mut writer = BatchWriter::new(samples);
    // Write errors have already been logged, and later writes may succeed.
    while let StopReason::SinkFailed(_) = writer.run(file, |entry, lines| line::append(entry, format, lines)) {}
}

/// The file that lines are appended to.
struct LogFile {
    path: PathBuf,
    file: File,
    /// True if the last line may be incomplete.
    is_torn: bool,
    /// True if reopening the rotated file has failed, which is logged only once.
    reopen_failed: bool,
}

impl LogFile {
    fn open(path: &Path) -> io::Result<Self> {
        Ok(Self { path: path.to_owned(), file: append_to(path)?, is_torn: false, reopen_failed: false })
    }

    /// Reopens the file if its name now belongs to another file or to none. If that fails, lines continue to go to the
    /// old file.
    fn reopen_if_rotated(&mut self) {
        let open_inode = self.file.metadata().map(|file| (file.dev(), file.ino()));
        let path_inode = fs::metadata(&self.path).map(|file| (file.dev(), file.ino()));
        if let (Ok(open_inode), Ok(path_inode)) = (open_inode, path_inode)
            && open_inode == path_inode
        {
            return;
        }
        match append_to(&self.path) {
            Ok(file) => {
                tracing::info!(file = %self.path.display(), "the query log was reopened");
                (self.file, self.is_torn, self.reopen_failed) = (file, false, false);
            }
            Err(error) if !self.reopen_failed => {
                self.reopen_failed = true;
                tracing::warn!(file = %self.path.display(), %error, "the query log cannot be reopened");
            }
            Err(_) => {}
        }
    }
}

impl Sink for LogFile {
    fn write(&mut self, lines: &[u8]) -> io::Result<()> {
        let separator: &[u8] = if self.is_torn { b"\n" } else { b"" };
        let written = self.file.write_all(separator).and_then(|()| self.file.write_all(lines));
        if let Err(error) = &written
            && !self.is_torn
        {
            tracing::warn!(file = %self.path.display(), %error, "the query log cannot be written");
        }
        self.is_torn = written.is_err();
        written
    }

    fn check(&mut self, _: bool) -> io::Result<()> {
        self.reopen_if_rotated();
        Ok(())
    }
}

fn append_to(path: &Path) -> io::Result<File> {
    OpenOptions::new().append(true).create(true).mode(MODE).open(path)
}

#[cfg(test)]
mod tests;
