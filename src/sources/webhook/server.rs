//! The HTTP server.

use std::{collections::BTreeMap, sync::Arc};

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
use mcdns_model::check::{Diagnostic, Reason, said};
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

/// Octets of all requests and responses in transit.
const MAX_IN_TRANSIT: usize = 2 * MAX_BODY;
/// Most faults that are listed; nobody reads more.
const SHOWN: usize = 20;
/// Most findings that are kept per request.
const MAX_FINDINGS: usize = 100;

struct Server {
    options: Options,
    store: Arc<dyn RecordStore>,
    report: Report,
    /// Locked while a request is worked on, so that changes do not interleave and only one request is expanded in memory.
    turn: Arc<Mutex<()>>,
    /// One permit for each octet that may still be in transit.
    transit: Arc<Semaphore>,
}

/// The outcome to count, the status and the reason.
struct Refused(&'static str, StatusCode, String);

/// A body that counts as in transit until it is dropped.
struct Buffer {
    octets: Vec<u8>,
    permit: OwnedSemaphorePermit,
}

/// Serves `listener` until the task ends.
pub(crate) async fn run(listener: TcpListener, options: Options, store: Arc<dyn RecordStore>, report: Report) {
    let transit = Arc::new(Semaphore::new(MAX_IN_TRANSIT));
    let server = Arc::new(Server { options, store, report, turn: Arc::default(), transit });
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
    include.sort();
    ([(header::CONTENT_TYPE, MEDIA_TYPE)], serde_json::json!(Filter { include }).to_string()).into_response()
}

/// What to do about a request.
enum Action {
    Send(Buffer),
    Store(StoredNames),
}

/// The outcome to count with the action, or a refusal.
type Answer = Result<(&'static str, Action), Refused>;

/// Receives a request and has `work` answer it. The work goes on if the client disconnects, so that a change is never
/// stored without being served.
async fn handle(
    State(server): State<Arc<Server>>,
    request: Request,
    path: &'static str,
    work: fn(&Server, Buffer) -> Answer,
) -> Response {
    let body = match server.receive(request).await {
        Ok(body) => body,
        Err(refused) => return server.respond(path, Err(refused)),
    };
    let turn = server.turn.clone().lock_owned().await;
    let response = tokio::spawn(async move {
        let (_turn, shared) = (turn, server.clone());
        let answer = tokio::task::spawn_blocking(move || work(&shared, body)).await;
        let answer = answer.unwrap_or_else(|error| Err(KeepError::Failed(error.to_string()).into()));
        server.respond(path, server.carry_out(answer).await)
    });
    response.await.unwrap_or_else(|_| StatusCode::INTERNAL_SERVER_ERROR.into_response())
}

fn records(server: &Server, _: Buffer) -> Answer {
    let names = server.store.names()?;
    Ok(("ok", server.json(names.values().flat_map(|rrsets| table::endpoints(rrsets)))?))
}

fn adjust(server: &Server, body: Buffer) -> Answer {
    limits::check_request(&body.octets, 1).map_err(Refused::full)?;
    let endpoints = wire::endpoints(&body.octets).map_err(|why| Refused::malformed(&why))?;
    let (adjusted, wrong) = table::adjust(&server.options.zones, endpoints);
    drop(body);
    let outcome = if wrong.is_empty() { "ok" } else { "partly" };
    let findings: Vec<Diagnostic> = wrong
        .into_iter()
        .take(MAX_FINDINGS)
        .map(|(endpoint, why)| {
            Diagnostic::new(Reason::WebhookEndpointInvalid, why).about(format!("endpoint of external-dns: {endpoint}"))
        })
        .collect();
    // external-dns asks every minute; unchanged findings are not logged again.
    if server.report.adjusted(&findings) {
        for finding in findings.iter().take(SHOWN) {
            let finding = finding.to_string();
            tracing::warn!(finding, "an endpoint of external-dns cannot be served and is left out");
        }
    }
    Ok((outcome, server.json(adjusted)?))
}

fn apply(server: &Server, body: Buffer) -> Answer {
    limits::check_request(&body.octets, 2).map_err(Refused::full)?;
    let changes = Changes::read(&body.octets).map_err(|why| Refused::malformed(&why))?;
    drop(body);
    let names = server.store.names()?;
    let Changed { names: changed, left } = match table::change(&server.options.zones, &names, changes) {
        Ok(changed) => changed,
        Err(Refusal::Wrong(faults)) => {
            let more = faults.len().saturating_sub(SHOWN);
            let mut text = faults.into_iter().take(SHOWN).collect::<Vec<_>>().join("\n");
            if more > 0 {
                text = format!("{text}\nand {more} more");
            }
            return Err(Refused("refused", StatusCode::BAD_REQUEST, text));
        }
        Err(Refusal::Full(why)) => return Err(Refused::full(why)),
    };
    let kept = if left.is_empty() { "ok" } else { "partly" };
    server.leave(left);
    if names.len() >= GUARDED_FROM && table::left(&names, &changed) == 0 && !server.options.may_empty {
        let why = format!(
            "all {} names would disappear at once, which is held: a broken source is the likelier cause; \
             `webhook: {{emptying: allow}}` in the settings allows it",
            names.len()
        );
        return Err(Refused("held", StatusCode::SERVICE_UNAVAILABLE, why));
    }
    Ok((if kept == "ok" && changed.is_empty() { "nothing" } else { kept }, Action::Store(changed)))
}

impl Server {
    /// Reports the names that a request leaves unchanged.
    fn leave(&self, left: BTreeMap<OwnerName, String>) {
        let help = "external-dns sends it again at every interval; the existing record may have to be deleted by hand";
        let finding = |(owner, why): (OwnerName, String)| {
            let finding = Diagnostic::new(Reason::WebhookChangeSkipped, format!("it stays unchanged: {why}"));
            finding.about(format!("endpoints of external-dns: {owner}")).help(help)
        };
        let findings: Vec<Diagnostic> = left.into_iter().take(MAX_FINDINGS).map(finding).collect();
        if self.report.left(&findings) {
            for finding in findings.iter().take(SHOWN) {
                let finding = finding.to_string();
                tracing::warn!(finding, "a change by external-dns was left out");
            }
        }
    }

    async fn carry_out(&self, answer: Answer) -> Result<(&'static str, Response), Refused> {
        let (outcome, action) = answer?;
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

    fn respond(&self, path: &'static str, answer: Result<(&'static str, Response), Refused>) -> Response {
        let (outcome, response) = answer.unwrap_or_else(|Refused(outcome, status, why)| {
            tracing::warn!(path, status = status.as_u16(), why, "a request from external-dns was refused");
            (outcome, (status, why + "\n").into_response())
        });
        self.report.count(path, outcome);
        response
    }

    /// The whole body. external-dns exits at a status below 500, so a broken connection is reported as 503.
    async fn receive(&self, request: Request) -> Result<Buffer, Refused> {
        let too_large =
            || Refused("malformed", StatusCode::PAYLOAD_TOO_LARGE, format!("the body has more than {MAX_BODY} octets"));
        let length = request.headers().get(header::CONTENT_LENGTH);
        let length = length.and_then(|length| length.to_str().ok()?.parse::<usize>().ok());
        if length.is_some_and(|length| length > MAX_BODY) {
            return Err(too_large());
        }
        let (mut body, mut buffer) = (request.into_body(), Buffer { octets: Vec::new(), permit: self.reserve(0)? });
        while let Some(frame) = body.frame().await {
            let frame = frame.map_err(|error| {
                let why = format!("the connection broke off while the body was being sent: {error}");
                Refused("malformed", StatusCode::SERVICE_UNAVAILABLE, why)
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

    fn json(&self, list: impl IntoIterator<Item = impl Serialize>) -> Result<Action, Refused> {
        let mut octets = Vec::new();
        // Serialising texts and numbers cannot fail.
        let _ = serde_json::Serializer::new(&mut octets).collect_seq(list);
        Ok(Action::Send(Buffer { permit: self.reserve(octets.len().min(MAX_IN_TRANSIT))?, octets }))
    }

    fn reserve(&self, octets: usize) -> Result<OwnedSemaphorePermit, Refused> {
        self.transit.clone().try_acquire_many_owned(u32::try_from(octets).unwrap_or(u32::MAX)).map_err(|_| {
            let why = format!("more than {MAX_IN_TRANSIT} octets of requests and responses are in transit; try again");
            Refused("full", StatusCode::SERVICE_UNAVAILABLE, why)
        })
    }
}

impl Refused {
    fn malformed(why: &str) -> Self {
        Self("malformed", StatusCode::BAD_REQUEST, said(why))
    }

    /// Not 413, at which external-dns would exit and make the pod unready.
    fn full(mut why: String) -> Self {
        why.push_str("; nothing was changed; divide the zones among several installations");
        Self("full", StatusCode::INSUFFICIENT_STORAGE, why)
    }
}

/// external-dns tries again after either status.
impl From<KeepError> for Refused {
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
