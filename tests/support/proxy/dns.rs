//! Proxies DNS over TCP, with one exchange on each connection.

use std::{io, net::SocketAddr, sync::Arc};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};

use super::{CallFault, Proxy, State, connect};

impl Proxy {
    /// Starts a proxy that supports [`Proxy::fail`] for DNS exchanges.
    pub fn dns(server: SocketAddr) -> Self {
        Self::start(move |client, state| relay(client, server, state))
    }
}

async fn relay(mut client: TcpStream, server: SocketAddr, state: Arc<State>) -> io::Result<()> {
    let fault = state.next_call();
    let request = read(&mut client).await?;
    if matches!(fault, Some(CallFault::LoseRequest)) {
        return Ok(());
    }
    if matches!(fault, Some(CallFault::Hang)) {
        return client.read_to_end(&mut Vec::new()).await.map(drop);
    }
    let mut server = connect(server).await?;
    server.write_all(&with_length(&request)).await?;
    for index in 0.. {
        let mut message = tokio::select! {
            message = read(&mut server) => message?,
            _ = client.read_u8() => break,
        };
        match fault {
            Some(CallFault::Cut(at)) if at == index => break,
            Some(CallFault::Skip(at)) if at == index => continue,
            // Flip the RA flag. The message stays valid, so only TSIG verification can detect the change.
            Some(CallFault::Damage(at)) if at == index => message[3] ^= 0x80,
            Some(CallFault::Unsign(from)) if from <= index => message[11] = 0,
            _ => {}
        }
        client.write_all(&with_length(&message)).await?;
    }
    Ok(())
}

async fn read(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut message = vec![0; stream.read_u16().await?.into()];
    stream.read_exact(&mut message).await?;
    Ok(message)
}

fn with_length(message: &[u8]) -> Vec<u8> {
    [&u16::try_from(message.len()).expect("a DNS message").to_be_bytes(), message].concat()
}
