//! Hand-over of the listening sockets to a new process without losing a query.
//!
//! Only one process at a time can lock the *state directory*, where mcdns saves data across restarts. So the old
//! process (the *predecessor*) passes the directory to the new process (the *successor*) too.
//!
//! ```text
//!   new process                     UNIX socket                      old process
//!   ───────────                                                      ───────────
//!   connects                     ── sockets? ──►
//!                                ◄── sockets ──      descriptions and descriptors (SCM_RIGHTS), 64 a message
//!                                ── take ──►         flushes and releases its state directory, stops observing,
//!   takes the state directory,   ◄── released ──       and keeps answering
//!   binds what is new,
//!   starts answering             ── ready ──►
//!   is alone                     ◄── done ──         stops reading UDP and accepting TCP, ends its connections, exits
//! ```
//!
//! Between "starts answering" and "ready", both processes read the same sockets: each datagram goes to one of them,
//! which answers it. At least one process always has each socket open, so nothing that the kernel has delivered is
//! lost. Connections belong to the process that accepted them, which finishes them.
//!
//! If the new process dies, sends an unexpected message or times out before it sends "ready", the old process
//! reacquires its state directory ([`Predecessor::resume`]) and keeps serving. The new process, if alive, receives
//! "refused" and must exit. If the old process dies, the new process continues.
//!
//! The socket has mode 0600, and each side accepts only its own user or root as a peer (`SO_PEERCRED`, unix(7)). QUIC
//! sockets are not handed over: the state of a connection cannot be, so each process has its own (`SO_REUSEPORT`).

mod inherited;
mod offer;
mod wire;

use std::{
    fs, io,
    os::{
        fd::AsFd as _,
        unix::{
            fs::PermissionsExt as _,
            net::{UnixListener, UnixStream},
        },
    },
    path::{Path, PathBuf},
    sync::{Arc, Weak},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use thiserror::Error;
use tokio::sync::watch;

pub use inherited::Inherited;
pub(crate) use offer::Offer;
use wire::{Connection, Message, wait_readable};

use crate::{server::Server, udp::Phase};

/// The default timeout for each step of the new process. Between "take" and "ready" it loads its state and zones, which
/// can take a minute.
pub const PATIENCE: Duration = Duration::from_mins(2);
/// How long the first message may take: it is sent right after connecting.
const FIRST_MESSAGE_TIMEOUT: Duration = Duration::from_secs(5);

/// Why sockets could not be handed over or taken over.
#[derive(Debug, Error)]
pub enum HandOverError {
    /// The UNIX socket cannot be created or connected to. Settings or permissions have to change.
    #[error("cannot hand over through {}", path.display())]
    Socket {
        /// The path of the socket.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// Another running server waits there; stop it or take it over first.
    #[error("another running server is waiting at {} for its successor", .0.display())]
    Busy(PathBuf),
    /// The other process runs as another user.
    #[error("the process at the other end runs as user {uid}; it must run as the same user as this one, or as root")]
    Foreign {
        /// User ID of that process.
        uid: u32,
    },
    /// The other process ended, or the system failed; a retry may help.
    #[error("the other process has ended")]
    Gone(#[source] io::Error),
    /// The other process did not take its next step in time; a retry may help.
    #[error("the other process did not continue within {} s", .0.as_secs())]
    Late(Duration),
    /// The other process speaks another protocol, most likely because it is another version of this program.
    #[error("the other process sent an unknown message: {0:?}")]
    Unexpected(String),
    /// The old process continues unchanged, and the new one must end.
    #[error("the running server refused: {0}")]
    Refused(String),
}

/// Callbacks with which the old process releases and reacquires its state. The [`HandOver`] thread calls them.
pub trait Predecessor: Send + 'static {
    /// Flushes the state directory to disk and releases it, and stops reading its sources. Answering continues. On an
    /// error the new process is refused and [`Predecessor::resume`] is called.
    fn release(&mut self) -> io::Result<()>;

    /// The new process failed: takes the state directory again and resumes reading its sources.
    fn resume(&mut self);
}

/// For servers that keep nothing on disk.
impl Predecessor for () {
    fn release(&mut self) -> io::Result<()> {
        Ok(())
    }

    fn resume(&mut self) {}
}

/// Listens for a successor process until it is dropped. Drop it before stopping the server.
#[derive(Debug)]
pub struct HandOver {
    taken: watch::Receiver<bool>,
    thread: Option<JoinHandle<()>>,
    /// One end of a socket pair. Closing it makes the hand-over thread exit.
    end: Option<UnixStream>,
}

/// State of the hand-over thread.
struct HandOverThread<P> {
    /// `None` once a successor has taken over.
    listener: Option<UnixListener>,
    /// The socket's path. Its device and inode, in `identity`, distinguish it from a successor's socket.
    path: PathBuf,
    identity: (u64, u64),
    end: UnixStream,
    offer: Weak<Offer>,
    phase: Arc<Phase>,
    predecessor: P,
    timeout: Duration,
    taken: watch::Sender<bool>,
}

impl HandOver {
    /// Waits at `path` for a successor, in a thread of its own, with `timeout` for each of its steps. A socket left
    /// there by a dead server is replaced; that of a predecessor is gone after [`Inherited::ready`].
    pub fn listen(
        path: &Path,
        server: &Server,
        predecessor: impl Predecessor,
        timeout: Duration,
    ) -> Result<Self, HandOverError> {
        let failed = |source| HandOverError::Socket { path: path.to_owned(), source };
        if wire::connect(path).map_err(failed)?.is_some() {
            return Err(HandOverError::Busy(path.to_owned()));
        }
        let (listener, identity) = open(path).map_err(failed)?;
        let (end, wake) = UnixStream::pair().map_err(failed)?;
        let (taken, when_taken) = watch::channel(false);
        let waiting = HandOverThread {
            listener: Some(listener),
            path: path.to_owned(),
            identity,
            end: wake,
            offer: server.offer(),
            phase: server.phase(),
            predecessor,
            timeout,
            taken,
        };
        let thread = thread::Builder::new().name("hand-over".to_owned()).spawn(move || waiting.run());
        Ok(Self { taken: when_taken, thread: Some(thread.map_err(failed)?), end: Some(end) })
    }

    /// Becomes true once a successor answers: it is time to [retire](Server::retire).
    pub fn taken(&self) -> watch::Receiver<bool> {
        self.taken.clone()
    }
}

impl Drop for HandOver {
    fn drop(&mut self) {
        self.end.take();
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            tracing::error!("the thread that waits for a successor panicked");
        }
    }
}

impl<P: Predecessor> HandOverThread<P> {
    fn run(mut self) {
        while let Some(listener) = &self.listener
            && let Ok(true) = wait_readable(listener.as_fd(), Some(self.end.as_fd()), None)
        {
            let accepted = listener.accept().and_then(|(stream, _)| Connection::new(stream));
            let Ok(mut connection) = accepted else { continue };
            if let Err(error) = self.serve(&mut connection) {
                let _ = connection.send(&Message::Refused(error.to_string()), &[]);
                tracing::warn!(
                    error = &error as &dyn std::error::Error,
                    "a successor failed; this process keeps serving"
                );
            }
        }
        self.close();
    }

    /// Stops waiting. A successor may already have put its own socket at the path.
    fn close(&mut self) {
        if self.listener.take().is_some() && identity(&self.path).is_ok_and(|found| found == self.identity) {
            let _ = fs::remove_file(&self.path);
        }
    }

    /// Runs the hand-over protocol with one new process.
    fn serve(&mut self, connection: &mut Connection) -> Result<(), HandOverError> {
        connection.check_peer(false)?;
        expect(&self.receive(connection, FIRST_MESSAGE_TIMEOUT)?, &Message::RequestSockets)?;
        self.phase.share();
        // If the hand-over fails, the new process must exit, so this process is again the only user of the sockets.
        self.hand_over(connection).inspect_err(|_| self.phase.own())
    }

    fn hand_over(&mut self, connection: &mut Connection) -> Result<(), HandOverError> {
        let offer = self.offer.upgrade().ok_or_else(|| refusal("the server is stopping"))?;
        offer.send(connection)?;
        drop(offer);
        expect(&self.receive(connection, self.timeout)?, &Message::Take)?;
        let released = self.predecessor.release().map_err(|error| refusal(&error.to_string()));
        released.and_then(|()| self.await_successor(connection)).inspect_err(|_| self.predecessor.resume())
    }

    /// Confirms the release, and waits until the successor is serving.
    fn await_successor(&mut self, connection: &mut Connection) -> Result<(), HandOverError> {
        connection.send(&Message::Released, &[])?;
        expect(&self.receive(connection, self.timeout)?, &Message::Ready)?;
        tracing::info!("a successor has taken over; this process exits");
        // Close the hand-over socket before confirming, so that the successor finds the path free.
        self.close();
        self.taken.send_replace(true);
        // The successor answers whether it receives this or not.
        let _ = connection.send(&Message::Done, &[]);
        Ok(())
    }

    fn receive(&self, connection: &mut Connection, timeout: Duration) -> Result<Message, HandOverError> {
        let deadline = Instant::now() + timeout;
        match wait_readable(connection.as_fd(), Some(self.end.as_fd()), Some(deadline)) {
            Ok(true) => connection.receive().map(|(message, _)| message),
            Ok(false) if Instant::now() >= deadline => Err(HandOverError::Late(timeout)),
            Ok(false) => Err(refusal("the server is stopping")),
            Err(error) => Err(HandOverError::Gone(error)),
        }
    }
}

fn expect(message: &Message, expected: &Message) -> Result<(), HandOverError> {
    if message == expected { Ok(()) } else { Err(HandOverError::Unexpected(message.to_string())) }
}

fn refusal(reason: &str) -> HandOverError {
    HandOverError::Refused(reason.to_owned())
}

/// Binds a UNIX socket, restricts its mode, and then renames it to `path`, replacing any existing socket.
fn open(path: &Path) -> io::Result<(UnixListener, (u64, u64))> {
    let mut name = path.as_os_str().to_owned();
    name.push(format!(".{}", std::process::id()));
    let unfinished = PathBuf::from(name);
    let _ = fs::remove_file(&unfinished);
    // Anyone who connects before the mode is set is refused by the check of the peer's user.
    let listener = UnixListener::bind(&unfinished)?;
    let finish = || {
        fs::set_permissions(&unfinished, fs::Permissions::from_mode(0o600))?;
        let identity = identity(&unfinished)?;
        fs::rename(&unfinished, path)?;
        io::Result::Ok(identity)
    };
    let identity = finish().inspect_err(|_| drop(fs::remove_file(&unfinished)))?;
    Ok((listener, identity))
}

fn identity(path: &Path) -> io::Result<(u64, u64)> {
    use std::os::unix::fs::MetadataExt as _;
    fs::symlink_metadata(path).map(|metadata| (metadata.dev(), metadata.ino()))
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;
    use crate::{Listener, PolicyStore, SnapshotStore};

    #[test]
    fn a_failed_hand_over_restores_socket_ownership_and_can_be_retried() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("hand-over.sock");
        let (store, policy) = (Arc::new(SnapshotStore::default()), PolicyStore::default());
        let listener = Listener::plain((Ipv4Addr::LOCALHOST, 0).into());
        let old = Server::bind(&[listener], 1, &store, &policy).expect("a free port");
        let address = old.addresses()[0];
        let receive = || Inherited::receive(&path).expect("no error").expect("a running server");
        // The successor fails before the release of the state directory, after it, and after it has begun to serve.
        for step in 0..3 {
            let hand_over = HandOver::listen(&path, &old, (), PATIENCE).expect("the path is free");
            let mut inherited = receive();
            assert!(old.phase().shares_sockets(), "the sockets are shared");
            if step > 0 {
                inherited.take().expect("released");
            }
            let new = (step > 1).then(|| {
                let new = Server::bind_inheriting(&[Listener::plain(address)], 1, &store, &policy, &mut inherited);
                new.expect("the same port")
            });
            drop((new, inherited));
            // A second connection is served only after the failure of the first has been handled.
            drop(receive());
            drop(hand_over);
            assert!(!old.phase().shares_sockets(), "failed at step {step}");
        }
        let hand_over = HandOver::listen(&path, &old, (), PATIENCE).expect("the path is free");
        let mut inherited = receive();
        inherited.take().expect("released");
        let new = Server::bind_inheriting(&[Listener::plain(address)], 1, &store, &policy, &mut inherited);
        let new = new.expect("the same port");
        assert!(new.phase().shares_sockets(), "the sockets are still shared");
        inherited.ready().expect("the old server stops");
        drop(hand_over);
        assert!(old.phase().shares_sockets() && !new.phase().shares_sockets());
        old.retire();
        new.stop();
    }
}
