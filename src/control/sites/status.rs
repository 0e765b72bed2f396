//! Writes the status of each Site object in the host cluster: whether that linked site's report arrives here (`Ready`),
//! and whether this site's report arrives there (`Delivered`).

use std::{sync::Arc, time::Duration};

use mcdns_crds::{Condition, resources::SITES, site::Role};
use mcdns_model::{
    collections::SortedMap,
    site::{Contact, SiteName},
};
use mcdns_runtime::error_chain;
use mcdns_sites::Peer;
use serde_json::json;
use tokio::time::sleep;

use super::{
    SiteObjects,
    delivery::{Context, Delivery},
};
use crate::{
    ApiError,
    host::{ApiPath, Host},
    time,
};

const TIMEOUT: Duration = Duration::from_secs(5);
/// The pause after each write.
const PAUSE: Duration = Duration::from_millis(20);

/// Writes the statuses that differ, if this replica leads. Returns a problem that an operator has to solve.
pub(super) async fn write(
    context: Context,
    objects: Arc<SiteObjects>,
    deliveries: SortedMap<SiteName, Arc<Delivery>>,
) -> Option<String> {
    let (own, _) = objects.sites.get(&objects.own).filter(|_| context.leadership.holds())?;
    let peers = context.runtime.view(|state| state.sites().roster.peers().clone()).await?;
    let host = Host::new(context.host.clone());
    for (name, (spec, written)) in &objects.sites {
        let peer = peers.get(name).filter(|peer| own.role == Role::Server && peer.link.epoch == spec.epoch);
        let mut status = written.clone();
        if std::mem::replace(&mut status.epoch, spec.epoch) != spec.epoch {
            status.first_report_time = None;
        }
        if peer.is_some_and(|peer| peer.report.is_some()) {
            status.first_report_time.get_or_insert_with(time::now);
        }
        for condition in peer.map(ready).into_iter().chain(deliveries.get(name).and_then(|one| delivered(one))) {
            set_condition(&mut status.conditions, condition);
        }
        if status == *written || !context.leadership.holds() {
            continue;
        }
        let mut patch = json!({"status": status});
        // A site that was linked again must lose its old `firstReportTime`, and a merge patch needs a null for that.
        patch["status"]["firstReportTime"] = json!(status.first_report_time);
        match host.merge(ApiPath::object(SITES, &context.namespace, name).sub("status"), &patch, TIMEOUT).await {
            Ok(_) | Err(ApiError::NotFound) => sleep(PAUSE).await,
            Err(error) if error.is_server_wide() => return None,
            Err(error) => return Some(format!("site {name}: its status cannot be written: {}", error_chain(&error))),
        }
    }
    None
}

/// Whether this server has a site's current report.
fn ready(peer: &Peer) -> Condition {
    let (reason, message) = match (&peer.refusal, &peer.report, peer.contact) {
        (Some(why), ..) => ("ReportRefused", why.as_str()),
        (_, None, _) => ("AwaitingReport", "no report of this site has been read"),
        (.., Contact::Silent(_)) => ("Silent", "the site does not renew its Lease"),
        (.., Contact::Leaderless(_)) => ("Leaderless", "the site renews its Lease, but its report is not kept current"),
        (.., Contact::Heard) => return condition("Ready", true, "Reporting", "the site's report is current"),
    };
    condition("Ready", false, reason, message)
}

/// Whether a server has this site's current report; `None` before the first attempt has ended.
fn delivered(delivery: &Delivery) -> Option<Condition> {
    let success =
        || condition("Delivered", true, "Delivered", "the server has the current report of this installation");
    let failure = delivery.problem().map(|why| condition("Delivered", false, "WriteFailed", &why));
    failure.or_else(|| delivery.sequence.borrow().is_some().then(success))
}

fn condition(kind: &str, holds: bool, reason: &str, message: &str) -> Condition {
    let [kind, status, reason, message] = [kind, if holds { "True" } else { "False" }, reason, message].map(Into::into);
    Condition { kind, status, reason, message, last_transition_time: Some(time::now()), observed_generation: None }
}

fn set_condition(conditions: &mut Vec<Condition>, new: Condition) {
    match conditions.iter_mut().find(|old| old.kind == new.kind) {
        Some(old) if old.status == new.status => (old.reason, old.message) = (new.reason, new.message),
        Some(old) => *old = new,
        None => conditions.push(new),
    }
}
