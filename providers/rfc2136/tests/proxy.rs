//! A connection to the server that loses or damages messages.

use std::{
    io,
    net::SocketAddr,
    sync::{Arc, Mutex},
};

use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
};

use crate::tsig::with_length;

#[derive(Debug, Clone, Copy)]
pub(super) enum Fault {
    LoseRequest,
    /// Closes the connection in place of the response message with this index.
    Cut(usize),
    Skip(usize),
    Damage(usize),
    Unsign(usize),
}

pub(super) struct Proxy {
    pub(super) address: SocketAddr,
    fault: Arc<Mutex<Option<(usize, Fault)>>>,
}

impl Proxy {
    pub(super) async fn start(server: SocketAddr) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let proxy = Self { address: listener.local_addr().unwrap(), fault: Arc::default() };
        let fault = proxy.fault.clone();
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let mut fault = fault.lock().unwrap();
                let due = fault.take_if(|(calls, _)| *calls == 0).map(|(_, fault)| fault);
                *fault = fault.map(|(calls, fault)| (calls - 1, fault));
                tokio::spawn(relay(client, server, due));
            }
        });
        proxy
    }

    /// Applies a fault after this many more exchanges.
    pub(super) fn fail(&self, calls: usize, fault: Fault) {
        *self.fault.lock().unwrap() = Some((calls, fault));
    }
}

async fn relay(mut client: TcpStream, server: SocketAddr, fault: Option<Fault>) -> io::Result<()> {
    let request = read(&mut client).await?;
    if matches!(fault, Some(Fault::LoseRequest)) {
        return Ok(());
    }
    let mut server = TcpStream::connect(server).await?;
    server.write_all(&with_length(&request).unwrap()).await?;
    for index in 0.. {
        let mut message = tokio::select! {
            message = read(&mut server) => message?,
            _ = client.read_u8() => break,
        };
        match fault {
            Some(Fault::Cut(at)) if at == index => break,
            Some(Fault::Skip(at)) if at == index => continue,
            // The RA flag, which only the signature protects.
            Some(Fault::Damage(at)) if at == index => message[3] ^= 0x80,
            Some(Fault::Unsign(from)) if from <= index => message[11] = 0,
            _ => {}
        }
        client.write_all(&with_length(&message).unwrap()).await?;
    }
    Ok(())
}

async fn read(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut message = vec![0; stream.read_u16().await?.into()];
    stream.read_exact(&mut message).await?;
    Ok(message)
}
