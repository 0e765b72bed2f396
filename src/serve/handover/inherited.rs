//! Takes over the listening sockets of a running mcdns process, so that a restart loses no query.

use std::{
    net::{TcpListener, UdpSocket},
    os::fd::OwnedFd,
    path::Path,
    sync::Arc,
    time::Duration,
};

use super::{
    HandOverError,
    offer::describe,
    wire::{self, Connection, Description, Message},
};
use crate::{listener::Listener, udp::Phase};

/// How long the running server may take for each step; before it releases its state directory, it flushes it to disk.
const STEP_TIMEOUT: Duration = Duration::from_mins(1);

/// Sockets of a running server, and the connection to it. The default value has no sockets, for a normal start.
///
/// If dropped before [`Inherited::ready`], the running server stays as it is.
#[derive(Debug, Default)]
pub struct Inherited {
    sockets: Vec<(Description, OwnedFd)>,
    connection: Option<Connection>,
    /// The lifecycle state of the new server, once it uses these sockets.
    new_phase: Option<Arc<Phase>>,
}

impl Inherited {
    /// Gets the sockets of the server that waits at `path`; `None` if no server does.
    pub fn receive(path: &Path) -> Result<Option<Self>, HandOverError> {
        let failed = |source| HandOverError::Socket { path: path.to_owned(), source };
        let Some(mut connection) = wire::connect(path).map_err(failed)? else { return Ok(None) };
        connection.check_peer(true)?;
        connection.send(&Message::RequestSockets, &[])?;
        let mut all = Vec::new();
        loop {
            match connection.receive_within(STEP_TIMEOUT)? {
                (Message::Sockets { descriptions, more }, sockets) if descriptions.len() == sockets.len() => {
                    all.extend(descriptions.into_iter().zip(sockets));
                    if !more {
                        return Ok(Some(Self { sockets: all, connection: Some(connection), new_phase: None }));
                    }
                }
                (message, _) => return Err(HandOverError::Unexpected(message.to_string())),
            }
        }
    }

    /// Asks the running server to unlock its state directory, where it saves data across restarts; once this returns,
    /// the directory can be locked.
    pub fn take(&mut self) -> Result<(), HandOverError> {
        self.request(&Message::Take, &Message::Released)
    }

    /// Tells the running server to stop, because this process answers now. Sockets that nobody took over are closed. On
    /// an error the running server continues, and this process must end.
    pub fn ready(mut self) -> Result<(), HandOverError> {
        self.request(&Message::Ready, &Message::Done)?;
        if let Some(new_phase) = &self.new_phase {
            new_phase.own();
        }
        Ok(())
    }

    /// True if there is no running server.
    pub(crate) fn has_no_predecessor(&self) -> bool {
        self.connection.is_none()
    }

    /// Marks the new server's sockets as shared with the running server until [`Inherited::ready`].
    pub(crate) fn share_with(&mut self, new_phase: &Arc<Phase>) {
        if self.connection.is_some() {
            new_phase.share();
            self.new_phase = Some(Arc::clone(new_phase));
        }
    }

    /// Takes the UDP sockets of this listener.
    pub(crate) fn take_udp(&mut self, listener: &Listener) -> Vec<UdpSocket> {
        self.remove("udp", listener).map(UdpSocket::from).collect()
    }

    /// Takes the listening socket of this listener.
    pub(crate) fn take_tcp(&mut self, listener: &Listener) -> Option<TcpListener> {
        self.remove("tcp", listener).map(TcpListener::from).last()
    }

    fn remove(&mut self, transport: &str, listener: &Listener) -> impl Iterator<Item = OwnedFd> {
        let expected = describe(transport, listener, listener.address);
        let taken: Vec<_> = self.sockets.extract_if(.., |(description, _)| *description == expected).collect();
        taken.into_iter().map(|(_, socket)| socket)
    }

    fn request(&mut self, request_message: &Message, expected: &Message) -> Result<(), HandOverError> {
        let Some(connection) = &mut self.connection else { return Ok(()) };
        // If sending fails, the old process may have sent a refusal before it disconnected; that is read below.
        let _ = connection.send(request_message, &[]);
        match connection.receive_within(STEP_TIMEOUT) {
            Ok((message, _)) if message == *expected => Ok(()),
            Ok((message, _)) => Err(HandOverError::Unexpected(message.to_string())),
            // A server that keeps running sends "refused". If it has exited, this process owns its lock and sockets.
            Err(HandOverError::Gone(error)) => {
                tracing::warn!(%error, "the server to be taken over has ended");
                self.connection = None;
                Ok(())
            }
            Err(error) => Err(error),
        }
    }
}
