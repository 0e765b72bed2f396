//! Puts each HTTP/2 response into its own TLS record for clients that need it, and batches the socket writes.
//!
//! ```text
//!   hyper ── frames ──► ResponseSplitter ── one response ──► TLS ── records ──► BufferedTcp ── flush ──► TCP
//! ```
//!
//! If a TLS record holds several responses, dnsperf (up to 2.14) reads only the first, and the others time out. The
//! cause is that nghttp2 discards the remaining input when a callback pauses. BIND writes each response separately, so
//! the bug does not show there.
//!
//! An extra record costs 22 octets and about a microsecond, a seventh of the cost of a query. So responses are split
//! only for clients that identify themselves as dnsperf. To save system calls, the records are buffered until all
//! available responses are written.

use std::{
    cell::Cell,
    io::{self, IoSlice},
    pin::Pin,
    rc::Rc,
    task::{Context, Poll, ready},
};

use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::TcpStream,
};

/// Length of a frame header: length, type, flags, stream (RFC 9113 section 4.1).
const HEAD: usize = 9;
/// Types of frames that can end a stream (RFC 9113 sections 6.1 and 6.2), and the flag that says so.
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const END_STREAM: u8 = 1;
/// Octets of records that are buffered before they are written; the same as hyper gathers of frames.
const WRITE_BATCH: usize = 16 * 1024;
/// Room that is allocated for records at first: some twenty small answers.
const INITIAL_CAPACITY: usize = 4 * 1024;

/// Wraps an HTTP/2 connection. While enabled, it ends each write after a frame that ends a stream.
#[derive(Debug)]
pub(crate) struct ResponseSplitter<S> {
    stream: S,
    cursor: FrameCursor,
    is_enabled: Rc<Cell<bool>>,
}

/// The position of the output within its frames.
#[derive(Debug, Clone, Copy, Default)]
struct FrameCursor {
    head: [u8; HEAD],
    /// Octets of `head` seen so far.
    head_length: usize,
    /// Octets of the payload that are still to come.
    left: usize,
    /// The frame is the last of its stream.
    ends: bool,
}

/// A TCP stream that buffers writes until it is flushed.
#[derive(Debug)]
pub(crate) struct BufferedTcp {
    stream: TcpStream,
    octets: Vec<u8>,
    taken: usize,
    is_buffering: bool,
}

impl<S> ResponseSplitter<S> {
    /// `is_enabled` is checked before each write.
    pub(crate) fn new(stream: S, is_enabled: Rc<Cell<bool>>) -> Self {
        Self { stream, cursor: FrameCursor::default(), is_enabled }
    }
}

impl FrameCursor {
    /// Advances through `octets`, or up to the end of the first stream in them; returns how far.
    fn advance(&mut self, octets: &[u8], to_end_of_stream: bool) -> usize {
        let mut at = 0;
        while at < octets.len() {
            if self.left > 0 {
                let passed = self.left.min(octets.len() - at);
                self.left -= passed;
                at += passed;
            } else {
                let taken = (HEAD - self.head_length).min(octets.len() - at);
                self.head[self.head_length..self.head_length + taken].copy_from_slice(&octets[at..at + taken]);
                self.head_length += taken;
                at += taken;
                if self.head_length < HEAD {
                    break;
                }
                let [high, middle, low, kind, flags, ..] = self.head;
                self.head_length = 0;
                self.left = usize::from(high) << 16 | usize::from(middle) << 8 | usize::from(low);
                self.ends = matches!(kind, DATA | HEADERS) && flags & END_STREAM != 0;
            }
            if self.ends && self.left == 0 {
                self.ends = false;
                if to_end_of_stream {
                    break;
                }
            }
        }
        at
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for ResponseSplitter<S> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, octets: &[u8]) -> Poll<io::Result<usize>> {
        let end = self.cursor.clone().advance(octets, self.is_enabled.get());
        let written = ready!(Pin::new(&mut self.stream).poll_write(context, &octets[..end]))?;
        self.cursor.advance(&octets[..written], false);
        Poll::Ready(Ok(written))
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for ResponseSplitter<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl BufferedTcp {
    /// Starts unbuffered, because handshake messages must not be delayed.
    pub(crate) fn new(stream: TcpStream) -> Self {
        Self { stream, octets: Vec::new(), taken: 0, is_buffering: false }
    }

    pub(crate) fn start_buffering(&mut self) {
        self.is_buffering = true;
    }

    /// Writes the buffer to the socket. Ready once it is empty and freed.
    fn poll_send(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while self.taken < self.octets.len() {
            let taken = ready!(Pin::new(&mut self.stream).poll_write(context, &self.octets[self.taken..]))?;
            if taken == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            self.taken += taken;
        }
        (self.octets, self.taken) = (Vec::new(), 0);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for BufferedTcp {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, octets: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[IoSlice::new(octets)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        if !self.is_buffering {
            return Pin::new(&mut self.stream).poll_write_vectored(context, slices);
        }
        if self.octets.len() >= WRITE_BATCH {
            ready!(self.poll_send(context))?;
        }
        if self.octets.is_empty() {
            self.octets.reserve(INITIAL_CAPACITY);
        }
        for slice in slices {
            self.octets.extend_from_slice(slice);
        }
        Poll::Ready(Ok(slices.iter().map(|slice| slice.len()).sum()))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_send(context))?;
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_send(context))?;
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

impl AsyncRead for BufferedTcp {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl Drop for BufferedTcp {
    /// Tries to send unflushed data, usually a TLS alert.
    fn drop(&mut self) {
        let _ = self.stream.try_write(&self.octets[self.taken..]);
    }
}

#[cfg(test)]
mod tests {
    use std::{future::poll_fn, pin::pin};

    use super::*;

    /// Records each write, and accepts at most the given number of octets per call.
    struct Writes(Vec<Vec<u8>>, usize);

    impl AsyncWrite for Writes {
        fn poll_write(mut self: Pin<&mut Self>, _: &mut Context<'_>, octets: &[u8]) -> Poll<io::Result<usize>> {
            let taken = octets.len().min(self.1);
            self.0.push(octets[..taken].to_vec());
            Poll::Ready(Ok(taken))
        }

        fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }

        fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }
    }

    fn frame(kind: u8, flags: u8, payload: &[u8]) -> Vec<u8> {
        let length = u8::try_from(payload.len()).expect("a short payload");
        [&[0, 0, length, kind, flags, 0, 0, 0, 1][..], payload].concat()
    }

    /// Returns the writes into which `octets` is split.
    async fn written(octets: &[u8], most: usize) -> Vec<Vec<u8>> {
        let mut splitter = ResponseSplitter::new(Writes(Vec::new(), most), Rc::new(Cell::new(true)));
        let mut done = 0;
        while done < octets.len() {
            let mut splitter = pin!(&mut splitter);
            done += poll_fn(|context| splitter.as_mut().poll_write(context, &octets[done..])).await.expect("written");
        }
        splitter.stream.0
    }

    #[tokio::test]
    async fn a_write_ends_where_a_stream_does() {
        let (settings, headers) = (frame(4, 1, b"settings"), frame(HEADERS, 4, b"200"));
        let (part, last) = (frame(DATA, 0, b"an"), frame(DATA, END_STREAM, b"answer"));
        let empty = frame(DATA, END_STREAM, b"");
        let refused = frame(HEADERS, 4 | END_STREAM, b"404");
        let first = [&settings[..], &headers, &headers, &part, &last].concat();
        let all = [&first[..], &empty, &refused, &last, &headers].concat();
        assert_eq!(written(&all, usize::MAX).await, [first, empty, refused, last, headers]);
    }

    #[tokio::test]
    async fn writes_are_not_split_until_splitting_is_enabled() {
        let answer = frame(DATA, END_STREAM, b"answer");
        let twice = [&answer[..], &answer].concat();
        let is_enabled = Rc::new(Cell::new(false));
        let mut splitter = pin!(ResponseSplitter::new(Writes(Vec::new(), usize::MAX), Rc::clone(&is_enabled)));
        // Splitting is enabled in the middle of a frame header, and must still find the next frame.
        for octets in [&[&twice[..], &answer[..5]].concat()[..], &answer[5..], &twice[..answer.len()]] {
            let taken = poll_fn(|context| splitter.as_mut().poll_write(context, octets)).await.expect("written");
            assert_eq!(taken, octets.len());
            is_enabled.set(true);
        }
        let taken = poll_fn(|context| splitter.as_mut().poll_write(context, &twice)).await.expect("written");
        assert_eq!(taken, answer.len());
    }

    #[tokio::test]
    async fn frame_boundaries_are_tracked_across_partial_writes() {
        let all = [frame(HEADERS, 4, b"200"), frame(DATA, END_STREAM, b"answer")].concat();
        let twice = [&all[..], &all].concat();
        for most in 1..=all.len() {
            let writes = written(&twice, most).await;
            assert_eq!(writes.concat(), twice);
            let ends: Vec<usize> =
                writes.iter().scan(0, |end, write| Some(*end + write.len()).inspect(|now| *end = *now)).collect();
            assert!(ends.contains(&all.len()), "{most}: {ends:?}");
        }
    }
}
