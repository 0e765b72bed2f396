//! Allocates free loopback ports for test servers that cannot bind to port 0.

use std::{
    net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket},
    ops::Range,
    sync::{Mutex, PoisonError},
};

/// The ports to allocate. They are below the ephemeral range (from 32,768 on Linux), so that no outgoing connection
/// takes a port while its server restarts.
const PORTS: Range<u16> = 10_000..32_000;
/// A process reserves this many ports at a time, by listening on the first of them until it exits.
const BLOCK: u16 = 100;

/// Returns a loopback address that is free over UDP and TCP, and that no other test process is given.
///
/// # Panics
/// If no port is left.
#[track_caller]
pub fn free_address() -> SocketAddr {
    static BLOCKS: Mutex<Vec<(TcpListener, Range<u16>)>> = Mutex::new(Vec::new());
    let mut blocks = BLOCKS.lock().unwrap_or_else(PoisonError::into_inner);
    let local = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let is_free = |address: &SocketAddr| UdpSocket::bind(address).is_ok() && TcpListener::bind(address).is_ok();
    loop {
        if let Some(address) = blocks.last_mut().and_then(|(_, ports)| ports.map(local).find(is_free)) {
            return address;
        }
        let reserve = |first| Some((TcpListener::bind(local(first)).ok()?, first + 1..first + BLOCK));
        blocks.push(PORTS.step_by(BLOCK.into()).find_map(reserve).expect("a free port"));
    }
}
