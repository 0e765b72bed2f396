//! Probes a member: asks its API server whether it is ready.

use std::{sync::Arc, time::Duration};

use kube::Client;
use mcdns_model::{ClusterName, check::said, health::ProbeOutcome};
use tokio::{sync::watch, time::Instant};

use super::{
    HealthOptions,
    aggregator::{Message, Sender},
    ask::{self, Form},
    fault::{Fault, is_proxy_refusal},
    keeper::Signals,
    now,
    watch::{Link, jittered},
};

/// Largest answer of a probe that is read, in octets.
const MAX_ANSWER: u64 = 64 << 10;
/// Largest Namespace that is read, in octets.
const MAX_NAMESPACE: u64 = 1 << 20;

/// How long a renewal waits for an API server that answers but is not ready, as one that has just started does.
const RENEWAL_LIMIT: Duration = Duration::from_secs(5);
/// The pause between the probes of a renewal.
const RENEWAL_PAUSE: Duration = Duration::from_millis(250);
/// How long the identity of a member, or the refusal to tell it, counts while the member stays ready.
const IDENTITY_PERIOD: Duration = Duration::from_mins(10);

/// Probes a member once per period, starting at once, and again when its client changes or a renewal is asked for.
pub(super) async fn follow(
    name: ClusterName,
    link: watch::Receiver<Link>,
    options: HealthOptions,
    sender: Sender,
    signals: Arc<Signals>,
) {
    let mut prober = Prober { name, link, options, sender, signals: Arc::clone(&signals) };
    let mut identified: Option<(u64, Instant)> = None;
    while !prober.sender.is_closed() {
        let epoch = prober.link.borrow().epoch;
        let probe = async {
            // Another cluster may be behind a new client, or return from an outage.
            let is_ready = prober.probe().await == Some(ProbeOutcome::Ready);
            identified.take_if(|(known, at)| !is_ready || *known != epoch || at.elapsed() >= IDENTITY_PERIOD);
            if is_ready && identified.is_none() && prober.identify().await {
                identified = Some((epoch, Instant::now()));
            }
        };
        let mut is_renewal = tokio::select! {
            () = probe => false,
            // A probe in progress may have begun during the outage.
            () = signals.renew_health.notified() => true,
        };
        loop {
            if is_renewal {
                prober.renew().await;
            }
            // The period varies by up to a tenth, so that members are not all probed at once.
            let pause = options.period.mul_f32(0.8) + jittered(options.period.mul_f32(0.3));
            is_renewal = tokio::select! {
                changed = prober.link.wait_for(|link| link.epoch != epoch) => if changed.is_err() { return } else { break },
                () = tokio::time::sleep(pause) => break,
                () = signals.renew_health.notified() => true,
            };
        }
    }
}

struct Prober {
    name: ClusterName,
    link: watch::Receiver<Link>,
    options: HealthOptions,
    sender: Sender,
    signals: Arc<Signals>,
}

impl Prober {
    /// Probes once and reports the outcome; `None` without a client.
    async fn probe(&self) -> Option<ProbeOutcome> {
        let client = self.link.borrow().client.clone();
        let outcome = match &client {
            Some(client) => Some(probe(&self.name, client, self.options.timeout).await),
            None => None,
        };
        if matches!(outcome, Some(ProbeOutcome::Unauthorized(_))) {
            // There may be a newer token.
            self.signals.refused.notify_one();
        }
        self.sender.message(Message::Probed(self.sender.id(), outcome.clone(), now())).await;
        outcome
    }

    /// Reports the identity of the member; false if it must be asked again.
    async fn identify(&self) -> bool {
        let Some(client) = self.link.borrow().client.clone() else { return false };
        match identity(&client, self.options.timeout).await {
            Ok(Some(uid)) => self.sender.message(Message::Identity(self.sender.id(), uid)).await,
            other => other.is_ok(),
        }
    }

    /// Probes until the member is ready by its threshold, or clearly is not.
    async fn renew(&self) {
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
    let ask = async {
        match ask::whole(client, "/readyz", Form::Objects, timeout, MAX_ANSWER).await {
            Err(Fault::NotFound) => ask::whole(client, "/healthz", Form::Objects, timeout, MAX_ANSWER).await,
            answer => answer,
        }
    };
    let answer = tokio::time::timeout(timeout, ask).await.unwrap_or(Err(Fault::Timeout));
    let outcome = match answer {
        Ok(text) if text.trim_ascii().eq_ignore_ascii_case(b"ok") => ProbeOutcome::Ready,
        Ok(text) => ProbeOutcome::NotReady(format!("it answers \"{}\"", said(&String::from_utf8_lossy(&text)))),
        Err(fault) => outcome(fault, timeout),
    };
    if outcome != ProbeOutcome::Ready {
        tracing::debug!(error = ?outcome);
    }
    outcome
}

/// Returns the UID of the namespace `kube-system`; `None` if the member refuses to tell it.
pub(super) async fn identity(client: &Client, timeout: Duration) -> Result<Option<String>, Fault> {
    match ask::whole(client, "/api/v1/namespaces/kube-system", Form::Objects, timeout, MAX_NAMESPACE).await {
        Ok(text) => {
            let namespace: serde_json::Value = serde_json::from_slice(&text).unwrap_or_default();
            Ok(namespace["metadata"]["uid"].as_str().map(str::to_owned))
        }
        Err(Fault::Forbidden(_) | Fault::NotFound) => Ok(None),
        Err(fault) => Err(fault),
    }
}

fn outcome(fault: Fault, timeout: Duration) -> ProbeOutcome {
    match fault {
        Fault::Unauthorized(said) => ProbeOutcome::Unauthorized(said),
        Fault::Forbidden(said) if is_proxy_refusal(&said) => ProbeOutcome::Unauthorized(said),
        Fault::Forbidden(_) => ProbeOutcome::Unauthorized("it is not allowed to get /readyz and /healthz".to_owned()),
        Fault::Certificate(said) => ProbeOutcome::CertificateRejected(said),
        Fault::Unreachable(said) => ProbeOutcome::NotReachable(said),
        Fault::Cut(_) => ProbeOutcome::NotReachable("the connection broke off".to_owned()),
        Fault::Timeout => ProbeOutcome::NotReachable(format!("no answer within {} s", timeout.as_secs_f32())),
        Fault::NotFound => ProbeOutcome::NotReady("it has neither /readyz nor /healthz".to_owned()),
        Fault::Status(_, said) if said.starts_with("[-]") => ProbeOutcome::NotReady(said),
        Fault::Status(code, _) => ProbeOutcome::NotReady(format!("it answers with status {code}")),
        Fault::Busy(_) => ProbeOutcome::NotReady("it is receiving too many requests".to_owned()),
        Fault::Gone | Fault::Refused(_) | Fault::Garbage(_) | Fault::TooLarge => {
            ProbeOutcome::NotReady("it answers something other than `ok`".to_owned())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn faults_are_told_apart_for_the_person_who_mends_them() {
        let timeout = Duration::from_secs(3);
        let of = |fault| outcome(fault, timeout);
        assert!(matches!(of(Fault::Unauthorized(String::new())), ProbeOutcome::Unauthorized(_)));
        assert!(matches!(of(Fault::Forbidden(String::new())), ProbeOutcome::Unauthorized(_)));
        assert!(matches!(of(Fault::Certificate(String::new())), ProbeOutcome::CertificateRejected(_)));
        assert_eq!(of(Fault::Timeout), ProbeOutcome::NotReachable("no answer within 3 s".to_owned()));
        let said = Fault::of_status(500, "[+]ping ok\n[-]etcd failed: reason withheld\nreadyz check failed", 0);
        assert_eq!(of(said), ProbeOutcome::NotReady("[-]etcd failed: reason withheld".to_owned()));
    }
}
