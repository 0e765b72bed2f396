//! Opens the listening sockets.
//!
//! Each address gets a TCP listener, shared by all TCP threads, and one UDP socket per worker (`SO_REUSEPORT`), among
//! which the kernel spreads the clients. That option would also let a second server of the same user share the port
//! unnoticed, so a port is first bound without it.
//!
//! During a restart, a running process (the *predecessor*) can hand its sockets over to a new process (the
//! *successor*).

use std::{
    io,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, UdpSocket},
    os::fd::OwnedFd,
};

use rustix::{
    net::{bind, connect, listen, sockopt},
    process::{Resource, Rlimit, getrlimit, setrlimit},
};
use socket2::{Domain, Socket, Type as SocketType};
use thiserror::Error;

use crate::{
    handover::Inherited,
    listener::{Listener, Service},
    packet_info,
    streams::{CertificateError, StreamSocket},
    udp,
};

/// Connections that may wait to be accepted; the kernel caps this at `net.core.somaxconn`.
pub(crate) const BACKLOG: i32 = 4096;
/// Octets of UDP queries that may wait; the kernel caps this at `net.core.rmem_max`.
const RECEIVE_BUFFER: usize = 4 << 20;
/// Attempts to find a port that is free for both UDP and TCP, if any port will do.
const TRIES: usize = 16;

/// Why a server could not start.
#[derive(Debug, Error)]
pub enum BindError {
    /// Nothing to listen on.
    #[error("there is no address to listen on; give at least one")]
    NoAddress,
    /// An address cannot be bound.
    #[error("cannot listen on {address} ({transport}): {}", advice(source))]
    Address {
        /// The address.
        address: SocketAddr,
        /// `UDP` or `TCP`.
        transport: &'static str,
        /// The system's error.
        source: io::Error,
    },
    /// A certificate cannot be used.
    #[error("cannot listen on {address} with its certificate")]
    Certificate {
        /// The address.
        address: SocketAddr,
        /// What is wrong with it.
        source: Box<CertificateError>,
    },
    /// The library refused the settings of TLS or QUIC.
    #[error("cannot listen on {address}: {reason}")]
    Protocol {
        /// The address.
        address: SocketAddr,
        /// The library's error.
        reason: String,
    },
    /// The system provides no more threads or file descriptors.
    #[error("cannot start a server thread; raise the limits on processes and open files")]
    Thread(#[source] io::Error),
}

/// Lets this process open as many files as the system permits (its hard limit), because every connection takes one and
/// shells and service managers start programs with a limit of 1,024. Returns the new limit; `None` if there is none.
pub fn raise_file_limit() -> Option<u64> {
    let limit = getrlimit(Resource::Nofile);
    let raised = Rlimit { current: limit.maximum, maximum: limit.maximum };
    // If this fails, the previous limit still applies.
    if setrlimit(Resource::Nofile, raised).is_ok() { limit.maximum } else { limit.current }
}

/// The sockets of one listener. Those of transports that it does not serve are empty.
#[derive(Debug)]
pub(crate) struct BoundSockets {
    /// The bound address. If port 0 was requested, this has the port that the kernel chose.
    pub(crate) address: SocketAddr,
    /// One socket for each UDP thread. The first `udp_sockets` entries are distinct sockets, and the rest duplicate
    /// them.
    pub(crate) udp: Vec<UdpSocket>,
    pub(crate) udp_sockets: usize,
    /// Shared by all stream threads, which serve TCP, TLS, HTTPS and QUIC.
    pub(crate) tcp: Option<TcpListener>,
    /// One for each stream thread.
    pub(crate) quic: Vec<UdpSocket>,
}

impl BoundSockets {
    /// The socket that one stream thread needs.
    pub(crate) fn for_one_thread(&mut self) -> io::Result<StreamSocket> {
        match (&self.tcp, self.quic.pop()) {
            (_, Some(socket)) => Ok(StreamSocket::Datagrams(socket)),
            (Some(listener), None) => listener.try_clone().map(StreamSocket::Connections),
            (None, None) => Err(io::ErrorKind::NotFound.into()),
        }
    }
}

/// Opens the sockets of a listener for `workers` UDP threads, or takes over those of a predecessor.
///
/// If the predecessor had more UDP sockets, all of them are taken over, because the kernel spreads clients among them
/// and would keep filling those that nobody reads; if it had fewer, some are shared by several threads.
pub(crate) fn open(listener: &Listener, workers: usize, inherited: &mut Inherited) -> Result<BoundSockets, BindError> {
    let address = listener.address;
    match listener.service {
        Service::Plain => {
            let tcp = inherited.take_tcp(listener);
            let mut udp = inherited.take_udp(listener);
            if tcp.is_none() && udp.is_empty() {
                return open_both(address, workers);
            }
            let tcp = match tcp {
                Some(tcp) => tcp,
                None => tcp_listener(address).map_err(|source| refused(address, "TCP", source))?,
            };
            if udp.is_empty() {
                udp = shared_udp_sockets(address, workers)?;
            }
            let udp_sockets = udp.len();
            for at in 0..workers.saturating_sub(udp_sockets) {
                udp.push(udp[at].try_clone().map_err(BindError::Thread)?);
            }
            for socket in &udp {
                prepare_udp(socket, address).map_err(|source| refused(address, "UDP", source))?;
            }
            Ok(BoundSockets { address, udp, udp_sockets, tcp: Some(tcp), quic: Vec::new() })
        }
        Service::Tls(_) | Service::Https { .. } => {
            let tcp = match inherited.take_tcp(listener) {
                Some(tcp) => tcp,
                None => tcp_listener(address).map_err(|source| refused(address, "TCP", source))?,
            };
            let address = tcp.local_addr().map_err(|source| refused(address, "TCP", source))?;
            Ok(BoundSockets { address, udp: Vec::new(), udp_sockets: 0, tcp: Some(tcp), quic: Vec::new() })
        }
        // Each process has its own QUIC sockets: a connection's state cannot be handed over.
        Service::Quic(_) => {
            let (quic, address) = open_quic(address, workers, inherited.has_no_predecessor())?;
            Ok(BoundSockets { address, udp: Vec::new(), udp_sockets: 0, tcp: None, quic })
        }
    }
}

fn open_both(address: SocketAddr, workers: usize) -> Result<BoundSockets, BindError> {
    let (tcp, address, first) = bind_both(address)?;
    let udp = share(first, address, workers)?;
    Ok(BoundSockets { address, udp, udp_sockets: workers, tcp: Some(tcp), quic: Vec::new() })
}

/// Opens a socket for each thread. Unless `alone` is set, the previous process still listens on this port.
fn open_quic(address: SocketAddr, threads: usize, alone: bool) -> Result<(Vec<UdpSocket>, SocketAddr), BindError> {
    let refused = |source| refused(address, "UDP", source);
    if !alone {
        return Ok((shared_udp_sockets(address, threads)?, address));
    }
    let first = udp_socket(address, false).map_err(refused)?;
    let found = first.local_addr().map_err(refused)?;
    // A successor must be able to share this port. Bind at least two sockets, even for one thread, to verify that
    // sharing works.
    let mut sockets = share(first, found, threads.max(2))?;
    sockets.truncate(threads);
    Ok((sockets, found))
}

/// Opens further sockets on the port that `first` has bound exclusively. `first` stays open, for two reasons: after a
/// close, another program could take the port, or a child process that is just starting could still hold a copy of the
/// exclusive socket.
fn share(first: UdpSocket, address: SocketAddr, workers: usize) -> Result<Vec<UdpSocket>, BindError> {
    sockopt::set_socket_reuseport(&first, true).map_err(|error| refused(address, "UDP", error.into()))?;
    add_sockets(first, address, workers)
}

/// Adds sockets until there is one for each worker. gVisor ignores `SO_REUSEPORT` on a socket that is already bound, so
/// there `first` has to be replaced.
fn add_sockets(first: UdpSocket, address: SocketAddr, workers: usize) -> Result<Vec<UdpSocket>, BindError> {
    match shared_udp_sockets(address, workers.saturating_sub(1)) {
        Err(BindError::Address { source, .. }) if source.kind() == io::ErrorKind::AddrInUse => {
            drop(first);
            shared_udp_sockets(address, workers)
        }
        others => Ok([first].into_iter().chain(others?).collect()),
    }
}

fn shared_udp_sockets(address: SocketAddr, workers: usize) -> Result<Vec<UdpSocket>, BindError> {
    (0..workers).map(|_| udp_socket(address, true).map_err(|source| refused(address, "UDP", source))).collect()
}

/// Binds a port for both transports that nobody else uses; for port 0 the system chooses one.
fn bind_both(address: SocketAddr) -> Result<(TcpListener, SocketAddr, UdpSocket), BindError> {
    let mut tries = if address.port() == 0 { TRIES } else { 1 };
    loop {
        tries -= 1;
        let listener = tcp_listener(address).map_err(|source| refused(address, "TCP", source))?;
        let found = listener.local_addr().map_err(|source| refused(address, "TCP", source))?;
        match udp_socket(found, false) {
            Ok(first) => return Ok((listener, found, first)),
            Err(source) if tries == 0 => return Err(refused(found, "UDP", source)),
            Err(_) => {}
        }
    }
}

fn tcp_listener(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = new_socket(address, SocketType::STREAM)?;
    // A port whose last connections are still in TIME_WAIT is free.
    sockopt::set_socket_reuseaddr(&socket, true)?;
    bind(&socket, &address)?;
    listen(&socket, BACKLOG)?;
    let listener = TcpListener::from(socket);
    listener.set_nonblocking(true)?;
    Ok(listener)
}

pub(crate) fn udp_socket(address: SocketAddr, shared: bool) -> io::Result<UdpSocket> {
    let socket = new_socket(address, SocketType::DGRAM)?;
    if shared {
        sockopt::set_socket_reuseport(&socket, true)?;
    }
    let socket = UdpSocket::from(socket);
    prepare_udp(&socket, address)?;
    bind(&socket, &address)?;
    Ok(socket)
}

/// Makes the kernel refuse new datagrams for this socket, so that clients turn elsewhere at once; those already
/// delivered stay in it. Works by connecting the socket to itself.
pub(crate) fn refuse_new_datagrams(socket: &UdpSocket) {
    if let Ok(mut address) = socket.local_addr() {
        if address.ip().is_unspecified() {
            address.set_ip(if address.is_ipv4() { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() });
        }
        // If this fails, a few late queries are lost with the socket.
        let _ = connect(socket, &address);
    }
}

/// Options that a UDP socket needs, whether it is new or inherited.
fn prepare_udp(socket: &UdpSocket, address: SocketAddr) -> io::Result<()> {
    // As much as the system allows; less is still enough to serve.
    let _ = sockopt::set_socket_recv_buffer_size(socket, RECEIVE_BUFFER);
    // Answers normally fit every path. Forged ICMP messages about the path MTU must not cause fragmentation, which
    // would let an attacker inject fragments (RFC 9715); BIND, NSD and Knot do the same.
    #[cfg(linux)]
    let _ = match address {
        SocketAddr::V4(_) => sockopt::set_ip_mtu_discover(socket, sockopt::Ipv4PathMtuDiscovery::OMIT),
        SocketAddr::V6(_) => sockopt::set_ipv6_mtu_discover(socket, sockopt::Ipv6PathMtuDiscovery::OMIT),
    };
    if packet_info::is_wildcard(address) {
        packet_info::enable(socket, address)?;
    }
    socket.set_nonblocking(false)?;
    socket.set_read_timeout(Some(udp::WAIT))
}

fn new_socket(address: SocketAddr, socket_type: SocketType) -> io::Result<OwnedFd> {
    let socket = OwnedFd::from(Socket::new(Domain::for_address(address), socket_type, None)?);
    if address.is_ipv6() {
        // So that `0.0.0.0` and `[::]` can both be listened on.
        sockopt::set_ipv6_v6only(&socket, true)?;
    }
    Ok(socket)
}

fn refused(address: SocketAddr, transport: &'static str, source: io::Error) -> BindError {
    BindError::Address { address, transport, source }
}

/// What the operator can do about the error.
fn advice(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::AddrInUse => {
            "another program has this port; stop it (`ss -lntup` shows which one it is) or choose another port"
        }
        io::ErrorKind::PermissionDenied => {
            "ports below 1024 need the capability CAP_NET_BIND_SERVICE; grant it or choose a higher port"
        }
        io::ErrorKind::AddrNotAvailable => "this machine does not have this address; `ip address` shows those it has",
        _ => "the system refused it",
    }
}

#[cfg(all(test, linux))]
mod tests {
    use super::*;

    #[test]
    fn a_port_is_shared_although_a_child_has_a_copy_of_the_first_socket() {
        let (_tcp, address, first) = bind_both((Ipv4Addr::LOCALHOST, 0).into()).expect("a port");
        let _inherited = first.try_clone().expect("a copy");
        assert_eq!(share(first, address, 3).expect("sockets").len(), 3);
    }

    #[test]
    fn a_first_socket_that_stays_exclusive_is_replaced() {
        let (_tcp, address, first) = bind_both((Ipv4Addr::LOCALHOST, 0).into()).expect("a port");
        let sockets = add_sockets(first, address, 3).expect("sockets");
        assert_eq!(sockets.iter().flat_map(UdpSocket::local_addr).collect::<Vec<_>>(), [address; 3]);
        assert!(udp_socket(address, false).is_err(), "a second server must not get the port");
    }

    #[test]
    fn udp_sockets_ignore_path_mtu_messages() {
        let v4 = udp_socket((Ipv4Addr::LOCALHOST, 0).into(), true).expect("a socket");
        assert_eq!(sockopt::ip_mtu_discover(&v4), Ok(sockopt::Ipv4PathMtuDiscovery::OMIT));
        let v6 = udp_socket((Ipv6Addr::LOCALHOST, 0).into(), true).expect("a socket");
        assert_eq!(sockopt::ipv6_mtu_discover(&v6), Ok(sockopt::Ipv6PathMtuDiscovery::OMIT));
    }
}
