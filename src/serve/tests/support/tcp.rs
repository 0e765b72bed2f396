//! A server with one TCP listener, and blocking clients for it.

use std::{
    io::{self, Read as _, Write as _},
    net::{Ipv4Addr, SocketAddr, TcpStream},
    sync::Arc,
    time::Duration,
};

use mcdns_serve::{Listener, ListenerOptions, PolicyStore, Server, SnapshotStore};

use super::{query, show, snapshot};

const ANY_PORT: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 0);
pub(crate) const WAIT: Duration = Duration::from_secs(30);

pub(crate) fn server(options: ListenerOptions) -> Server {
    let texts = (0..200).map(|n| format!("big TXT {}-{n:03}\n", "x".repeat(200))).collect::<Vec<_>>().concat();
    let zone = snapshot(&[("example.com", &format!("www A 192.0.2.1\n{texts}"))]);
    let store = Arc::new(SnapshotStore::new(zone));
    let listener = Listener { options, ..Listener::plain(ANY_PORT) };
    Server::bind(&[listener], 1, &store, &PolicyStore::default()).expect("a free port")
}

pub(crate) fn connect(server: &Server) -> TcpStream {
    let stream = TcpStream::connect(server.addresses()[0]).expect("a connection");
    stream.set_read_timeout(Some(WAIT)).expect("a timeout");
    stream.set_write_timeout(Some(WAIT)).expect("a timeout");
    stream.set_nodelay(true).expect("no delay");
    stream
}

pub(crate) fn framed(qname: &str, record_type: &str, id: u16) -> Vec<u8> {
    let mut request = query(qname, record_type);
    request[..2].copy_from_slice(&id.to_be_bytes());
    [&u16::try_from(request.len()).expect("short").to_be_bytes(), &request[..]].concat()
}

pub(crate) fn read(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut length = [0; 2];
    stream.read_exact(&mut length)?;
    let mut reply = vec![0; usize::from(u16::from_be_bytes(length))];
    stream.read_exact(&mut reply)?;
    Ok(reply)
}

pub(crate) fn is_answered(stream: &mut TcpStream) -> bool {
    let sent = stream.write_all(&framed("www.example.com", "A", 7));
    sent.is_ok() && read(stream).is_ok_and(|reply| show(&reply).ends_with("192.0.2.1"))
}
