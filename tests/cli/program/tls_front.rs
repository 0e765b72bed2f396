//! Terminates TLS in front of a server on loopback, with a certificate that no system trusts.

use std::{
    fs,
    net::{SocketAddr, TcpListener},
    path::Path,
    sync::Arc,
    thread,
};

use rustls::{ServerConfig, crypto::ring, pki_types::PrivateKeyDer};
use tokio::{io::copy_bidirectional, net::TcpStream};
use tokio_rustls::TlsAcceptor;

/// Returns the port of the new server, and writes its self-signed certificate for `name` to a file.
#[expect(deprecated, reason = "ring is the one TLS backend, and has no post-quantum algorithms")]
pub(crate) fn tls_front(server: SocketAddr, name: &str, certificate: &Path) -> u16 {
    let pair = rcgen::generate_simple_self_signed([name.to_owned()]).expect("a certificate");
    fs::write(certificate, pair.cert.pem()).expect("written");
    let key = PrivateKeyDer::try_from(pair.signing_key.serialize_der()).expect("a key");
    let config = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()));
    let config = config.with_safe_default_protocol_versions().expect("TLS versions").with_no_client_auth();
    let config = config.with_single_cert(vec![pair.cert.der().clone()], key).expect("a certificate with its key");
    let acceptor = TlsAcceptor::from(Arc::new(config));

    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = listener.local_addr().expect("an address").port();
    listener.set_nonblocking(true).expect("a socket");
    let serve = async move {
        let listener = tokio::net::TcpListener::from_std(listener).expect("a listener");
        while let Ok((client, _)) = listener.accept().await {
            let handshake = acceptor.accept(client);
            tokio::spawn(async move {
                let mut client = handshake.await?;
                copy_bidirectional(&mut client, &mut TcpStream::connect(server).await?).await
            });
        }
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build().expect("a runtime");
    thread::spawn(move || runtime.block_on(serve));
    port
}

/// Writes a certificate that has signed nothing.
pub(crate) fn write_unrelated_certificate(file: &Path) {
    let pair = rcgen::generate_simple_self_signed(["unrelated.test".to_owned()]).expect("a certificate");
    fs::write(file, pair.cert.pem()).expect("written");
}
