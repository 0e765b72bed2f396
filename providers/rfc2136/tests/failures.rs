//! Tests the errors for rejected TSIG keys, and for truncated, corrupted or unsigned responses.

use std::io::{Read as _, Write as _};

use hickory_proto::op::{MessageType, Metadata, OpCode};
use mcdns_dns::RecordType;
use mcdns_publish::PublishError;
use rstest::rstest;
use support::{
    primary::{KEY_NAME, Kind, Options, Primary, SECRET},
    proxy::{CallFault, Proxy},
};

use super::{APEX, manager, name, open, records::Writer};
use crate::{
    client::Client,
    tsig::{self, Chain},
    wire::{Response, Update},
};

fn keys(algorithm: &'static str, secret: &'static [u8]) -> tsig::Keys {
    std::sync::Arc::new(move |_| Some(tsig::Key { algorithm: algorithm.to_owned(), secret: secret.to_vec() }))
}

#[rstest]
#[tokio::test]
async fn a_rejection_names_its_cause(#[values(Kind::Bind, Kind::Knot)] kind: Kind) {
    let primary = Primary::start_with(kind, &[(APEX, "")], Options { read_only: true, ..Options::default() });
    for (keys, apex, expected) in [
        (keys("hmac-sha256", b"wrong"), APEX, "BADSIG; the server has another secret"),
        (keys("hmac-sha512", SECRET), APEX, "BADKEY; check the key's name and algorithm"),
        (keys("hmac-sha256", SECRET), "example.net", "check that it is the zone's primary"),
    ] {
        let error = Client::new(primary.address, name(KEY_NAME), keys).transfer(&name(apex)).await.unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
    }
    let applied = Writer::new(primary.address, APEX).await.apply(&["a 60 A 192.0.2.1", "b 60 A 192.0.2.1"]).await;
    assert!(matches!(applied.error, Some(PublishError::Denied { .. })) && applied.refused.is_empty(), "{applied:?}");

    let (keys, metadata) = (keys("hmac-sha256", SECRET), Metadata::new(1, MessageType::Query, OpCode::Query));
    let mut request = Update::default().encode(metadata, &name(APEX), RecordType::SOA).unwrap();
    Chain::sign(tsig::signer(&keys, &name(KEY_NAME)).unwrap(), &mut request, 1_000_000).unwrap();
    let (mut stream, mut length) = (std::net::TcpStream::connect(primary.address).unwrap(), [0; 2]);
    stream.write_all(&tsig::with_length(&request).unwrap()).unwrap();
    stream.read_exact(&mut length).unwrap();
    let mut message = vec![0; u16::from_be_bytes(length).into()];
    stream.read_exact(&mut message).unwrap();
    let response = Response::parse(&message).unwrap();
    let error = Client::new(primary.address, name(KEY_NAME), keys).error(&name(APEX), "a query", &response);
    assert!(error.to_string().contains("BADTIME; synchronise the clocks"), "{error}");
    assert!((0..message.len()).all(|end| Response::parse(&message[..end]).is_err()));
}

#[tokio::test]
async fn a_partial_or_unauthenticated_response_is_an_error() {
    let primary = Primary::start(Kind::Bind, &[(APEX, &format!("$GENERATE 1-600 n$ TXT {}", "x".repeat(200)))]);
    let proxy = Proxy::dns(primary.address);
    let (publisher, apex) = (open(proxy.address, &manager()), name(APEX));
    assert_eq!(publisher.read(&apex).await.unwrap().names.len(), 602);
    for fault in
        (0..3).flat_map(|at| [CallFault::Cut(at), CallFault::Skip(at), CallFault::Damage(at), CallFault::Unsign(at)])
    {
        proxy.fail(1, fault);
        assert!(publisher.read(&apex).await.is_err(), "{fault:?}");
    }
    let mut writer = Writer::new(proxy.address, APEX).await;
    for (host, fault) in [CallFault::Cut(0), CallFault::Damage(0), CallFault::Unsign(0)].into_iter().enumerate() {
        for call in 0..2 {
            proxy.fail(call, fault);
            assert_eq!(writer.apply(&[&format!("www 60 A 192.0.{call}.{host}")]).await.unknown.len(), 1, "{fault:?}");
        }
    }
}
