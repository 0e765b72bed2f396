//! The load balancer of a DNS Service.

use std::{
    io,
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
};

use tokio::{
    net::{TcpListener, TcpStream, UdpSocket},
    sync::watch,
    task::JoinSet,
};

use crate::{api::RUNTIME, network, wait_for};

/// Forwards port 53 to one replica, until it is dropped.
pub struct LoadBalancer {
    replica: watch::Sender<SocketAddr>,
    _listeners: JoinSet<()>,
}

impl LoadBalancer {
    /// Listens at this address.
    pub fn start(address: Ipv4Addr, replica: SocketAddr) -> Self {
        let bind =
            async || io::Result::Ok((UdpSocket::bind((address, 53)).await?, TcpListener::bind((address, 53)).await?));
        let (udp, tcp) = wait_for("port 53 is free", || network::at(address, || RUNTIME.block_on(bind())));
        let (mut listeners, replica) = (JoinSet::new(), watch::Sender::new(replica));
        listeners.spawn_on(forward_udp(udp, replica.subscribe()), RUNTIME.handle());
        listeners.spawn_on(forward_tcp(tcp, replica.subscribe()), RUNTIME.handle());
        Self { replica, _listeners: listeners }
    }

    /// Sends further queries and connections to this replica.
    pub fn forward_to(&self, replica: SocketAddr) {
        self.replica.send_replace(replica);
    }
}

async fn forward_udp(socket: UdpSocket, replica: watch::Receiver<SocketAddr>) {
    let (socket, mut exchanges, mut buffer) = (Arc::new(socket), JoinSet::new(), [0; 1500]);
    while let Ok((length, client)) = socket.recv_from(&mut buffer).await {
        let (socket, replica) = (socket.clone(), *replica.borrow());
        exchanges.spawn(async move {
            let upstream = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await?;

            upstream.send_to(&buffer[..length], replica).await?;

            let length = upstream.recv(&mut buffer).await?;
            socket.send_to(&buffer[..length], client).await
        });
    }
}

async fn forward_tcp(listener: TcpListener, replica: watch::Receiver<SocketAddr>) {
    while let Ok((mut client, _)) = listener.accept().await {
        let replica = *replica.borrow();
        tokio::spawn(async move {
            tokio::io::copy_bidirectional(&mut client, &mut TcpStream::connect(replica).await?).await
        });
    }
}
