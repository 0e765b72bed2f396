//! Proxies gRPC without TLS. A call and its response each begin with a HEADERS frame (RFC 9113 section 4.1).

use std::{
    collections::BTreeMap,
    io,
    net::SocketAddr,
    sync::{Arc, Mutex},
};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpStream, tcp::ReadHalf},
};

use super::{CallFault, Proxy, State, connect, lock};

const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const CANCEL: [u8; 4] = [0, 0, 0, 8];
/// `END_STREAM` and `END_HEADERS`.
const LAST_HEADERS: u8 = 5;
/// The length of the client connection preface (RFC 9113 section 3.4).
const PREFACE: usize = 24;

impl Proxy {
    /// Starts a proxy that supports [`Proxy::fail`] for gRPC calls.
    pub fn grpc(server: SocketAddr) -> Self {
        Self::start(move |client, state| relay(client, server, state))
    }
}

async fn relay(mut client: TcpStream, server: SocketAddr, state: Arc<State>) -> io::Result<()> {
    let mut server = connect(server).await?;
    let ((mut from_client, to_client), (mut from_server, mut to_server)) = (client.split(), server.split());
    let (to_client, faults) = (tokio::sync::Mutex::new(to_client), Mutex::new(BTreeMap::<u32, CallFault>::new()));
    let fault_of = |stream: u32| lock(&faults).get(&stream).copied();
    let requests = async {
        let mut preface = [0; PREFACE];
        from_client.read_exact(&mut preface).await?;
        to_server.write_all(&preface).await?;
        loop {
            let (kind, stream, bytes) = read_frame(&mut from_client).await?;
            if kind == HEADERS
                && let Some(fault) = state.next_call()
            {
                lock(&faults).insert(stream, fault);
            }
            match fault_of(stream) {
                Some(CallFault::LoseRequest) => return Ok(()),
                Some(CallFault::Throttle) if kind == HEADERS => {
                    // The server must see the header fields to keep its HPACK table in step.
                    to_server.write_all(&[bytes, frame(RST_STREAM, 0, stream, &CANCEL)].concat()).await?;
                    to_client
                        .lock()
                        .await
                        .write_all(&frame(HEADERS, LAST_HEADERS, stream, &throttled_headers()))
                        .await?;
                }
                Some(CallFault::Throttle) => {}
                _ => to_server.write_all(&bytes).await?,
            }
        }
    };
    let responses = async {
        loop {
            let (kind, stream, bytes) = read_frame(&mut from_server).await?;
            if kind == HEADERS && fault_of(stream) == Some(CallFault::Cut(0)) {
                return Ok(());
            }
            to_client.lock().await.write_all(&bytes).await?;
        }
    };
    tokio::select! { result = requests => result, result = responses => result }
}

/// Returns the type, the stream ID and all bytes of the next frame.
async fn read_frame(from: &mut ReadHalf<'_>) -> io::Result<(u8, u32, Vec<u8>)> {
    let mut bytes = vec![0; 9];
    from.read_exact(&mut bytes).await?;
    bytes.resize(9 + u32::from_be_bytes([0, bytes[0], bytes[1], bytes[2]]) as usize, 0);
    from.read_exact(&mut bytes[9..]).await?;
    Ok((bytes[3], u32::from_be_bytes([bytes[5], bytes[6], bytes[7], bytes[8]]), bytes))
}

fn frame(kind: u8, flags: u8, stream: u32, body: &[u8]) -> Vec<u8> {
    let length = u32::try_from(body.len()).expect("a short frame").to_be_bytes();
    [&length[1..], &[kind, flags], &stream.to_be_bytes(), body].concat()
}

/// The HPACK block (RFC 7541) of a throttled response: `:status: 200` from the static table, then literal fields.
fn throttled_headers() -> Vec<u8> {
    let mut block = vec![0x88];
    for (name, value) in
        [("content-type", "application/grpc"), ("grpc-status", "8"), ("grpc-message", "etcdserver: too many requests")]
    {
        block.push(0);
        for text in [name, value] {
            block.push(u8::try_from(text.len()).expect("a short text"));
            block.extend_from_slice(text.as_bytes());
        }
    }
    block
}
