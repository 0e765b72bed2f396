//! Requests to an API server, each with limits of time and size.

use std::time::Duration;

use futures::{AsyncBufRead, AsyncReadExt as _};
use http::{Request, header};
use kube::Client;

use super::fault::Fault;

/// Objects in full.
const OBJECTS: &str = "application/json";
/// Only the metadata of a list.
const METADATA_OF_LIST: &str = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1";
/// Only the metadata of one object, or in the events of a watch.
pub(super) const METADATA_OF_EVENT: &str = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1";

/// The form of the answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    /// Objects, in a list or in events.
    Objects,
    /// Only the metadata of a list.
    ListMetadata,
    /// Only the metadata in events.
    EventMetadata,
}

/// Sends a request, and returns the answer as a stream. `within` limits the time until it begins.
pub(super) async fn open(
    client: &Client,
    path_and_query: &str,
    form: Form,
    within: Duration,
) -> Result<impl AsyncBufRead + Unpin + Send + use<>, Fault> {
    let accept = match form {
        Form::Objects => OBJECTS,
        Form::ListMetadata => METADATA_OF_LIST,
        Form::EventMetadata => METADATA_OF_EVENT,
    };
    send(client, Request::get(path_and_query).header(header::ACCEPT, accept).body(Vec::new()), within).await
}

async fn send(
    client: &Client,
    request: http::Result<Request<Vec<u8>>>,
    within: Duration,
) -> Result<impl AsyncBufRead + Unpin + Send + use<>, Fault> {
    let request = request.map_err(|error| Fault::Refused(error.to_string()))?;
    let answer = tokio::time::timeout(within, client.request_stream(request)).await;
    let reader = answer.map_err(|_| Fault::Timeout)?.map_err(|error| Fault::of(&error))?;
    Ok(Box::pin(reader))
}

/// Sends a request, and returns the complete answer, which may have at most `limit` octets and must end `within` this
/// time.
pub(crate) async fn whole(
    client: &Client,
    path_and_query: &str,
    form: Form,
    within: Duration,
    limit: u64,
) -> Result<Vec<u8>, Fault> {
    let read = async { read(open(client, path_and_query, form, within).await?, limit).await };
    tokio::time::timeout(within, read).await.unwrap_or(Err(Fault::Timeout))
}

/// Creates an object, and returns the complete answer, with the same limits as [`whole`].
pub(super) async fn create(
    client: &Client,
    path: &str,
    object: &serde_json::Value,
    within: Duration,
    limit: u64,
) -> Result<Vec<u8>, Fault> {
    let request = Request::post(path).header(header::ACCEPT, OBJECTS).header(header::CONTENT_TYPE, OBJECTS);
    let request = request.body(object.to_string().into_bytes());
    let read = async { read(send(client, request, within).await?, limit).await };
    tokio::time::timeout(within, read).await.unwrap_or(Err(Fault::Timeout))
}

async fn read(reader: impl AsyncBufRead + Unpin, limit: u64) -> Result<Vec<u8>, Fault> {
    let mut text = Vec::new();
    // One octet more than allowed, to detect answers that are too large.
    let read = reader.take(limit.saturating_add(1)).read_to_end(&mut text).await;
    read.map_err(|error| Fault::Cut(mcdns_model::check::causes(&error)))?;
    if text.len() as u64 > limit { Err(Fault::TooLarge) } else { Ok(text) }
}
