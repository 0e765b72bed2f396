//! The [`RequestHandler`] of hickory-server for updates. The DNS listeners of mcdns pass verified requests to it. They
//! then sign and send a response with the code that it returns.

use std::{net::IpAddr, time::Instant};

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
use tokio::sync::{mpsc, oneshot};

use super::{
    Rejection,
    batch::{Job, Outcome},
    message::Update,
};

/// Handles an update whose signature by `key` has been verified.
struct UpdateHandler {
    zone: OwnerName,
    queue: mpsc::UnboundedSender<Job>,
    key: OwnerName,
    received: Instant,
}

/// Keeps only the header of a response: the listener has prepared the rest.
#[derive(Clone)]
struct HeaderOnly;

/// Queues an update, logs its outcome, and returns its response code.
pub(super) async fn handle(
    zone: &OwnerName,
    queue: mpsc::UnboundedSender<Job>,
    request: &UpdateRequest,
) -> ResponseCode {
    let handler = UpdateHandler { zone: zone.clone(), queue, key: request.key.clone(), received: request.received };
    let protocol = if request.client.transport == Transport::Udp { Protocol::Udp } else { Protocol::Tcp };
    match Request::from_bytes(request.message.clone(), request.client.address, protocol) {
        Ok(request) => handler.handle_request::<_, TokioTime>(&request, HeaderOnly).await.response_code,
        Err(error) => {
            handler.log(request.client.address, Err(Rejection::new(ResponseCode::FormErr, error.to_string())))
        }
    }
}

impl UpdateHandler {
    async fn apply(&self, update: Update, client: IpAddr) -> Outcome {
        let (respond, outcome) = oneshot::channel();
        let _ = self.queue.send(Job { update, key: self.key.clone(), client, received: self.received, respond });
        outcome.await.unwrap_or_else(|_| Err(Rejection::new(ResponseCode::ServFail, "the server is stopping")))
    }

    fn log(&self, client: std::net::SocketAddr, result: Outcome) -> ResponseCode {
        let zone = &self.zone;
        let key = &self.key;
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
            Ok(update) => self.apply(update, request.src().ip()).await,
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
