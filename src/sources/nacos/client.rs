//! A client for the gRPC protocol of the Nacos service registry, versions 2 and 3: JSON in a protobuf envelope.
//!
//! The client opens one bidirectional stream, which registers the connection and carries requests from the server.
//! Requests from the client are unary calls on the same connection.
//!
//! `nacos-sdk` 0.8.3 is not used, because it loads `.env` files, connects a socket to 8.8.8.8, writes a cache, and logs
//! the password at debug level. It also hides failed subscriptions, so a caller cannot tell "unreadable" from "empty".

use std::{collections::BTreeMap, convert::Infallible, time::Duration};

use h2::{
    RecvStream, SendStream,
    client::{ResponseFuture, SendRequest},
};
use http::{Request, header};
use hyper::body::Bytes;
use mcdns_config::NacosServer;
use mcdns_model::{check::shorten, collections::CollectBTree as _, redact::HIDDEN};
use prost::Message;
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Value, json};
use tokio::{
    net::TcpStream,
    time::{sleep, timeout},
};

use super::{Error, TIMEOUT};

/// The size limit of a message in bytes, as in Nacos.
const MAX_MESSAGE: usize = 10 << 20;
/// The size of the header of a gRPC message: a compression flag and a 32-bit length.
const PREFIX: usize = 5;
const SUCCESS: i64 = 200;
/// The error code that Nacos returns until it has registered the connection.
const UNREGISTERED: i64 = 301;

#[derive(Message)]
struct Payload {
    #[prost(message, required, tag = "2")]
    metadata: Metadata,
    #[prost(message, required, tag = "3")]
    body: Body,
}

#[derive(Message)]
struct Metadata {
    #[prost(string, tag = "3")]
    kind: String,
    #[prost(btree_map = "string, string", tag = "7")]
    headers: BTreeMap<String, String>,
    #[prost(string, tag = "8")]
    client_ip: String,
}

/// `google.protobuf.Any`.
#[derive(Message)]
struct Body {
    #[prost(bytes = "vec", tag = "2")]
    json: Vec<u8>,
}

/// Sends requests on one connection.
#[derive(Clone)]
pub(super) struct Client {
    sender: SendRequest<Bytes>,
    authority: String,
    local_address: String,
    pub(super) token: Option<String>,
}

impl Client {
    /// Connects to a server, and returns the client and a future that drives the connection. The future must be polled
    /// while the client is used. It calls `changed` with the name of each changed service, and completes when the
    /// connection ends.
    pub(super) async fn connect<F: FnMut(String)>(
        server: &NacosServer,
        namespace: &str,
        changed: F,
    ) -> Result<(Self, impl Future<Output = Error> + use<F>), Error> {
        let authority = format!("{}:{}", server.host, server.grpc_port());
        let stream = timeout(TIMEOUT, TcpStream::connect(&authority)).await??;
        stream.set_nodelay(true)?;
        let local_address = stream.local_addr()?.ip().to_string();
        let (sender, connection) = h2::client::Builder::new().enable_push(false).handshake(stream).await?;
        let client = Self { sender, authority, local_address, token: None };
        let setup = json!({
            "clientVersion": concat!("mcdns:v", env!("CARGO_PKG_VERSION")),
            "tenant": namespace,
            "labels": {"source": "sdk", "module": "naming", "AppName": "mcdns"},
        });
        let listener = client.clone().listen(setup, changed);
        let ended = async {
            tokio::select! {
                result = connection => result.map_or_else(Error::from, |()| Error::Closed),
                Err(error) = listener => error,
            }
        };
        Ok((client, ended))
    }

    /// Waits until the server has registered the connection.
    pub(super) async fn until_registered(&self) -> Result<(), Error> {
        let attempts = async {
            loop {
                match self.call::<Value>("HealthCheckRequest", &json!({})).await {
                    Err(Error::Refused { code: UNREGISTERED, .. }) => sleep(Duration::from_millis(50)).await,
                    result => return result.map(drop),
                }
            }
        };
        timeout(TIMEOUT, attempts).await?
    }

    /// Sends a request and returns its successful response.
    pub(super) async fn call<T: DeserializeOwned>(&self, kind: &str, request: &Value) -> Result<T, Error> {
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Outcome {
            result_code: i64,
            error_code: Option<i64>,
            message: Option<String>,
        }
        let exchange = async {
            let (response, mut upload) = self.open("/Request/request").await?;
            upload.send_data(self.encode(kind, request), true)?;
            receive(&mut response.await?.into_body(), &mut Vec::new()).await
        };
        let json = timeout(TIMEOUT, exchange).await??.body.json;
        let Outcome { result_code, error_code, message } = parse(&json)?;
        if result_code == SUCCESS {
            return parse(&json);
        }
        let message = self.token.iter().fold(message.unwrap_or_default(), |text, token| text.replace(token, HIDDEN));
        Err(Error::Refused { code: error_code.unwrap_or(result_code), message: shorten(&message) })
    }

    /// Registers the connection, and answers the requests of the server.
    async fn listen(self, setup: Value, mut changed: impl FnMut(String)) -> Result<Infallible, Error> {
        let (response, mut upload) = self.open("/BiRequestStream/requestBiStream").await?;
        upload.send_data(self.encode("ConnectionSetupRequest", &setup), false)?;
        let (mut download, mut buffer) = (response.await?.into_body(), Vec::new());
        loop {
            let Payload { metadata, body } = receive(&mut download, &mut buffer).await?;
            let request: Value = parse(&body.json)?;
            let kind = match &*metadata.kind {
                "NotifySubscriberRequest" => {
                    request["serviceInfo"]["name"].as_str().into_iter().for_each(|name| changed(name.to_owned()));
                    "NotifySubscriberResponse"
                }
                "ClientDetectionRequest" => "ClientDetectionResponse",
                // The server asks the client to reconnect, and may suggest another server. Ignore the suggestion,
                // because only configured servers are contacted.
                "ConnectResetRequest" => return Err(Error::Closed),
                _ => continue,
            };
            let response = json!({"resultCode": SUCCESS, "errorCode": 0, "requestId": request["requestId"]});
            upload.send_data(self.encode(kind, &response), false)?;
        }
    }

    async fn open(&self, path: &str) -> Result<(ResponseFuture, SendStream<Bytes>), Error> {
        let request = Request::post(format!("http://{}{path}", self.authority));
        let request = request.header(header::CONTENT_TYPE, "application/grpc").header(header::TE, "trailers");
        let request = request.body(()).map_err(std::io::Error::other)?;
        Ok(self.sender.clone().ready().await?.send_request(request, false)?)
    }

    fn encode(&self, kind: &str, body: &Value) -> Bytes {
        let token = self.token.iter().map(|token| ("accessToken".to_owned(), token.clone()));
        let headers = token.chain([("app".to_owned(), "mcdns".to_owned())]).collect_btree();
        let metadata = Metadata { kind: kind.to_owned(), headers, client_ip: self.local_address.clone() };
        let message = Payload { metadata, body: Body { json: body.to_string().into_bytes() } }.encode_to_vec();
        let length = u32::try_from(message.len()).unwrap_or(u32::MAX);
        [&[0][..], &length.to_be_bytes(), &message].concat().into()
    }
}

/// Reads the next message of a stream. Bytes received beyond that message stay in `buffer`.
async fn receive(stream: &mut RecvStream, buffer: &mut Vec<u8>) -> Result<Payload, Error> {
    loop {
        if let Some(payload) = take_message(buffer)? {
            return Ok(payload);
        }
        let data = stream.data().await.ok_or(Error::Closed)??;
        stream.flow_control().release_capacity(data.len())?;
        buffer.extend_from_slice(&data);
    }
}

/// Removes the first message from the buffer, if it is complete.
fn take_message(buffer: &mut Vec<u8>) -> Result<Option<Payload>, Error> {
    let Some((&[is_compressed, length @ ..], rest)) = buffer.split_first_chunk::<PREFIX>() else { return Ok(None) };
    let length = u32::from_be_bytes(length) as usize;
    if is_compressed != 0 || length > MAX_MESSAGE {
        return Err(Error::Invalid);
    }
    let Some(message) = rest.get(..length) else { return Ok(None) };
    let payload = Payload::decode(message).or(Err(Error::Invalid))?;
    buffer.drain(..PREFIX + length);
    Ok(Some(payload))
}

fn parse<T: DeserializeOwned>(json: &[u8]) -> Result<T, Error> {
    serde_json::from_slice(json).or(Err(Error::Invalid))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_are_taken_only_when_complete_and_valid() {
        let message = b"\0\0\0\0\x0b\x12\x03\x1a\x01K\x1a\x04\x12\x02{}";
        let (mut buffer, mut taken) = (Vec::new(), Vec::new());
        for chunk in message.repeat(2).chunks(3) {
            buffer.extend(chunk);
            taken.extend(take_message(&mut buffer).expect("valid").map(|one| (one.metadata.kind, one.body.json)));
        }
        assert_eq!(taken, [0; 2].map(|_| ("K".to_owned(), b"{}".to_vec())));
        for invalid in [&b"\x01\0\0\0\0"[..], b"\0\xff\0\0\0", b"\0\0\0\0\x01\xff", b"<html>"] {
            assert!(matches!(take_message(&mut invalid.to_vec()), Err(Error::Invalid)));
        }
    }
}
