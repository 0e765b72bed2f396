//! Applies a zone's waiting dynamic updates (RFC 2136) in their order, and stores them with one write.

use std::{
    net::IpAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use futures::future::join_all;
use hickory_proto::op::ResponseCode;
use mcdns_config::Grant;
use mcdns_dns::OwnerName;
use mcdns_sites::records::{Document, Ledger};
use tokio::sync::{mpsc, oneshot};

use super::{DynamicZone, Rejection, linked, message::Update, rules, text};
use crate::store::{Storage as _, StoreError, back_off};

/// No attempt starts later than this after an update has arrived: its client has probably given up.
const DEADLINE: Duration = Duration::from_secs(4);

/// The number of names that an update has changed, or the reason for its rejection.
pub(super) type Outcome = Result<usize, Rejection>;

/// A well-formed update that waits for its outcome.
pub(super) struct Job {
    pub(super) update: Update,
    pub(super) key: OwnerName,
    pub(super) client: IpAddr,
    pub(super) received: Instant,
    pub(super) respond: oneshot::Sender<Outcome>,
}

impl DynamicZone {
    /// Applies jobs until all their senders are gone.
    pub(super) async fn apply_all(&self, mut queue: mpsc::UnboundedReceiver<Job>) {
        let mut jobs = Vec::new();
        while !jobs.is_empty() || queue.recv_many(&mut jobs, usize::MAX).await > 0 {
            for job in std::mem::take(&mut jobs) {
                match self.admit(&job) {
                    Ok(()) => jobs.push(job),
                    Err(rejection) => drop(job.respond.send(Err(rejection))),
                }
            }
            if jobs.is_empty() {
                continue;
            }
            let outcomes = match self.attempt(&jobs).await {
                Ok(outcomes) => outcomes,
                Err(StoreError::Conflict) => {
                    back_off().await;
                    continue;
                }
                // Fail the whole batch, even the rejected updates: a rejection may depend on an earlier update that was
                // not stored.
                Err(error) => vec![Err(self.failure(&error)); jobs.len()],
            };
            for (job, outcome) in jobs.drain(..).zip(outcomes) {
                let _ = job.respond.send(outcome);
            }
        }
    }

    fn admit(&self, job: &Job) -> Result<(), Rejection> {
        if !self.store.may_write() {
            Err(Rejection::new(ResponseCode::Refused, "this replica is host-only, and writes nothing"))
        } else if self.grants_of(&job.key).is_empty() {
            Err(Rejection::new(ResponseCode::Refused, "serve.zones[].update grants nothing to the key"))
        } else if job.received.elapsed() >= DEADLINE {
            Err(self.failure(&StoreError::Unavailable("it could not be written in time".to_owned())))
        } else {
            Ok(())
        }
    }

    /// Applies each update completely or not at all, then stores and serves the result.
    async fn attempt(&self, jobs: &[Job]) -> Result<Vec<Outcome>, StoreError> {
        let (stored, before) = self.refresh().await?;
        let targets = join_all(jobs.iter().map(|job| self.targets(&job.update, job.client))).await;
        let view = self.store.site_view();
        let ledger = linked::merged(&before, &view);
        let mut records = ledger.as_ref().map_or_else(|| (*before.records).clone(), Ledger::records);
        let mut bytes = text::write(&records).len();
        let mut outcomes = Vec::new();
        for (job, targets) in jobs.iter().zip(targets) {
            outcomes.push(targets.and_then(|targets| {
                linked::admit(&job.update, &records, &view.membership, ledger.is_some())?;
                let changes = rules::apply(&job.update, &self.grants_of(&job.key), &targets, &records)?;
                bytes = text::size_after(&changes, &records, bytes)?;
                let names = changes.len();
                records.extend(changes);
                Ok(names)
            }));
        }
        records.retain(|_, rrsets| !rrsets.is_empty());
        if let Some(ledger) = ledger {
            let applied = jobs.iter().zip(&outcomes).filter(|(_, outcome)| outcome.is_ok());
            let named = applied.flat_map(|(job, _)| linked::named_values(&job.update)).collect();
            self.save_ledger(&stored, &before, &records, named, ledger, view.link).await?;
        } else if records != *before.records {
            let updated = self.store.may_link().then(crate::now);
            self.save(&stored, &before, &Document { records: Arc::new(records), updated, ..Document::default() })
                .await?;
        }
        Ok(outcomes)
    }

    fn grants_of(&self, key: &OwnerName) -> Vec<&Grant> {
        self.grants.iter().filter(|grant| grant.key == *key).collect()
    }

    fn failure(&self, error: &StoreError) -> Rejection {
        Rejection::new(ResponseCode::ServFail, format!("{}: {error}", self.store))
    }

    /// Asks the engine about the names of an update.
    async fn targets(&self, update: &Update, client: IpAddr) -> Result<rules::Targets, Rejection> {
        let apex = self.store.apex.clone();
        let names = update.names();
        let targets = self.store.runtime.view(move |state| {
            let engine = state.engine();
            if state.is_incomplete()
                || state.is_paused()
                || engine.default_view().snapshot().authoritative(&apex).is_none()
            {
                return Err(Rejection::new(ResponseCode::ServFail, "the zone is not completely loaded"));
            }
            let view = engine.served().find(|one| one.view().is_none_or(|view| view.has_client(client)));
            let mut targets = rules::Targets::default();
            for (name, types) in names {
                let target = engine.inspect().update_target(&apex, &name, &types);
                let target = target
                    .ok_or_else(|| Rejection::new(ResponseCode::NotZone, format!("{name} is not in the zone")))?;
                let visible = view.as_ref().and_then(|view| view.update_target(&apex, &name, &[].into()));
                targets.visible.extend(visible.map(|visible| (name.clone(), visible.fixed)));
                targets.all.insert(name, target);
            }
            Ok(targets)
        });
        targets.await.unwrap_or_else(|| Err(Rejection::new(ResponseCode::ServFail, "the server is stopping")))
    }
}
