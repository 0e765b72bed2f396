//! The buffers of one batch of requests, and of their answers.
//!
//! Batching needs `recvmmsg` and `sendmmsg`. Outside Linux, or if a sandbox such as gVisor rejects these calls, each
//! batch holds one datagram.

use std::{net::UdpSocket, ops::Range};

use nix::errno::Errno;

use super::datagram::{self, Address, Route};
#[cfg(linux)]
use super::mmsg::{Receiver, Sender};
use crate::{packet_info, update::SendAnswer};

/// The most datagrams in a batch.
pub(super) const BATCH: usize = 32;
/// The longest request that is read in full; queries are far shorter. It is not a multiple of the page size, because
/// the starts of all buffers would then compete for one set of the processor's cache.
const MAX_REQUEST: usize = 4096 + 128;
/// Receiving a batch costs more than receiving one datagram. After this many requests have arrived singly, only one
/// call in this many tries a batch.
#[cfg(linux)]
const SINGLES: usize = 8;

/// The requests that one system call has delivered.
pub(super) struct Requests<'s, A> {
    socket: &'s UdpSocket,
    is_wildcard: bool,
    #[cfg(linux)]
    receiver: Option<Receiver<'s, A>>,
    /// Calls since the last one that delivered several requests.
    singles: usize,
    buffers: Box<[u8]>,
    /// The position of each request in `buffers`.
    received: Vec<(Range<usize>, Route<A>)>,
}

/// Answers that have not been sent yet.
pub(super) struct Answers<'s, A> {
    socket: &'s UdpSocket,
    #[cfg(linux)]
    sender: Option<Sender<'s, A>>,
    octets: Vec<u8>,
    /// The position of each answer in `octets`.
    pending: Vec<(Range<usize>, Route<A>)>,
}

impl<'s, A: Address> Requests<'s, A> {
    pub(super) fn new(socket: &'s UdpSocket) -> Self {
        Self {
            socket,
            is_wildcard: socket.local_addr().is_ok_and(packet_info::is_wildcard),
            #[cfg(linux)]
            receiver: Some(Receiver::new(socket)),
            singles: 0,
            buffers: vec![0; BATCH * MAX_REQUEST].into(),
            received: Vec::with_capacity(BATCH),
        }
    }

    /// Replaces the batch with the datagrams that the kernel has. With `wait`, it waits for the first one only.
    #[inline]
    pub(super) fn receive(&mut self, wait: bool) -> Result<(), Errno> {
        self.singles = if self.received.len() > 1 { 0 } else { self.singles.wrapping_add(1) };
        self.received.clear();
        #[cfg(linux)]
        if (self.singles < SINGLES || self.singles.is_multiple_of(SINGLES))
            && let Some(receiver) = &mut self.receiver
        {
            let buffers = self.buffers.as_chunks_mut::<MAX_REQUEST>().0.iter_mut().map(|buffer| &mut buffer[..]);
            let result = receiver.receive(buffers, wait, |index, length, route| {
                self.received.push((index * MAX_REQUEST..index * MAX_REQUEST + length, route));
            });
            match result {
                Err(Errno::EINVAL | Errno::ENOSYS) => self.receiver = None,
                _ => return result,
            }
        }
        let (length, route) = datagram::receive(self.socket, self.is_wildcard, &mut self.buffers[..MAX_REQUEST], wait)?;
        self.received.extend(route.map(|route| (0..length, route)));
        Ok(())
    }

    pub(super) fn iter(&self) -> impl ExactSizeIterator<Item = (&[u8], &Route<A>)> {
        self.received.iter().map(|(range, route)| (&self.buffers[range.clone()], route))
    }
}

impl<'s, A: Address> Answers<'s, A> {
    pub(super) fn new(socket: &'s UdpSocket) -> Self {
        let (octets, pending) = (Vec::with_capacity(BATCH * MAX_REQUEST), Vec::with_capacity(BATCH));
        Self {
            socket,
            #[cfg(linux)]
            sender: Some(Sender::new(socket)),
            octets,
            pending,
        }
    }

    #[inline]
    pub(super) fn push(&mut self, answer: &[u8], route: &Route<A>) {
        let start = self.octets.len();
        self.octets.extend_from_slice(answer);
        self.pending.push((start..self.octets.len(), *route));
    }

    /// Sends all answers in order, and returns how many of them the kernel refused.
    #[inline]
    pub(super) fn send(&mut self) -> usize {
        let (mut rest, mut refused) = (&self.pending[..], 0);
        while let [(range, route), ..] = rest {
            let send_one = || usize::from(route.send(self.socket, &self.octets[range.clone()]));
            #[cfg(not(linux))]
            let sent = send_one();
            #[cfg(linux)]
            let sent = match &mut self.sender {
                Some(sender) if rest.len() > 1 => sender.send::<BATCH>(&self.octets, rest),
                Some(sender) if route.from.is_some() => sender.send::<1>(&self.octets, rest),
                _ => Ok(send_one()),
            }
            .unwrap_or_else(|error| {
                // These errors may mean that `sendmmsg` is unsupported, but a client with source port 0 also causes
                // EINVAL. So retry with a single send, and disable batching only if that succeeds.
                let sent = if matches!(error, Errno::EINVAL | Errno::ENOSYS) { send_one() } else { 0 };
                if sent > 0 {
                    self.sender = None;
                }
                sent
            });
            refused += usize::from(sent == 0);
            rest = &rest[sent.max(1)..];
        }
        self.octets.clear();
        self.pending.clear();
        refused
    }

    /// Returns a function that sends one answer from another thread.
    #[cold]
    pub(super) fn send_later(&self, route: Route<A>) -> SendAnswer {
        let socket = self.socket.try_clone();
        Box::new(move |answer| socket.is_ok_and(|socket| route.send(&socket, answer)))
    }
}

#[cfg(test)]
#[cfg(linux)]
mod tests {
    use std::{net::SocketAddr, time::Duration};

    use nix::sys::socket::{SockaddrIn, SockaddrIn6};
    use proptest::prelude::*;

    use super::*;
    use crate::{sockets::udp_socket, udp::mmsg::NEXT_ERROR};

    /// A server, and a client on loopback.
    fn sockets(listen: &str) -> (UdpSocket, UdpSocket) {
        let server = udp_socket(listen.parse().unwrap(), false).unwrap();
        let client = UdpSocket::bind(if listen.starts_with('[') { "[::1]:0" } else { "127.0.0.1:0" }).unwrap();
        for socket in [&server, &client] {
            socket.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
        }
        (server, client)
    }

    /// Echoes a query to each address. If a query's flag is true, its answer is made too long for UDP, so that sending
    /// fails.
    fn exchange<A: Address>(listen: &str, queries: &[(String, bool)]) {
        let (server, client) = sockets(listen);
        let at = |address: &str| SocketAddr::new(address.parse().unwrap(), server.local_addr().unwrap().port());
        for (number, (address, _)) in (0_u8..).zip(queries) {
            client.send_to(&[number], at(address)).unwrap();
        }
        let (mut requests, mut answers) = (Requests::<A>::new(&server), Answers::new(&server));
        let (too_long, mut received, mut refused) = (vec![0; 1 << 16], 0, 0);
        let allocations = allocation_counter::measure(|| {
            while received < queries.len() {
                requests.receive(true).unwrap();
                for (request, route) in requests.iter() {
                    answers.push(if queries[usize::from(request[0])].1 { &too_long } else { request }, route);
                    received += 1;
                }
                refused += answers.send();
            }
        });
        assert_eq!(requests.receive(false), Err(Errno::EAGAIN));
        assert_eq!(refused, queries.iter().filter(|(_, fails)| *fails).count());
        assert!(refused > 0 || allocations.count_total == 0, "{allocations:?}");
        for (number, (address, _)) in (0_u8..).zip(queries).filter(|(_, (_, fails))| !fails) {
            let mut answer = [0; 8];
            assert_eq!((client.recv_from(&mut answer).unwrap(), answer[0]), ((1, at(address)), number));
        }
    }

    #[test]
    fn batches_need_no_allocation() {
        let queries = |address: &str| vec![(address.to_owned(), false); 2 * BATCH + 1];
        exchange::<SockaddrIn>("127.0.0.1:0", &queries("127.0.0.1"));
        exchange::<SockaddrIn>("0.0.0.0:0", &queries("127.0.0.7"));
        exchange::<SockaddrIn6>("[::1]:0", &queries("::1"));
        exchange::<SockaddrIn6>("[::]:0", &queries("::1"));
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(scale::cases(256)))]

        #[test]
        fn answers_come_from_the_queried_address_and_a_failed_send_affects_no_other(
            queries in prop::collection::vec((r"127\.0\.0\.(1|1|1|2|3)", prop::bool::weighted(0.1)), 1..3 * BATCH),
        ) {
            exchange::<SockaddrIn>("0.0.0.0:0", &queries);
        }
    }

    #[test]
    fn single_requests_keep_their_source_and_a_burst_brings_batches_back() {
        for (listen, last) in [("127.0.0.1:0", 1), ("0.0.0.0:0", 7)] {
            let (server, client) = sockets(listen);
            let queried = SocketAddr::from(([127, 0, 0, last], server.local_addr().unwrap().port()));
            let (mut requests, mut answers) = (Requests::<SockaddrIn>::new(&server), Answers::new(&server));
            for _ in 0..3 * SINGLES {
                client.send_to(b"query", queried).unwrap();
                let allocations = allocation_counter::measure(|| {
                    requests.receive(true).unwrap();
                    requests.iter().for_each(|(request, route)| answers.push(request, route));
                    answers.send();
                });
                assert_eq!((allocations.count_total, client.recv_from(&mut [0; 8]).unwrap()), (0, (5, queried)));
            }
            for _ in 0..BATCH {
                client.send_to(b"query", queried).unwrap();
            }
            assert!((0..SINGLES).any(|_| requests.receive(true).is_ok() && requests.iter().len() > 1));
        }
    }

    #[test]
    fn batching_stops_without_loss_when_the_system_refuses_it() {
        for error in [Errno::EINVAL, Errno::ENOSYS] {
            let (server, client) = sockets("0.0.0.0:0");
            let queried = SocketAddr::from(([127, 0, 0, 7], server.local_addr().unwrap().port()));
            let (mut requests, mut answers) = (Requests::<SockaddrIn>::new(&server), Answers::new(&server));
            for is_first in [true, false] {
                client.send_to(b"query", queried).unwrap();
                NEXT_ERROR.set(Some(error));
                requests.receive(true).unwrap();
                assert_eq!(NEXT_ERROR.replace(Some(error)).is_none(), is_first, "a call of recvmmsg");
                requests.iter().for_each(|(request, route)| answers.push(request, route));
                assert_eq!(answers.send(), 0);
                assert_eq!(NEXT_ERROR.take().is_none(), is_first, "a call of sendmmsg");
                assert_eq!(client.recv_from(&mut [0; 8]).unwrap(), (5, queried));
            }
        }
    }

    #[test]
    fn an_invalid_destination_does_not_stop_batching() {
        let (server, _) = sockets("127.0.0.1:0");
        let mut answers = Answers::new(&server);
        for _ in 0..2 {
            answers.push(b"answer", &Route { to: SockaddrIn::new(127, 0, 0, 1, 0), from: None });
        }
        assert_eq!(answers.send(), 2);
        assert!(answers.sender.is_some());
    }

    #[test]
    fn a_later_answer_comes_from_the_queried_address() {
        answer_later::<SockaddrIn>("0.0.0.0:0", "127.0.0.7");
        answer_later::<SockaddrIn6>("[::]:0", "::1");
    }

    fn answer_later<A: Address>(listen: &str, queried: &str) {
        let (server, client) = sockets(listen);
        let queried = SocketAddr::new(queried.parse().unwrap(), server.local_addr().unwrap().port());
        client.send_to(b"query", queried).unwrap();
        let mut requests = Requests::<A>::new(&server);
        requests.receive(true).unwrap();
        assert!(Answers::new(&server).send_later(*requests.iter().next().unwrap().1)(b"answer"));
        assert_eq!(client.recv_from(&mut [0; 8]).unwrap(), (6, queried));
    }
}
