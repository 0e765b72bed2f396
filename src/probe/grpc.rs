//! The gRPC health checking protocol, `grpc.health.v1`.
//!
//! This uses `h2` without hyper, whose client spawns a task that could keep the connection open after a timeout.

use http::{HeaderMap, Method, StatusCode, header, request, uri};
use prost::Message;
use tokio::io::{AsyncRead, AsyncWrite};

use crate::connection::{Failure, Outcome, Pass, drive};

pub(crate) const PATH: &str = "/grpc.health.v1.Health/Check";
/// Size limit of a response in bytes; a real one has seven.
const MAX_RESPONSE: usize = 1024;
/// Size limit of its headers and of its trailers.
const MAX_HEADERS: u32 = 64 << 10;
/// `HealthCheckResponse.ServingStatus.SERVING`.
const SERVING: i32 = 1;
const INVALID: Failure = Failure::Remote("the response is not a valid gRPC health response");

#[derive(Message)]
struct HealthCheckRequest {
    #[prost(string, tag = "1")]
    service: String,
}

#[derive(Message)]
struct HealthCheckResponse {
    #[prost(int32, tag = "1")]
    status: i32,
}

/// Calls `Check`. `uri` has the scheme and the authority.
pub(crate) async fn check(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    request: request::Builder,
    uri: uri::Builder,
    service: &str,
) -> Outcome {
    const UNSENDABLE: Failure = Failure::Local("the check does not make a valid gRPC request");
    let request = request.method(Method::POST).uri(uri.path_and_query(PATH).build().or(Err(UNSENDABLE))?);
    let request = request.header(header::CONTENT_TYPE, "application/grpc").header(header::TE, "trailers");
    let request = request.body(()).or(Err(UNSENDABLE))?;
    let message = HealthCheckRequest { service: service.to_owned() }.encode_to_vec();
    let length = u32::try_from(message.len()).or(Err(UNSENDABLE))?;
    let frame = hyper::body::Bytes::from([&[0][..], &length.to_be_bytes(), &message].concat());

    let failure = |error: h2::Error| if error.is_io() { Failure::CLOSED } else { INVALID };
    let handshake = h2::client::Builder::new().enable_push(false).max_header_list_size(MAX_HEADERS).handshake(stream);
    let (sender, connection) = handshake.await.map_err(failure)?;
    drive(connection, async {
        let mut sender = sender.ready().await.map_err(failure)?;
        let (response, mut upload) = sender.send_request(request, false).map_err(failure)?;
        upload.send_data(frame, true).map_err(failure)?;
        let (head, mut download) = response.await.map_err(failure)?.into_parts();
        if head.status != StatusCode::OK {
            return Err(Failure::HttpStatus(head.status.as_u16()));
        }
        let mut body = Vec::new();
        while let Some(data) = download.data().await {
            body.extend_from_slice(&data.map_err(failure)?);
            if body.len() > MAX_RESPONSE {
                return Err(INVALID);
            }
        }
        // An error may come without a body, with its status among the headers.
        let trailers = download.trailers().await.map_err(failure)?;
        interpret(&trailers.unwrap_or(head.headers), &body)
    })
    .await
}

fn interpret(trailers: &HeaderMap, body: &[u8]) -> Outcome {
    let status = trailers.get("grpc-status").and_then(|status| status.to_str().ok()?.parse().ok());
    match (status.ok_or(INVALID)?, body) {
        (0, [0, a, b, c, d, message @ ..])
            if u32::try_from(message.len()) == Ok(u32::from_be_bytes([*a, *b, *c, *d])) =>
        {
            let is_serving = HealthCheckResponse::decode(message).or(Err(INVALID))?.status == SERVING;
            if is_serving { Ok(Pass::Plain) } else { Err(Failure::Remote("the service is not SERVING")) }
        }
        (0, _) => Err(INVALID),
        (status, _) => Err(Failure::GrpcStatus(status)),
    }
}
