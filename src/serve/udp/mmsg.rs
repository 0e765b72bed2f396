//! Batched UDP I/O on Linux with `recvmmsg` and `sendmmsg`, without allocation.

use std::{
    io::{IoSlice, IoSliceMut},
    net::UdpSocket,
    ops::Range,
    os::fd::AsRawFd as _,
};

use nix::{
    cmsg_space,
    errno::Errno,
    libc,
    sys::socket::{MsgFlags, MultiHeaders, recvmmsg, sendmmsg},
};

use super::{
    batch::BATCH,
    datagram::{Address, CONTROL, Route},
};
use crate::packet_info::Source;

#[cfg(test)]
thread_local! {
    /// Makes the next `recvmmsg` or `sendmmsg` call fail.
    pub(super) static NEXT_ERROR: std::cell::Cell<Option<Errno>> = const { std::cell::Cell::new(None) };
}

pub(super) struct Receiver<'s, A> {
    socket: &'s UdpSocket,
    headers: MultiHeaders<A>,
}

/// Sends batches of datagrams. The control buffer of a message header must have exactly the size of its control
/// message, so there are separate headers for no source address, an IPv4 source and an IPv6 source.
pub(super) struct Sender<'s, A> {
    socket: &'s UdpSocket,
    plain: MultiHeaders<A>,
    v4: MultiHeaders<A>,
    v6: MultiHeaders<A>,
}

impl<'s, A: Address> Receiver<'s, A> {
    pub(super) fn new(socket: &'s UdpSocket) -> Self {
        Self { socket, headers: MultiHeaders::preallocate(BATCH, Some(vec![0; CONTROL])) }
    }

    /// Calls `received` with the index of the buffer, the length and the route of each datagram.
    #[inline]
    pub(super) fn receive<'b>(
        &mut self,
        mut buffers: impl Iterator<Item = &'b mut [u8]>,
        wait: bool,
        mut received: impl FnMut(usize, usize, Route<A>),
    ) -> Result<(), Errno> {
        #[cfg(test)]
        NEXT_ERROR.take().map_or(Ok(()), Err)?;
        let flags = if wait { MsgFlags::MSG_WAITFORONE } else { MsgFlags::MSG_DONTWAIT };
        let mut slices: [_; BATCH] = std::array::from_fn(|_| [IoSliceMut::new(buffers.next().unwrap_or_default())]);
        let mut lacks_room = false;
        for (index, request) in
            recvmmsg(self.socket.as_raw_fd(), &mut self.headers, &mut slices, flags, None)?.enumerate()
        {
            lacks_room |= request.flags.contains(MsgFlags::MSG_CTRUNC);
            if let Some(route) = Route::of(&request) {
                received(index, request.bytes, route);
            }
        }
        // The kernel shrinks the room for control messages to what it has used, and nix does not restore it. So
        // allocate new headers if a control message was truncated.
        if lacks_room {
            *self = Self::new(self.socket);
        }
        Ok(())
    }
}

impl<'s, A: Address> Sender<'s, A> {
    pub(super) fn new(socket: &'s UdpSocket) -> Self {
        let controls = [None, Some(cmsg_space!(libc::in_pktinfo)), Some(cmsg_space!(libc::in6_pktinfo))];
        let [plain, v4, v6] = controls.map(|control| MultiHeaders::preallocate(BATCH, control));
        Self { socket, plain, v4, v6 }
    }

    /// Sends the leading `answers` that share a source address, because `nix` allows only one source per call. Each
    /// answer is a range of `octets`. Returns how many were sent, or the error for the first answer.
    #[inline]
    pub(super) fn send<const MAX: usize>(
        &mut self,
        octets: &[u8],
        answers: &[(Range<usize>, Route<A>)],
    ) -> Result<usize, Errno> {
        #[cfg(test)]
        NEXT_ERROR.take().map_or(Ok(()), Err)?;
        let from = answers.first().and_then(|(_, route)| route.from);
        let (mut datagrams, mut clients, mut count) = ([[IoSlice::new(&[])]; MAX], [None; MAX], 0);
        for (range, route) in answers.iter().take(MAX).take_while(|(_, route)| route.from == from) {
            (datagrams[count], clients[count]) = ([IoSlice::new(&octets[range.clone()])], Some(route.to));
            count += 1;
        }
        let headers = match from {
            None => &mut self.plain,
            Some(Source::V4(_)) => &mut self.v4,
            Some(Source::V6(_)) => &mut self.v6,
        };
        let source = from.as_ref().map(Source::control_message);
        sendmmsg(
            self.socket.as_raw_fd(),
            headers,
            &datagrams[..count],
            &clients[..count],
            source.as_slice(),
            MsgFlags::empty(),
        )
        .map(Iterator::count)
    }
}
