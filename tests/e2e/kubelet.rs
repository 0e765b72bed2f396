//! A stand-in for the port forwarding of a kubelet, so that `pods/portforward` of a real API server reaches a replica.
//!
//! ```text
//!   mcdns CLI ── WebSocket ──► API server ── TLS ──► Kubelet ── TCP ──► admin port
//! ```

use std::{
    collections::BTreeMap,
    error::Error,
    net::SocketAddr,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use futures::{SinkExt, StreamExt};
use http::HeaderValue;
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    task::JoinHandle,
};
use tokio_rustls::TlsAcceptor;
use tokio_tungstenite::tungstenite::{
    Message,
    handshake::server::{Request, Response},
};

use crate::{
    Api, World,
    api::{RUNTIME, kinds},
    controllers::POD,
    objects::merge,
};

const NODE: &str = "kubelet";
/// The container port of every Pod. It is not the chart's default, so a client must read it from the Pod.
const PORT: u16 = 9090;
/// The channels of the first port in the protocol `v4.channel.k8s.io`.
const DATA: u8 = 0;
const ERROR: u8 = 1;

/// A Node of the host cluster. It stops when dropped.
pub struct Kubelet {
    host: Api,
    state: Arc<Mutex<State>>,
    listener: JoinHandle<()>,
}

#[derive(Default)]
struct State {
    /// Where the container port of each Pod leads, by `namespace/name`.
    routes: BTreeMap<String, SocketAddr>,
    requested: Vec<String>,
}

impl Kubelet {
    /// Listens on loopback and registers the Node.
    #[track_caller]
    pub fn start(world: &World) -> Self {
        let listener = RUNTIME.block_on(TcpListener::bind("127.0.0.1:0")).expect("a port");
        let port = listener.local_addr().expect("an address").port();
        let (host, state) = (world.host().clone(), Arc::<Mutex<State>>::default());
        host.node(NODE, "r0", "z0");
        let status = json!({"addresses": [{"type": "InternalIP", "address": "127.0.0.1"}],
            "daemonEndpoints": {"kubeletEndpoint": {"Port": port}}});
        host.patch(kinds::NODE, NODE, "status", &json!({"status": status}));
        let (acceptor, shared) = (TlsAcceptor::from(world.identity().server_settings()), state.clone());
        let listener = RUNTIME.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(forward(stream, acceptor.clone(), shared.clone()));
            }
        });
        Self { host, state, listener }
    }

    /// Creates a Ready Pod of mcdns, `namespace/name`, whose port `admin` leads to this address. `changes` are merged
    /// into the object, status included.
    #[track_caller]
    pub fn run(&self, pod: &str, admin: SocketAddr, changes: &Value) {
        let (namespace, name) = pod.split_once('/').expect("a name with its namespace");
        let ports = json!([{"name": "dns", "containerPort": 5353}, {"name": "admin", "containerPort": PORT}]);
        let mut object = json!({"apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": name, "namespace": namespace, "labels": {"app.kubernetes.io/part-of": "mcdns"}},
            "spec": {"nodeName": NODE, "containers": [{"name": "mcdns", "image": "mcdns", "ports": ports}]},
            "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}});
        merge(&mut object, changes);
        lock(&self.state).routes.insert(pod.to_owned(), admin);
        self.host.create(POD, &object);
        self.host.patch(POD, pod, "status", &json!({"status": object["status"]}));
    }

    /// Refuses further connections to a Pod, as if its process had crashed.
    pub fn refuse(&self, pod: &str) {
        lock(&self.state).routes.remove(pod);
    }

    /// The Pods that were requested since the last call, in the order of their first request.
    pub fn take_requested(&self) -> Vec<String> {
        std::mem::take(&mut lock(&self.state).requested)
    }
}

impl Drop for Kubelet {
    fn drop(&mut self) {
        self.listener.abort();
    }
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Serves `/portForward/NAMESPACE/POD?port=PORT`. Each message begins with its channel.
async fn forward(
    stream: TcpStream,
    acceptor: TlsAcceptor,
    state: Arc<Mutex<State>>,
) -> Result<(), Box<dyn Error + Send + Sync>> {
    let mut target = String::new();
    #[allow(clippy::result_large_err, reason = "tungstenite defines the signature")]
    let upgrade = |request: &Request, mut response: Response| {
        target = request.uri().to_string();
        response.headers_mut().insert("sec-websocket-protocol", HeaderValue::from_static("v4.channel.k8s.io"));
        Ok(response)
    };
    let mut socket = tokio_tungstenite::accept_hdr_async(acceptor.accept(stream).await?, upgrade).await?;
    let (pod, port) = target.trim_start_matches("/portForward/").split_once("?port=").ok_or("no port")?;
    let port: u16 = port.parse()?;
    let route = {
        let mut state = lock(&state);
        if !state.requested.iter().any(|known| known == pod) {
            state.requested.push(pod.to_owned());
        }
        state.routes.get(pod).copied().filter(|_| port == PORT)
    };
    let message = |channel: u8, bytes: &[u8]| Message::binary([&[channel], bytes].concat());
    for channel in [DATA, ERROR] {
        socket.send(message(channel, &port.to_le_bytes())).await?;
    }
    // A kubelet connects only after the upgrade, so a client learns of a failure from the error channel.
    if let Some(address) = route {
        let (mut container, mut buffer) = (TcpStream::connect(address).await?, vec![0; 32 * 1024]);
        loop {
            tokio::select! {
                length = container.read(&mut buffer) => match length? {
                    0 => break,
                    length => socket.send(message(DATA, &buffer[..length])).await?,
                },
                received = socket.next() => match received.transpose()? {
                    Some(Message::Binary(bytes)) if bytes.first() == Some(&DATA) => {
                        container.write_all(&bytes[1..]).await?;
                    }
                    Some(Message::Close(_)) | None => break,
                    Some(_) => {}
                },
            }
        }
    } else {
        let error = format!("error forwarding port {port} to pod {pod}: connection refused");
        socket.send(message(ERROR, error.as_bytes())).await?;
    }
    socket.close(None).await?;
    // Closing with unread data would reset the connection and could discard the last messages.
    while socket.next().await.transpose()?.is_some() {}
    Ok(())
}
