//! The system calls for a single datagram, which all platforms have.

use std::{
    io::{IoSlice, IoSliceMut},
    net::{SocketAddr, UdpSocket},
    os::fd::AsRawFd as _,
};

use nix::{
    errno::Errno,
    sys::socket::{MsgFlags, RecvMsg, SockaddrLike, recvfrom, recvmsg, sendmsg, sendto},
};

use crate::packet_info::Source;

/// Room for the control messages of one datagram, in octets; packet information takes 40 at most.
pub(super) const CONTROL: usize = 128;

/// A socket address of one family.
pub(super) trait Address: SockaddrLike + Into<SocketAddr> + Copy + Send + Sync + 'static {}

impl<A: SockaddrLike + Into<SocketAddr> + Copy + Send + Sync + 'static> Address for A {}

/// Where an answer goes, and from which address.
#[derive(Clone, Copy)]
pub(super) struct Route<A> {
    pub(super) to: A,
    /// The source address of the answer. With `None`, the kernel chooses it.
    pub(super) from: Option<Source>,
}

impl<A: Address> Route<A> {
    #[inline]
    pub(super) fn of(request: &RecvMsg<'_, '_, A>) -> Option<Self> {
        let from = request.cmsgs().ok().and_then(|mut messages| messages.find_map(Source::of));
        Some(Self { to: request.address?, from })
    }

    /// Sends one datagram; false if the kernel refuses it. If `from` is set, the `nix` crate allocates a buffer for the
    /// control message.
    #[inline]
    pub(super) fn send(&self, socket: &UdpSocket, answer: &[u8]) -> bool {
        let (socket, flags) = (socket.as_raw_fd(), MsgFlags::empty());
        match &self.from {
            None => sendto(socket, answer, &self.to, flags).is_ok(),
            Some(from) => {
                sendmsg(socket, &[IoSlice::new(answer)], &[from.control_message()], flags, Some(&self.to)).is_ok()
            }
        }
    }
}

/// Receives one datagram, and returns its length and its route.
#[inline]
pub(super) fn receive<A: Address>(
    socket: &UdpSocket,
    is_wildcard: bool,
    buffer: &mut [u8],
    wait: bool,
) -> Result<(usize, Option<Route<A>>), Errno> {
    #[repr(align(16))]
    struct Control([u8; CONTROL]);

    if wait && !is_wildcard {
        let (length, to) = recvfrom(socket.as_raw_fd(), buffer)?;
        return Ok((length, to.map(|to| Route { to, from: None })));
    }
    let flags = if wait { MsgFlags::empty() } else { MsgFlags::MSG_DONTWAIT };
    let (mut slices, mut control) = ([IoSliceMut::new(buffer)], Control([0; CONTROL]));
    let request = recvmsg(socket.as_raw_fd(), &mut slices, Some(&mut control.0), flags)?;
    Ok((request.bytes, Route::of(&request)))
}
