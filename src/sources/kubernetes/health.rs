//! Probes the readiness of a member's API server.

use std::{sync::Arc, time::Duration};

use kube::Client;
use mcdns_model::{
    ClusterName,
    check::said,
    member::{HealthOptions, ProbeOutcome},
};
use tokio::{sync::watch, time::Instant};

use super::{
    aggregator::{Message, Sender},
    connector::Signals,
    error::{ApiError, is_proxy_refusal},
    now,
    request::{self, ResponseFormat},
    watch::{FAILURES_OF_OUTAGE, Outages, Session, jittered},
};

/// An API server fails its check `shutdown` throughout `--shutdown-delay-duration`, so that load balancers stop sending
/// it new connections. It still serves the existing ones, and its cluster is healthy.
const READYZ: &str = "/readyz?exclude=shutdown";
/// Maximum size of a probe response, in octets.
const MAX_RESPONSE: u64 = 64 << 10;
/// Largest Namespace that is read, in octets.
const MAX_NAMESPACE: u64 = 1 << 20;

/// How long on-demand probing continues while an API server responds but is not ready, as during its start-up.
const RENEWAL_LIMIT: Duration = Duration::from_secs(5);
/// The pause between on-demand probes, and between the first probes of a member that does not answer.
const RENEWAL_PAUSE: Duration = Duration::from_millis(250);
/// How long to cache the lookup of a member's `kube-system` UID, even a forbidden one, while the member stays ready.
const IDENTITY_PERIOD: Duration = Duration::from_mins(10);

/// A request to probe a member before its next period.
enum Demand {
    Renewal,
    Once,
}

async fn next_demand(signals: &Signals) -> Demand {
    tokio::select! {
        () = signals.renew_health.notified() => Demand::Renewal,
        () = signals.probe_now.notified() => Demand::Once,
    }
}

/// Probes a member at once, then periodically, when its client changes, and on demand.
pub(super) async fn follow(
    name: ClusterName,
    session: watch::Receiver<Session>,
    options: HealthOptions,
    sender: Sender,
    signals: Arc<Signals>,
    outages: Outages,
) {
    let mut prober = Prober {
        name,
        session,
        options,
        sender,
        signals: Arc::clone(&signals),
        outages,
        started: Instant::now(),
        missed: 0,
        has_answered: false,
    };
    let mut identified: Option<(u64, Instant)> = None;
    while !prober.sender.is_closed() {
        let epoch = prober.session.borrow().epoch;
        let probe = async {
            // After a client change or an outage, the address may belong to a different cluster, so its UID is looked
            // up again.
            let is_ready = prober.probe().await == Some(ProbeOutcome::Ready);
            identified.take_if(|(known, at)| !is_ready || *known != epoch || at.elapsed() >= IDENTITY_PERIOD);
            if is_ready && identified.is_none() && prober.identify().await {
                identified = Some((epoch, Instant::now()));
            }
        };
        let mut demand = tokio::select! {
            () = probe => None,
            // An on-demand request cancels the running probe, which may be stuck on an outage that has just ended.
            demand = next_demand(&signals) => Some(demand),
        };
        loop {
            match demand {
                Some(Demand::Renewal) => prober.renew().await,
                Some(Demand::Once) => {
                    let outcome = prober.probe().await;
                    if outcome != Some(ProbeOutcome::Ready) {
                        identified = None;
                    }
                }
                None => {}
            }
            let next_start = prober.next_start();
            demand = tokio::select! {
                changed = prober.session.wait_for(|session| session.epoch != epoch) => {
                    if changed.is_err() {
                        return;
                    }
                    break;
                }
                () = tokio::time::sleep_until(next_start) => break,
                demand = next_demand(&signals) => Some(demand),
            };
        }
    }
}

struct Prober {
    name: ClusterName,
    session: watch::Receiver<Session>,
    options: HealthOptions,
    sender: Sender,
    signals: Arc<Signals>,
    outages: Outages,
    /// When the last probe started.
    started: Instant,
    /// How many probes in a row have not reached the member.
    missed: u32,
    has_answered: bool,
}

impl Prober {
    /// Returns when the next routine probe is due. The period counts from the start of the last one, so that timeouts do
    /// not add to [`HealthOptions::until_unready`].
    fn next_start(&self) -> Instant {
        // A member that has never answered has no readiness until the failure threshold is reached.
        if !self.has_answered && (1..self.options.failure_threshold).contains(&self.missed) {
            return Instant::now() + RENEWAL_PAUSE.min(self.options.period);
        }
        // The period is up to a twentieth shorter, so that members are not all probed at once.
        self.started + self.options.period.mul_f32(0.9) + jittered(self.options.period / 10)
    }

    /// Counts missed probes. They may be the only sign of an outage, because a watch on a dead connection just waits.
    fn count(&mut self, outcome: &ProbeOutcome) {
        if matches!(outcome, ProbeOutcome::NotReachable(_)) {
            self.missed = self.missed.saturating_add(1);
            if self.missed == FAILURES_OF_OUTAGE {
                self.outages.record();
            }
        } else {
            self.missed = 0;
            self.has_answered = true;
        }
    }

    /// Probes once and reports the outcome; `None` without a client.
    async fn probe(&mut self) -> Option<ProbeOutcome> {
        self.started = Instant::now();
        let client = self.session.borrow().client.clone();
        let outcome = match &client {
            Some(client) => Some(probe(&self.name, client, self.options.timeout).await),
            None => None,
        };
        if let Some(outcome) = &outcome {
            self.count(outcome);
        }
        if matches!(outcome, Some(ProbeOutcome::Unauthorized(_))) {
            // Makes the connector reread the Secret, which may have a newer token.
            self.signals.refused.notify_one();
        }
        self.sender.message(Message::Probed(self.sender.id(), outcome.clone(), now())).await;
        outcome
    }

    /// Reports the member's `kube-system` UID. Returns false if the lookup must be retried.
    async fn identify(&self) -> bool {
        let Some(client) = self.session.borrow().client.clone() else { return false };
        match identity(&client, self.options.timeout).await {
            Ok(Some(uid)) => self.sender.message(Message::Identity(self.sender.id(), uid)).await,
            other => other.is_ok(),
        }
    }

    /// Probes until the success threshold is reached, the member is unreachable, or time runs out.
    async fn renew(&mut self) {
        let (end, mut successes) = (Instant::now() + RENEWAL_LIMIT, 0);
        loop {
            match self.probe().await {
                Some(ProbeOutcome::Ready) => successes += 1,
                Some(ProbeOutcome::NotReady(_) | ProbeOutcome::Unauthorized(_)) => successes = 0,
                _ => break,
            }
            if successes >= self.options.success_threshold.max(1) || Instant::now() >= end {
                break;
            }
            tokio::time::sleep(RENEWAL_PAUSE).await;
        }
        self.sender.message(Message::HealthRenewed(self.sender.id())).await;
    }
}

/// Requests `/readyz`, and `/healthz` if there is no such path (before Kubernetes 1.16), both within `timeout`.
#[tracing::instrument(level = "debug", skip(client, timeout))]
pub(super) async fn probe(cluster: &str, client: &Client, timeout: Duration) -> ProbeOutcome {
    let fetch = async {
        match request::get_body_or_disconnect(client, READYZ, timeout, MAX_RESPONSE).await {
            Err(ApiError::NotFound) => request::get_body_or_disconnect(client, "/healthz", timeout, MAX_RESPONSE).await,
            response => response,
        }
    };
    let response = tokio::time::timeout(timeout, fetch).await.unwrap_or(Err(ApiError::Timeout));
    let outcome = match response {
        Ok(text) if text.trim_ascii().eq_ignore_ascii_case(b"ok") => ProbeOutcome::Ready,
        Ok(text) => ProbeOutcome::NotReady(format!("it answers \"{}\"", said(&String::from_utf8_lossy(&text)))),
        Err(failure) => outcome(failure, timeout),
    };
    if outcome != ProbeOutcome::Ready {
        tracing::debug!(error = ?outcome);
    }
    outcome
}

/// Returns the UID of the namespace `kube-system`; `None` if it is forbidden or not found.
pub(super) async fn identity(client: &Client, timeout: Duration) -> Result<Option<String>, ApiError> {
    match request::get_body(client, "/api/v1/namespaces/kube-system", ResponseFormat::Objects, timeout, MAX_NAMESPACE)
        .await
    {
        Ok(text) => {
            let namespace: serde_json::Value = serde_json::from_slice(&text).unwrap_or_default();
            Ok(namespace["metadata"]["uid"].as_str().map(str::to_owned))
        }
        Err(ApiError::Forbidden(_) | ApiError::NotFound) => Ok(None),
        Err(failure) => Err(failure),
    }
}

fn outcome(failure: ApiError, timeout: Duration) -> ProbeOutcome {
    match failure {
        ApiError::Unauthorized(detail) => ProbeOutcome::Unauthorized(detail),
        ApiError::Forbidden(detail) if is_proxy_refusal(&detail) => ProbeOutcome::Unauthorized(detail),
        ApiError::Forbidden(_) => {
            ProbeOutcome::Unauthorized("it is not allowed to get /readyz and /healthz".to_owned())
        }
        ApiError::Certificate(detail) => ProbeOutcome::CertificateRejected(detail),
        ApiError::Unreachable(detail) => ProbeOutcome::NotReachable(detail),
        ApiError::Disconnected(_) => ProbeOutcome::NotReachable("the connection broke off".to_owned()),
        ApiError::Timeout | ApiError::WatchTimeout => {
            ProbeOutcome::NotReachable(format!("no answer within {} s", timeout.as_secs_f32()))
        }
        ApiError::NotFound => ProbeOutcome::NotReady("it has neither /readyz nor /healthz".to_owned()),
        ApiError::Status(_, detail) if detail.starts_with("[-]") => ProbeOutcome::NotReady(detail),
        ApiError::Status(code, _) => ProbeOutcome::NotReady(format!("it answers with status {code}")),
        ApiError::Busy(_) => ProbeOutcome::NotReady("it is receiving too many requests".to_owned()),
        ApiError::Gone | ApiError::Refused(_) | ApiError::Malformed(_) | ApiError::TooLarge => {
            ProbeOutcome::NotReady("it answers something other than `ok`".to_owned())
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use axum::{Router, routing::get};
    use http::{StatusCode, Uri};
    use hyper::server::conn::http1;
    use hyper_util::{rt::TokioIo, service::TowerToHyperService};
    use kube::Config;
    use mcdns_kube_client::{client_with, tls::DisabledChecks};
    use rstest::rstest;
    use tokio::net::TcpListener;

    use super::*;
    use crate::kubernetes::{client::watching_client, member_client::BuiltClient};

    const TIMEOUT: Duration = Duration::from_secs(30);

    /// Answers like a kube-apiserver in which this check fails, if any.
    fn api_server(failing: Option<&'static str>) -> Router {
        let readyz = move |uri: Uri| async move {
            match failing {
                Some(check) if uri.query() != Some(&format!("exclude={check}")) => {
                    (StatusCode::INTERNAL_SERVER_ERROR, format!("[-]{check} failed: reason withheld\n"))
                }
                _ => (StatusCode::OK, "ok".to_owned()),
            }
        };
        Router::new().route("/readyz", get(readyz)).route("/apis/{*karmada_proxy}", get(readyz))
    }

    /// Starts a load balancer that gives the first connection to an API server in which this check fails, and all
    /// others to a healthy one. Also returns the number of connections.
    async fn load_balancer(failing: &'static str) -> (Config, Arc<AtomicUsize>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let config = Config::new(format!("http://{}", listener.local_addr().unwrap()).parse().unwrap());
        let connections = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&connections);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let is_first = counter.fetch_add(1, Ordering::Relaxed) == 0;
                let server = TowerToHyperService::new(api_server(is_first.then_some(failing)));
                tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), server));
            }
        });
        (config, connections)
    }

    fn member(config: Config) -> Client {
        client_with(config, DisabledChecks::default()).unwrap()
    }

    fn host(config: Config) -> Client {
        watching_client(config).unwrap()
    }

    fn karmada(config: Config) -> Client {
        BuiltClient::through_karmada(&host(config), "us").client
    }

    #[rstest]
    #[case::shutdown_is_no_failure("shutdown", [true, true, true], 1)]
    #[case::a_failure_ends_the_connection("etcd", [false, true, true], 2)]
    #[tokio::test]
    async fn one_api_server_does_not_fail_its_cluster(
        #[case] failing: &'static str,
        #[case] expected: [bool; 3],
        #[case] expected_connections: usize,
        #[values(member, host, karmada)] connect: fn(Config) -> Client,
    ) {
        let (config, connections) = load_balancer(failing).await;
        let client = connect(config);
        for is_ready in expected {
            let outcome = probe("us", &client, TIMEOUT).await;
            assert_eq!(outcome == ProbeOutcome::Ready, is_ready, "{outcome:?}");
        }
        assert_eq!(connections.load(Ordering::Relaxed), expected_connections);
    }

    #[test]
    fn api_errors_map_to_distinct_probe_outcomes() {
        let timeout = Duration::from_secs(3);
        let of = |failure| outcome(failure, timeout);
        assert!(matches!(of(ApiError::Unauthorized(String::new())), ProbeOutcome::Unauthorized(_)));
        assert!(matches!(of(ApiError::Forbidden(String::new())), ProbeOutcome::Unauthorized(_)));
        assert!(matches!(of(ApiError::Certificate(String::new())), ProbeOutcome::CertificateRejected(_)));
        assert_eq!(of(ApiError::Timeout), ProbeOutcome::NotReachable("no answer within 3 s".to_owned()));
        let detail = ApiError::from_status(500, "[+]ping ok\n[-]etcd failed: reason withheld\nreadyz check failed", 0);
        assert_eq!(of(detail), ProbeOutcome::NotReady("[-]etcd failed: reason withheld".to_owned()));
    }
}
