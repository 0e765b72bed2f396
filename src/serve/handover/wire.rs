//! The wire format of the socket hand-over between the old and the new process.
//!
//! Messages are text preceded by their length in four octets; the first line begins with the name and version of the
//! protocol. Descriptors are sent with the first octet of their message. The socket is a stream rather than
//! `SOCK_SEQPACKET`, because with the latter, sending to a peer that has left discards what it sent before (Linux,
//! `unix_dgram_disconnected`).

use std::{
    fmt,
    io::{self, IoSlice, IoSliceMut, Read as _, Write as _},
    mem::MaybeUninit,
    net::SocketAddr,
    os::{
        fd::{AsFd, BorrowedFd, OwnedFd},
        unix::net::UnixStream,
    },
    path::Path,
    time::{Duration, Instant},
};

use nix::unistd::{Uid, geteuid};
use rustix::{
    cmsg_space,
    event::{PollFd, PollFlags, Timespec, poll},
    io::{Errno, FdFlags, fcntl_setfd},
    net::{
        RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, ReturnFlags, SendAncillaryBuffer, SendAncillaryMessage,
        SendFlags, recvmsg, sendmsg,
    },
};

use super::HandOverError;

/// Protocol and version.
const PROTOCOL: &str = "mcdns-handover/1";
/// Descriptors that one message carries; the kernel takes 253 (`SCM_MAX_FD`, unix(7)).
pub(super) const MAX_SOCKETS: usize = 64;
/// Longest message in octets: twice the size of 64 descriptions of at most 70 octets.
const MAX_MESSAGE: usize = 16 * 1024;
/// Time limit for receiving the rest of a message, and for sending one.
const IO_TIMEOUT: Duration = Duration::from_secs(10);
/// Where `MSG_NOSIGNAL` is missing, it is enough that Rust programs ignore `SIGPIPE`.
const SEND_FLAGS: SendFlags = cfg_select! {
    linux => SendFlags::NOSIGNAL,
    _ => SendFlags::empty(),
};
/// Linux marks received descriptors close-on-exec atomically; elsewhere that takes a second call.
const RECEIVE_FLAGS: RecvFlags = cfg_select! {
    linux => RecvFlags::CMSG_CLOEXEC,
    _ => RecvFlags::empty(),
};

/// One message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Message {
    /// The new process requests the sockets.
    RequestSockets,
    /// The old process describes each attached descriptor; `more` is set if another such message follows.
    Sockets { descriptions: Vec<Description>, more: bool },
    /// The new process requests the state directory.
    Take,
    /// The old process has released the state directory.
    Released,
    /// The new process is serving.
    Ready,
    /// The old process stops serving.
    Done,
    /// The old process keeps serving, and the new process must exit.
    Refused(String),
}

/// Identifies the listener that a socket belongs to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Description {
    /// `udp` or `tcp`.
    pub(super) transport: String,
    /// `plain`, `dot` or `doh`.
    pub(super) service: String,
    pub(super) address: SocketAddr,
}

/// The UNIX socket between the two processes.
#[derive(Debug)]
pub(super) struct Connection(UnixStream);

impl Connection {
    /// Sets time limits, so that neither side waits forever for the rest of a message.
    pub(super) fn new(stream: UnixStream) -> io::Result<Self> {
        stream.set_read_timeout(Some(IO_TIMEOUT))?;
        stream.set_write_timeout(Some(IO_TIMEOUT))?;
        Ok(Self(stream))
    }

    /// Refuses peers that run as neither our own user nor root. With `root_trusts`, root accepts an old process of any
    /// user: it is about to become that user, and the path is from its own settings.
    pub(super) fn check_peer(&self, root_trusts: bool) -> Result<(), HandOverError> {
        let (own, uid) = (geteuid(), peer_user(&self.0).map_err(HandOverError::Gone)?);
        if uid.is_root() || uid == own || root_trusts && own.is_root() {
            return Ok(());
        }
        Err(HandOverError::Foreign { uid: uid.as_raw() })
    }

    #[expect(clippy::disallowed_macros, reason = "Cargo.toml turns debug assertions on for this crate")]
    pub(super) fn send(&mut self, message: &Message, sockets: &[BorrowedFd<'_>]) -> Result<(), HandOverError> {
        let text = message.to_string();
        let length = u32::try_from(text.len()).unwrap_or(u32::MAX).to_be_bytes();
        let mut buffer = [MaybeUninit::uninit(); cmsg_space!(ScmRights(MAX_SOCKETS))];
        let mut control = SendAncillaryBuffer::new(&mut buffer);
        let fits = sockets.is_empty() || control.push(SendAncillaryMessage::ScmRights(sockets));
        debug_assert!(fits && text.len() <= MAX_MESSAGE, "the caller must split long messages");
        let sent = sendmsg(&self.0, &[IoSlice::new(&length)], &mut control, SEND_FLAGS);
        sent.map_err(io::Error::from).and_then(|_| self.0.write_all(text.as_bytes())).map_err(HandOverError::Gone)
    }

    /// Receives the next message and its descriptors.
    pub(super) fn receive(&mut self) -> Result<(Message, Vec<OwnedFd>), HandOverError> {
        self.receive_with(RECEIVE_FLAGS)
    }

    fn receive_with(&mut self, flags: RecvFlags) -> Result<(Message, Vec<OwnedFd>), HandOverError> {
        let mut length = [0; 4];
        let mut buffer = [MaybeUninit::uninit(); cmsg_space!(ScmRights(MAX_SOCKETS))];
        let mut control = RecvAncillaryBuffer::new(&mut buffer);
        let received = recvmsg(&self.0, &mut [IoSliceMut::new(&mut length)], &mut control, flags)
            .map_err(|error| HandOverError::Gone(error.into()))?;
        let mut sockets = Vec::new();
        for message in control.drain() {
            if let RecvAncillaryMessage::ScmRights(rights) = message {
                sockets.extend(rights);
            }
        }
        for socket in &sockets {
            fcntl_setfd(socket, FdFlags::CLOEXEC).map_err(|error| HandOverError::Gone(error.into()))?;
        }
        if received.bytes == 0 {
            return Err(HandOverError::Gone(io::ErrorKind::UnexpectedEof.into()));
        }
        let length = u32::from_be_bytes(length) as usize;
        if received.bytes < 4 || length > MAX_MESSAGE || received.flags.contains(ReturnFlags::CTRUNC) {
            return Err(HandOverError::Unexpected("something without a length".to_owned()));
        }
        let mut octets = vec![0; length];
        self.0.read_exact(&mut octets).map_err(HandOverError::Gone)?;
        let text = String::from_utf8_lossy(&octets);
        match Message::parse(&text) {
            Some(Message::Refused(reason)) => Err(HandOverError::Refused(reason)),
            Some(message) => Ok((message, sockets)),
            None => Err(HandOverError::Unexpected(text.lines().next().unwrap_or_default().to_owned())),
        }
    }

    /// Receives the next message, within this time.
    pub(super) fn receive_within(&mut self, limit: Duration) -> Result<(Message, Vec<OwnedFd>), HandOverError> {
        match wait_readable(self.as_fd(), None, Some(Instant::now() + limit)) {
            Ok(true) => self.receive(),
            Ok(false) => Err(HandOverError::Late(limit)),
            Err(error) => Err(HandOverError::Gone(error)),
        }
    }
}

impl AsFd for Connection {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

impl Message {
    fn parse(text: &str) -> Option<Self> {
        let mut lines = text.lines();
        let word = lines.next()?.strip_prefix(PROTOCOL)?.strip_prefix(' ')?;
        Some(match word.split_once(' ').unwrap_or((word, "")) {
            ("ask", "") => Self::RequestSockets,
            ("sockets", more @ ("more" | "all")) => {
                let descriptions = lines.map(Description::parse).collect::<Option<Vec<_>>>()?;
                Self::Sockets { descriptions, more: more == "more" }
            }
            ("take", "") => Self::Take,
            ("released", "") => Self::Released,
            ("ready", "") => Self::Ready,
            ("done", "") => Self::Done,
            ("refused", reason) => Self::Refused(reason.to_owned()),
            _ => return None,
        })
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{PROTOCOL} ")?;
        match self {
            Self::RequestSockets => f.write_str("ask"),
            Self::Sockets { descriptions, more } => {
                f.write_str(if *more { "sockets more" } else { "sockets all" })?;
                descriptions.iter().try_for_each(|Description { transport, service, address }| {
                    write!(f, "\n{transport} {service} {address}")
                })
            }
            Self::Take => f.write_str("take"),
            Self::Released => f.write_str("released"),
            Self::Ready => f.write_str("ready"),
            Self::Done => f.write_str("done"),
            Self::Refused(reason) => write!(f, "refused {}", reason.replace('\n', " ")),
        }
    }
}

impl Description {
    fn parse(line: &str) -> Option<Self> {
        let mut words = line.split(' ');
        let (transport, service) = (words.next()?.to_owned(), words.next()?.to_owned());
        let address = words.next()?.parse().ok()?;
        words.next().is_none().then_some(Self { transport, service, address })
    }
}

/// Returns the effective user of the process at the other end.
fn peer_user(stream: &UnixStream) -> io::Result<Uid> {
    // Linux has no `getpeereid`, so this tests the real target instead of the crate's own `cfg(linux)` switch.
    cfg_select! {
        target_os = "linux" => Ok(Uid::from_raw(rustix::net::sockopt::socket_peercred(stream)?.uid.as_raw())),
        _ => Ok(nix::unistd::getpeereid(stream)?.0),
    }
}

/// Connects to the process that waits at `path`; `None` if there is none.
pub(super) fn connect(path: &Path) -> io::Result<Option<Connection>> {
    match UnixStream::connect(path) {
        Ok(stream) => Connection::new(stream).map(Some),
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Waits until there is something to read (true), or until the deadline or until `end` is closed (false).
pub(super) fn wait_readable(
    source: BorrowedFd<'_>,
    end: Option<BorrowedFd<'_>>,
    deadline: Option<Instant>,
) -> io::Result<bool> {
    loop {
        let timeout = deadline.map(|deadline| deadline.saturating_duration_since(Instant::now()));
        let timeout = timeout.and_then(|left| Timespec::try_from(left).ok());
        let mut watched = vec![PollFd::from_borrowed_fd(source, PollFlags::IN)];
        watched.extend(end.map(|end| PollFd::from_borrowed_fd(end, PollFlags::IN)));
        match poll(&mut watched, timeout.as_ref()) {
            Ok(0) => return Ok(false),
            Ok(_) if watched.get(1).is_some_and(|end| !end.revents().is_empty()) => return Ok(false),
            Ok(_) => return Ok(true),
            Err(Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn received_sockets_close_on_exec_without_the_linux_flag() {
        let (old, new) = UnixStream::pair().unwrap();
        let socket = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
        Connection::new(old).unwrap().send(&Message::Ready, &[socket.as_fd()]).unwrap();
        let (message, sockets) = Connection::new(new).unwrap().receive_with(RecvFlags::empty()).unwrap();
        assert_eq!(message, Message::Ready);
        assert_eq!(rustix::io::fcntl_getfd(&sockets[0]), Ok(FdFlags::CLOEXEC));
    }
}
