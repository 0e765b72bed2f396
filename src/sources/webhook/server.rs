//! The HTTP handlers of the external-dns webhook protocol.

use std::sync::Arc;

use axum::{
    Router,
    body::Bytes,
    extract::{Request, State},
    http::{StatusCode, header},
    response::{IntoResponse, Response},
    routing::{get, post},
};
use http_body_util::BodyExt as _;
use mcdns_dns::OwnerName;
use mcdns_model::{
    check::{Finding, Reason, said},
    collections::{SortedMap, StableSort as _},
};
use serde::{Serialize, Serializer as _};
use tokio::{
    net::TcpListener,
    sync::{Mutex, OwnedSemaphorePermit, Semaphore},
};

use super::{
    GUARDED_FROM, KeepError, MAX_BODY, Options, RecordStore, Report, StoredNames, limits,
    table::{self, Changed, Refusal},
    wire::{self, Changes, MEDIA_TYPE},
};
use crate::listener;

/// Limit for the total size of all buffered request and response bodies, in octets.
const MAX_IN_TRANSIT: usize = 2 * MAX_BODY;
/// Maximum number of errors in a response or in the log.
const MAX_LISTED: usize = 20;
/// Most findings that are kept per request.
const MAX_FINDINGS: usize = 100;

struct Server {
    options: Options,
    store: Arc<dyn RecordStore>,
    report: Report,
    /// Held while a request is processed, so that changes do not interleave and only one parsed body is in memory.
    request_lock: Arc<Mutex<()>>,
    /// Enforces `MAX_IN_TRANSIT`, with one permit for each octet.
    transit: Arc<Semaphore>,
}

/// A rejected request: the outcome label for metrics, the status and the message.
struct Rejection(&'static str, StatusCode, String);

/// A request or response body, which counts against `MAX_IN_TRANSIT` until it is dropped.
struct Buffer {
    octets: Vec<u8>,
    permit: OwnedSemaphorePermit,
}

/// Serves `listener` until the task ends.
pub(crate) async fn run(listener: TcpListener, options: Options, store: Arc<dyn RecordStore>, report: Report) {
    let transit = Arc::new(Semaphore::new(MAX_IN_TRANSIT));
    let server = Arc::new(Server { options, store, report, request_lock: Arc::default(), transit });
    let router = Router::new()
        .route("/", get(negotiate))
        .route("/healthz", get(|| async { "ok\n" }))
        .route("/records", get(|server, request| handle(server, request, "records", records)))
        .route("/records", post(|server, request| handle(server, request, "apply", apply)))
        .route("/adjustendpoints", post(|server, request| handle(server, request, "adjustendpoints", adjust)))
        .with_state(server);
    listener::serve(listener, router).await;
}

async fn negotiate(State(server): State<Arc<Server>>) -> Response {
    #[derive(Serialize)]
    struct Filter {
        include: Vec<String>,
    }
    server.report.count("negotiate", "ok");
    let mut include: Vec<String> = server.options.zones.iter().map(ToString::to_string).collect();
    include.stable_sort();
    ([(header::CONTENT_TYPE, MEDIA_TYPE)], serde_json::json!(Filter { include }).to_string()).into_response()
}

/// What to do about a request.
enum Action {
    Send(Buffer),
    Store(StoredNames),
}

/// The outcome label for metrics and the action, or a rejection.
type HandlerResult = Result<(&'static str, Action), Rejection>;

/// Receives a request and has `work` answer it. The work continues if the client disconnects, so that a change is never
/// stored without being served.
async fn handle(
    State(server): State<Arc<Server>>,
    request: Request,
    path: &'static str,
    work: fn(&Server, Buffer) -> HandlerResult,
) -> Response {
    let body = match server.receive(request).await {
        Ok(body) => body,
        Err(refused) => return server.respond(path, Err(refused)),
    };
    let guard = server.request_lock.clone().lock_owned().await;
    let response = tokio::spawn(async move {
        let (_guard, shared) = (guard, server.clone());
        let result = tokio::task::spawn_blocking(move || work(&shared, body)).await;
        let result = result.unwrap_or_else(|error| Err(KeepError::Failed(error.to_string()).into()));
        server.respond(path, server.execute(result).await)
    });
    response.await.unwrap_or_else(|_| StatusCode::INTERNAL_SERVER_ERROR.into_response())
}

fn records(server: &Server, _: Buffer) -> HandlerResult {
    let names = server.store.names()?;
    Ok(("ok", server.json(names.values().flat_map(|rrsets| table::endpoints(rrsets)))?))
}

fn adjust(server: &Server, body: Buffer) -> HandlerResult {
    limits::check_request(&body.octets, 1).map_err(Rejection::full)?;
    let endpoints = wire::endpoints(&body.octets).map_err(|why| Rejection::malformed(&why))?;
    let (adjusted, invalid) = table::adjust(&server.options.zones, endpoints);
    drop(body);
    let outcome = if invalid.is_empty() { "ok" } else { "partly" };
    let findings: Vec<Finding> = invalid
        .into_iter()
        .take(MAX_FINDINGS)
        .map(|(endpoint, why)| {
            Finding::new(Reason::WebhookEndpointInvalid, why).about(format!("endpoint of external-dns: {endpoint}"))
        })
        .collect();
    // external-dns calls this every minute; unchanged findings are not logged again.
    if server.report.set_adjusted(&findings) {
        for finding in findings.iter().take(MAX_LISTED) {
            let finding = finding.to_string();
            tracing::warn!(finding, "an endpoint of external-dns cannot be served and is left out");
        }
    }
    Ok((outcome, server.json(adjusted)?))
}

fn apply(server: &Server, body: Buffer) -> HandlerResult {
    limits::check_request(&body.octets, 2).map_err(Rejection::full)?;
    let changes = Changes::read(&body.octets).map_err(|why| Rejection::malformed(&why))?;
    drop(body);
    let names = server.store.names()?;
    let Changed { names: changed, skipped } = match table::change(&server.options.zones, &names, changes) {
        Ok(changed) => changed,
        Err(Refusal::Invalid(errors)) => {
            let more = errors.len().saturating_sub(MAX_LISTED);
            let mut text = errors.into_iter().take(MAX_LISTED).collect::<Vec<_>>().join("\n");
            if more > 0 {
                text = format!("{text}\nand {more} more");
            }
            return Err(Rejection("refused", StatusCode::BAD_REQUEST, text));
        }
        Err(Refusal::Full(why)) => return Err(Rejection::full(why)),
    };
    let outcome = if skipped.is_empty() { "ok" } else { "partly" };
    server.report_skipped(skipped);
    if names.len() >= GUARDED_FROM && table::count_after(&names, &changed) == 0 && !server.options.may_empty {
        let why = format!(
            "all {} names would disappear at once, which is held: a broken source is the likelier cause; \
             `webhook: {{emptying: allow}}` in the settings allows it",
            names.len()
        );
        return Err(Rejection("held", StatusCode::SERVICE_UNAVAILABLE, why));
    }
    Ok((if outcome == "ok" && changed.is_empty() { "nothing" } else { outcome }, Action::Store(changed)))
}

impl Server {
    /// Reports the names that a request leaves unchanged.
    fn report_skipped(&self, skipped: SortedMap<OwnerName, String>) {
        let help = "external-dns sends it again at every interval; the existing record may have to be deleted by hand";
        let finding = |(owner, why): (OwnerName, String)| {
            let finding = Finding::new(Reason::WebhookChangeSkipped, format!("it stays unchanged: {why}"));
            finding.about(format!("endpoints of external-dns: {owner}")).help(help)
        };
        let findings: Vec<Finding> = skipped.into_iter().take(MAX_FINDINGS).map(finding).collect();
        if self.report.set_skipped(&findings) {
            for finding in findings.iter().take(MAX_LISTED) {
                let finding = finding.to_string();
                tracing::warn!(finding, "a change by external-dns was left out");
            }
        }
    }

    async fn execute(&self, result: HandlerResult) -> Result<(&'static str, Response), Rejection> {
        let (outcome, action) = result?;
        let response = match action {
            Action::Send(json) => ([(header::CONTENT_TYPE, MEDIA_TYPE)], Bytes::from_owner(json)).into_response(),
            Action::Store(changed) => {
                let count = changed.len();
                if count > 0 {
                    self.store.write(changed).await?;
                    tracing::info!(names = count, "external-dns changed names");
                }
                StatusCode::NO_CONTENT.into_response()
            }
        };
        Ok((outcome, response))
    }

    fn respond(&self, path: &'static str, result: Result<(&'static str, Response), Rejection>) -> Response {
        let (outcome, response) = result.unwrap_or_else(|Rejection(outcome, status, why)| {
            tracing::warn!(path, status = status.as_u16(), why, "a request from external-dns was refused");
            (outcome, (status, why + "\n").into_response())
        });
        self.report.count(path, outcome);
        response
    }

    /// Reads the request body. external-dns exits at a status below 500, so a broken connection is reported as 503.
    async fn receive(&self, request: Request) -> Result<Buffer, Rejection> {
        let too_large = || {
            Rejection("malformed", StatusCode::PAYLOAD_TOO_LARGE, format!("the body has more than {MAX_BODY} octets"))
        };
        let length = request.headers().get(header::CONTENT_LENGTH);
        let length = length.and_then(|length| length.to_str().ok()?.parse::<usize>().ok());
        if length.is_some_and(|length| length > MAX_BODY) {
            return Err(too_large());
        }
        let (mut body, mut buffer) = (request.into_body(), Buffer { octets: Vec::new(), permit: self.reserve(0)? });
        while let Some(frame) = body.frame().await {
            let frame = frame.map_err(|error| {
                let why = format!("the connection broke off while the body was being sent: {error}");
                Rejection("malformed", StatusCode::SERVICE_UNAVAILABLE, why)
            })?;
            let data = frame.into_data().unwrap_or_default();
            if buffer.octets.len() + data.len() > MAX_BODY {
                return Err(too_large());
            }
            buffer.permit.merge(self.reserve(data.len())?);
            buffer.octets.extend_from_slice(&data);
        }
        Ok(buffer)
    }

    fn json(&self, list: impl IntoIterator<Item = impl Serialize>) -> Result<Action, Rejection> {
        let mut octets = Vec::new();
        // Serialising texts and numbers cannot fail.
        let _ = serde_json::Serializer::new(&mut octets).collect_seq(list);
        Ok(Action::Send(Buffer { permit: self.reserve(octets.len().min(MAX_IN_TRANSIT))?, octets }))
    }

    fn reserve(&self, octets: usize) -> Result<OwnedSemaphorePermit, Rejection> {
        self.transit.clone().try_acquire_many_owned(u32::try_from(octets).unwrap_or(u32::MAX)).map_err(|_| {
            let why = format!("more than {MAX_IN_TRANSIT} octets of requests and responses are in transit; try again");
            Rejection("full", StatusCode::SERVICE_UNAVAILABLE, why)
        })
    }
}

impl Rejection {
    fn malformed(why: &str) -> Self {
        Self("malformed", StatusCode::BAD_REQUEST, said(why))
    }

    /// Rejects a request that exceeds a limit. The status is 507 rather than 413, because external-dns exits after a
    /// 4xx, which makes the Pod unready.
    fn full(mut why: String) -> Self {
        why.push_str("; nothing was changed; divide the zones among several installations");
        Self("full", StatusCode::INSUFFICIENT_STORAGE, why)
    }
}

/// Store errors become 5xx responses, so that external-dns retries.
impl From<KeepError> for Rejection {
    fn from(error: KeepError) -> Self {
        match error {
            KeepError::NotHere(why) => Self("not-here", StatusCode::SERVICE_UNAVAILABLE, why),
            KeepError::Failed(why) => Self("failed", StatusCode::INTERNAL_SERVER_ERROR, why),
        }
    }
}

impl AsRef<[u8]> for Buffer {
    fn as_ref(&self) -> &[u8] {
        &self.octets
    }
}
