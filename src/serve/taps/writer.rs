//! The loop of the query log and dnstap threads, which encodes samples and writes them in batches.

use std::{
    io,
    time::{Duration, Instant},
};

use super::{Next, SampleReceiver};

/// Octets that are buffered before they are written.
const WRITE_BATCH: usize = 64 * 1024;
/// How often the writer checks whether its file was rotated or its receiver has disconnected.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// An output file or socket.
pub(crate) trait Sink {
    /// Writes all octets. An error ends this sink, and all of them count as dropped.
    fn write(&mut self, octets: &[u8]) -> io::Result<()>;

    /// Checks that the output is still usable; called at least once a second while idle. `reopen` is true if reopening
    /// was requested. An error ends this sink.
    fn check(&mut self, reopen: bool) -> io::Result<()>;
}

/// Why writing to a sink ended.
#[derive(Debug)]
pub(crate) enum StopReason {
    /// The queue is closed and empty.
    QueueClosed,
    /// The sink failed. The pending batch was counted as dropped.
    SinkFailed(io::Error),
}

/// A writer, which may use several sinks in turn.
#[derive(Debug)]
pub(crate) struct BatchWriter<'o, T> {
    samples: &'o SampleReceiver<T>,
    batch: Vec<u8>,
    last_check: Instant,
}

impl<'o, T> BatchWriter<'o, T> {
    pub(crate) fn new(samples: &'o SampleReceiver<T>) -> Self {
        Self { samples, batch: Vec::new(), last_check: Instant::now() }
    }

    /// Encodes samples with `append` and writes them, until the queue is closed or the sink fails.
    pub(crate) fn run(&mut self, sink: &mut impl Sink, mut append: impl FnMut(&T, &mut Vec<u8>)) -> StopReason {
        let mut waiting = 0;
        loop {
            let wait = if self.batch.is_empty() { CHECK_INTERVAL } else { Duration::ZERO };
            let next = self.samples.next(wait);
            if let Next::Item(item) = &next {
                append(item, &mut self.batch);
                waiting += 1;
            }
            if self.batch.len() >= WRITE_BATCH || !matches!(next, Next::Item(_)) {
                let done = self.flush(sink);
                self.batch.clear();
                if let Err(error) = done {
                    self.samples.count_dropped(waiting);
                    return StopReason::SinkFailed(error);
                }
                self.samples.count_written(waiting);
                waiting = 0;
            }
            if matches!(next, Next::End) {
                return StopReason::QueueClosed;
            }
        }
    }

    fn flush(&mut self, sink: &mut impl Sink) -> io::Result<()> {
        let reopen = self.samples.take_reopen_request();
        if reopen || self.last_check.elapsed() >= CHECK_INTERVAL {
            self.last_check = Instant::now();
            sink.check(reopen)?;
        }
        if self.batch.is_empty() { Ok(()) } else { sink.write(&self.batch) }
    }
}
