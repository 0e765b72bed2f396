//! A bounded, non-blocking queue of samples from the serving threads to a writer thread.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering},
        mpsc::{Receiver, RecvTimeoutError, SyncSender, TryRecvError, sync_channel},
    },
    thread,
    time::{Duration, Instant},
};

use super::TapError;

/// Samples that may wait for a writer: all answers of a fast core in a tenth of a second.
const MAX_SAMPLES: usize = 16_384;
/// Octets of copied messages that may wait, so that large answers do not fill the memory.
const MAX_OCTETS: usize = 16 << 20;

/// Counters of the query log or of dnstap. They persist when the queue is replaced.
#[derive(Debug, Default)]
pub(crate) struct QueueCounts {
    written: AtomicU64,
    dropped: AtomicU64,
}

/// The sending side, used by the serving threads.
#[derive(Debug)]
pub(crate) struct SampleQueue<T> {
    sender: SyncSender<(usize, T)>,
    shared: Arc<Shared>,
}

/// The receiving side, used by the writer thread.
#[derive(Debug)]
pub(crate) struct SampleReceiver<T> {
    receiver: Receiver<(usize, T)>,
    shared: Arc<Shared>,
}

/// A handle for waiting until a writer thread has exited.
#[derive(Debug)]
pub(crate) struct WriterHandle(Arc<Shared>);

/// The result of polling the queue.
#[derive(Debug)]
pub(crate) enum Next<T> {
    /// A sample to write.
    Item(T),
    /// The queue is empty.
    Idle,
    /// The queue is closed and empty.
    End,
}

#[derive(Debug)]
struct Shared {
    counts: Arc<QueueCounts>,
    octets: AtomicUsize,
    /// False while the writer has no usable output.
    ready: AtomicBool,
    reopen: AtomicBool,
    ended: AtomicBool,
}

/// Starts a thread that runs `write` until the queue is dropped. Samples are discarded while the writer is not ready.
pub(crate) fn spawn_writer<T: Send + 'static>(
    name: &str,
    purpose: &'static str,
    counts: &Arc<QueueCounts>,
    is_ready: bool,
    write: impl FnOnce(&SampleReceiver<T>) + Send + 'static,
) -> Result<SampleQueue<T>, TapError> {
    let (sender, receiver) = sync_channel(MAX_SAMPLES);
    let shared = Arc::new(Shared {
        counts: Arc::clone(counts),
        octets: AtomicUsize::new(0),
        ready: AtomicBool::new(is_ready),
        reopen: AtomicBool::new(false),
        ended: AtomicBool::new(false),
    });
    let samples = SampleReceiver { receiver, shared: Arc::clone(&shared) };
    let run = move || {
        let ended = EndOnDrop(Arc::clone(&samples.shared));
        write(&samples);
        drop(ended);
    };
    let thread = thread::Builder::new().name(name.to_owned()).spawn(run);
    thread.map_err(|source| TapError::Thread { purpose, source })?;
    Ok(SampleQueue { sender, shared })
}

impl QueueCounts {
    pub(crate) fn written(&self) -> u64 {
        self.written.load(Ordering::Relaxed)
    }

    pub(crate) fn dropped(&self) -> u64 {
        self.dropped.load(Ordering::Relaxed)
    }
}

impl<T> SampleQueue<T> {
    /// Queues the sample that `make` builds, of about `octets` octets. If the queue is full, counts it as dropped.
    pub(crate) fn offer(&self, octets: usize, make: impl FnOnce() -> T) {
        let shared = &*self.shared;
        let waiting = shared.octets.load(Ordering::Relaxed);
        let has_room = shared.ready.load(Ordering::Relaxed) && waiting.saturating_add(octets) <= MAX_OCTETS;
        if has_room {
            shared.octets.fetch_add(octets, Ordering::Relaxed);
            if self.sender.try_send((octets, make())).is_ok() {
                return;
            }
            shared.octets.fetch_sub(octets, Ordering::Relaxed);
        }
        shared.counts.dropped.fetch_add(1, Ordering::Relaxed);
    }

    /// Whether the writer has a usable output.
    pub(crate) fn is_ready(&self) -> bool {
        self.shared.ready.load(Ordering::Relaxed)
    }

    /// Makes the writer reopen its file.
    pub(crate) fn reopen(&self) {
        self.shared.reopen.store(true, Ordering::Relaxed);
    }

    /// A handle for waiting until the writer has ended.
    pub(crate) fn end(&self) -> WriterHandle {
        WriterHandle(Arc::clone(&self.shared))
    }
}

impl<T> SampleReceiver<T> {
    /// Waits up to `wait` for the next sample.
    pub(crate) fn next(&self, wait: Duration) -> Next<T> {
        let received = match self.receiver.try_recv() {
            Err(TryRecvError::Empty) if !wait.is_zero() => match self.receiver.recv_timeout(wait) {
                Ok(item) => Ok(item),
                Err(RecvTimeoutError::Timeout) => Err(TryRecvError::Empty),
                Err(RecvTimeoutError::Disconnected) => Err(TryRecvError::Disconnected),
            },
            received => received,
        };
        match received {
            Ok((octets, item)) => {
                self.shared.octets.fetch_sub(octets, Ordering::Relaxed);
                Next::Item(item)
            }
            Err(TryRecvError::Empty) => Next::Idle,
            Err(TryRecvError::Disconnected) => Next::End,
        }
    }

    /// Sets whether the writer has a usable output.
    pub(crate) fn set_ready(&self, ready: bool) {
        self.shared.ready.store(ready, Ordering::Relaxed);
    }

    /// True once after each call of [`SampleQueue::reopen`].
    pub(crate) fn take_reopen_request(&self) -> bool {
        self.shared.reopen.load(Ordering::Relaxed) && self.shared.reopen.swap(false, Ordering::Relaxed)
    }

    /// Counts items that were written.
    pub(crate) fn count_written(&self, count: u64) {
        self.shared.counts.written.fetch_add(count, Ordering::Relaxed);
    }

    /// Counts items that could not be written.
    pub(crate) fn count_dropped(&self, count: u64) {
        self.shared.counts.dropped.fetch_add(count, Ordering::Relaxed);
    }
}

impl WriterHandle {
    pub(crate) fn wait_until(&self, deadline: Instant) {
        // Polled, because this happens only once, at the end of the program, and needs nothing from the writers.
        while !self.0.ended.load(Ordering::Acquire) && Instant::now() < deadline {
            thread::sleep(Duration::from_millis(5));
        }
    }
}

/// Marks the writer as ended, even if it panicked.
struct EndOnDrop(Arc<Shared>);

impl Drop for EndOnDrop {
    fn drop(&mut self) {
        self.0.ready.store(false, Ordering::Relaxed);
        self.0.ended.store(true, Ordering::Release);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;

    use super::*;

    #[test]
    fn a_stalled_writer_drops_samples_without_blocking() {
        let counts = Arc::default();
        let (go, wait) = channel::<()>();
        let queue = spawn_writer("test", "a test", &counts, true, move |samples: &SampleReceiver<usize>| {
            wait.recv().expect("the start signal");
            while let Next::Item(_) = samples.next(Duration::from_secs(10)) {
                samples.count_written(1);
            }
        });
        let queue = queue.expect("a thread");
        for number in 0..MAX_SAMPLES + 100 {
            queue.offer(1, || number);
        }
        assert_eq!((counts.written(), counts.dropped()), (0, 100));
        queue.offer(MAX_OCTETS, || unreachable!("the sample exceeds the octet limit"));
        assert_eq!(counts.dropped(), 101);
        go.send(()).expect("the writer waits");
        let end = queue.end();
        drop(queue);
        end.wait_until(Instant::now() + Duration::from_secs(30));
        assert_eq!((counts.written(), counts.dropped()), (MAX_SAMPLES as u64, 101), "all queued samples were written");
    }

    #[test]
    fn a_writer_that_is_not_ready_is_offered_nothing() {
        let counts = Arc::default();
        let queue = spawn_writer("test", "a test", &counts, false, move |samples: &SampleReceiver<()>| {
            while !matches!(samples.next(Duration::from_secs(10)), Next::End) {}
        });
        let queue = queue.expect("a thread");
        queue.offer(1, || unreachable!("a dropped sample must not be built"));
        assert_eq!((counts.dropped(), queue.is_ready()), (1, false));
    }
}
