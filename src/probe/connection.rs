//! Direct TCP connections, and why they fail.

use std::{fmt, io, net::SocketAddr, time::Duration};

use http::{Request, Response};
use http_body_util::Empty;
use hyper::{
    body::{Bytes, Incoming},
    client::conn::http1,
};
use hyper_util::rt::TokioIo;
use rustix::io::Errno;
use socket2::{Domain, Socket, Type};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
};

/// Size limit of a response's header, in bytes.
pub(crate) const MAX_HEADER: usize = 64 << 10;
/// Most fields in a response's header.
pub(crate) const MAX_FIELDS: usize = 1024;

/// The result of one probe.
pub(crate) type Outcome = Result<Pass, Failure>;

/// How a probe has passed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pass {
    /// Nothing casts doubt on the result.
    Plain,
    /// A request without TLS was redirected to HTTPS on the same host, and got no response there. A proxy redirects
    /// without asking its backend.
    HttpsRedirect,
}

/// Why a probe did not pass. No variant can hold text that the target has chosen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Failure {
    /// The probe never left this server, and says nothing about the target.
    Local(&'static str),
    /// The target, or the network on the way to it, has failed.
    Remote(&'static str),
    /// An unexpected HTTP status.
    HttpStatus(u16),
    /// A gRPC status other than OK.
    GrpcStatus(u8),
}

impl Failure {
    pub(crate) const NO_DESCRIPTOR: Self = Self::Local("too many open files");
    pub(crate) const QUEUED: Self =
        Self::Local("hanging probes of this namespace use its share of the limit on open files");
    pub(crate) const TIMEOUT: Self = Self::Remote("timed out");
    pub(crate) const LARGE_HEADER: Self = Self::Remote("the response header exceeds 64 KiB or 1,024 fields");
    pub(crate) const NOT_HTTP: Self = Self::Remote("the response is not valid HTTP/1.1");
    pub(crate) const CLOSED: Self = Self::Remote("connection closed before the response was complete");

    /// Classifies an error that occurred after the first packet was sent.
    pub(crate) fn remote(error: &io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::ConnectionRefused => Self::Remote("connection refused"),
            io::ErrorKind::HostUnreachable => Self::Remote("host unreachable"),
            io::ErrorKind::NetworkUnreachable => Self::Remote("network unreachable"),
            io::ErrorKind::PermissionDenied => Self::Remote("connection rejected by a firewall"),
            io::ErrorKind::TimedOut => Self::TIMEOUT,
            _ => Self::CLOSED,
        }
    }

    /// Classifies an error that the kernel returned at once. The same code can be a local or a remote failure: "network
    /// unreachable" is local if this server has no route, and remote if a router reports it later.
    fn immediate(error: &io::Error) -> Self {
        match Errno::from_io_error(error) {
            // A target on this machine answers within the call.
            Some(Errno::CONNREFUSED | Errno::CONNRESET) => Self::remote(error),
            Some(Errno::NETUNREACH | Errno::HOSTUNREACH | Errno::NETDOWN) => Self::Local("no route to the address"),
            Some(Errno::AFNOSUPPORT) => Self::Local("the address family is not supported"),
            Some(Errno::ADDRNOTAVAIL | Errno::ADDRINUSE) => Self::Local("no source address or port is available"),
            Some(Errno::MFILE | Errno::NFILE) => Self::NO_DESCRIPTOR,
            Some(Errno::ACCESS | Errno::PERM) => Self::Local("a local rule forbids the connection"),
            _ => Self::Local("the system cannot open a connection"),
        }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Local(reason) | Self::Remote(reason) => f.write_str(reason),
            Self::HttpStatus(status) => write!(f, "HTTP status {status}"),
            Self::GrpcStatus(5) => f.write_str("gRPC status 5 (unknown service)"),
            Self::GrpcStatus(12) => f.write_str("gRPC status 12 (no health service)"),
            Self::GrpcStatus(status) => write!(f, "gRPC status {status}"),
        }
    }
}

/// Opens a connection that ends with a reset. A normal close would leave each probe in `TIME_WAIT` for a minute.
pub(crate) async fn connect(address: SocketAddr) -> Result<TcpStream, Failure> {
    let start = || {
        let address = SocketAddr::new(address.ip().to_canonical(), address.port());
        let socket = nonblocking_socket(Domain::for_address(address))?;
        socket.set_tcp_nodelay(true)?;
        socket.set_linger(Some(Duration::ZERO))?;
        match socket.connect(&address.into()) {
            Err(error) if Errno::from_io_error(&error) != Some(Errno::INPROGRESS) => Err(error),
            _ => TcpStream::from_std(socket.into()),
        }
    };
    let stream = start().map_err(|error| Failure::immediate(&error))?;
    match stream.writable().await.and_then(|()| stream.take_error()) {
        // A reset, unlike a refusal, follows a completed handshake.
        Ok(Some(error)) if matches!(error.kind(), io::ErrorKind::ConnectionReset | io::ErrorKind::BrokenPipe) => {
            Ok(stream)
        }
        Ok(None) => Ok(stream),
        Ok(Some(error)) | Err(error) => Err(Failure::remote(&error)),
    }
}

#[cfg(linux)]
fn nonblocking_socket(domain: Domain) -> io::Result<Socket> {
    Socket::new(domain, Type::STREAM.nonblocking(), None)
}

#[cfg(not(linux))]
fn nonblocking_socket(domain: Domain) -> io::Result<Socket> {
    let socket = Socket::new(domain, Type::STREAM, None)?;
    socket.set_nonblocking(true).map(|()| socket)
}

/// Sends one HTTP/1.1 request, and returns what `read` makes of the response. No task outlives the call.
pub(crate) async fn request<T, F: Future<Output = Result<T, Failure>>>(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    request: Request<Empty<Bytes>>,
    read: impl FnOnce(Response<Incoming>) -> F,
) -> Result<T, Failure> {
    let failure = |error: hyper::Error| {
        if error.is_parse_too_large() {
            Failure::LARGE_HEADER
        } else if error.is_parse() {
            Failure::NOT_HTTP
        } else {
            Failure::CLOSED
        }
    };
    // Browsers accept malformed fields too, so a target that sends them is serving.
    let handshake = http1::Builder::new()
        .max_buf_size(MAX_HEADER)
        .max_headers(MAX_FIELDS)
        .allow_obsolete_multiline_headers_in_responses(true)
        .allow_spaces_after_header_name_in_responses(true)
        .ignore_invalid_headers_in_responses(true)
        .handshake(TokioIo::new(stream));
    let (mut sender, connection) = handshake.await.map_err(failure)?;
    // Queued before the connection is polled, which would refuse a response that arrives ahead of its request.
    let response = sender.send_request(request);
    drive(connection, async { read(response.await.map_err(failure)?).await }).await
}

/// Runs `exchange` while polling its connection. The connection's errors reach the exchange by themselves.
pub(crate) async fn drive<T>(connection: impl Future, exchange: impl Future<Output = T>) -> T {
    let mut exchange = std::pin::pin!(exchange);
    tokio::select! {
        result = &mut exchange => return result,
        _ = connection => {}
    }
    exchange.await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_errors_before_the_first_packet_are_local() {
        for errno in [Errno::NETUNREACH, Errno::AFNOSUPPORT, Errno::ADDRNOTAVAIL, Errno::MFILE, Errno::NOBUFS] {
            assert!(matches!(Failure::immediate(&errno.into()), Failure::Local(_)), "{errno}");
        }
        assert_eq!(Failure::remote(&Errno::NETUNREACH.into()), Failure::Remote("network unreachable"));
        assert_eq!(Failure::immediate(&Errno::CONNREFUSED.into()), Failure::Remote("connection refused"));
    }
}
