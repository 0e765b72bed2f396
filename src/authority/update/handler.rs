//! The [`RequestHandler`] of hickory-server for updates. Our listeners feed it, and sign and send its response code.

use std::{sync::Arc, time::Instant};

use async_trait::async_trait;
use hickory_proto::{
    op::{Header, HeaderCounts, Metadata, ResponseCode},
    rr::Record,
};
use hickory_server::{
    net::{
        NetError,
        runtime::{Time, TokioTime},
        xfer::Protocol,
    },
    server::{Request, RequestHandler, ResponseHandler, ResponseInfo},
    zone_handler::{MessageResponse, MessageResponseBuilder},
};
use mcdns_dns::OwnerName;
use mcdns_serve::{Transport, UpdateRequest, rcode_name};

use super::{DynamicZone, Rejection, message::Update};

/// Handles an update whose signature by `key` has been verified.
struct UpdateHandler {
    zone: Arc<DynamicZone>,
    key: OwnerName,
    received: Instant,
}

/// Keeps only the header of a response: the listener has prepared the rest.
#[derive(Clone)]
struct HeaderOnly;

/// Applies an update, logs it, and returns its response code.
pub(super) async fn handle(zone: &Arc<DynamicZone>, request: &UpdateRequest) -> ResponseCode {
    let handler = UpdateHandler { zone: Arc::clone(zone), key: request.key.clone(), received: request.received };
    let protocol = if request.client.transport == Transport::Udp { Protocol::Udp } else { Protocol::Tcp };
    match Request::from_bytes(request.message.clone(), request.client.address, protocol) {
        Ok(request) => handler.handle_request::<_, TokioTime>(&request, HeaderOnly).await.response_code,
        Err(error) => {
            handler.log(request.client.address, Err(Rejection::new(ResponseCode::FormErr, error.to_string())))
        }
    }
}

impl UpdateHandler {
    fn log(&self, client: std::net::SocketAddr, result: Result<usize, Rejection>) -> ResponseCode {
        let (zone, key) = (&self.zone.store.apex, &self.key);
        match result {
            Ok(names) => {
                tracing::info!(%zone, %key, %client, names, "dynamic update applied");
                ResponseCode::NoError
            }
            Err(Rejection { code, reason }) => {
                tracing::warn!(%zone, %key, %client, rcode = %rcode_name(code.into()), reason, "dynamic update rejected");
                code
            }
        }
    }
}

#[async_trait]
impl RequestHandler for UpdateHandler {
    async fn handle_request<R: ResponseHandler, T: Time>(&self, request: &Request, mut responder: R) -> ResponseInfo {
        let result = match Update::read(request) {
            Ok(update) => self.zone.apply(&update, &self.key, self.received).await,
            Err(rejection) => Err(rejection),
        };
        let code = self.log(request.src(), result);
        let response = MessageResponseBuilder::from_message_request(request).error_msg(&request.metadata, code);
        let unsent = info(*response.metadata());
        responder.send_response(response).await.unwrap_or(unsent)
    }
}

#[async_trait]
impl ResponseHandler for HeaderOnly {
    async fn send_response<'a>(
        &mut self,
        response: MessageResponse<
            '_,
            'a,
            impl Iterator<Item = &'a Record> + Send + 'a,
            impl Iterator<Item = &'a Record> + Send + 'a,
            impl Iterator<Item = &'a Record> + Send + 'a,
            impl Iterator<Item = &'a Record> + Send + 'a,
        >,
    ) -> Result<ResponseInfo, NetError> {
        Ok(info(*response.metadata()))
    }
}

fn info(metadata: Metadata) -> ResponseInfo {
    Header { metadata, counts: HeaderCounts::default() }.into()
}
