//! Tells the engine when the providers have caught up with a drain.
//!
//! A drain proceeds in phases, such as lowering the TTL and removing the addresses. At each *checkpoint* it waits until
//! the providers serve the records of the current phase. With linked sites, a *publishing lease* selects the one site
//! that writes each zone to a provider. Progress and the holder of that lease are therefore reported per zone.

use std::sync::Arc;

use futures::{
    FutureExt as _, StreamExt as _,
    future::{BoxFuture, join_all},
    stream::FuturesUnordered,
};
use mcdns_dns::{OwnerName, Ttl};
use mcdns_engine::DrainCheckpoint;
use mcdns_model::{
    collections::SortedMap,
    site::operations::{Delivery, Publication},
    traffic::Confirmation,
};
use mcdns_publish::{Leadership, Publishing, lease::Arbiter};
use mcdns_sites::{SiteEvent, operations::Event};
use tokio::task::AbortHandle;

use crate::{Change, Input, RuntimeHandle, SourceEvent, SourceId, State};

/// One waiting task for each checkpoint.
#[derive(Default)]
pub(super) struct Confirmations {
    tasks: Vec<(DrainCheckpoint, AbortHandle)>,
    /// The lease holders that were last reported.
    publications: Vec<Publication>,
}

impl Confirmations {
    /// Starts a task for each new checkpoint, and aborts the tasks of outdated checkpoints.
    pub(super) fn update(
        &mut self,
        state: &State,
        publishing: &Publishing,
        leadership: &Arc<dyn Leadership>,
        runtime: &RuntimeHandle,
    ) {
        let engine = state.engine();
        if state.sites().roster.is_linked() {
            self.report_holders(publishing, runtime);
        }
        let mut checkpoints: SortedMap<_, _> =
            engine.traffic().drain_checkpoints().map(|one| (one.name.clone(), one)).collect();
        let outdated = self.tasks.extract_if(.., |(known, _)| checkpoints.get(&known.name) != Some(&*known));
        outdated.for_each(|(_, task)| task.abort());
        for (known, _) in &self.tasks {
            checkpoints.remove(&known.name);
        }
        for checkpoint in checkpoints.into_values() {
            let mut zones = Vec::new();
            for view in engine.served() {
                let waits = publishing.in_force_each(&view.drained_names(&checkpoint.name));
                zones.extend(waits.into_iter().filter(|(publisher, ..)| publishing.views().reads(&view, publisher)));
            }
            if checkpoint.is_shared() {
                let task =
                    tokio::spawn(report_deliveries(checkpoint.clone(), zones, leadership.clone(), runtime.clone()));
                self.tasks.push((checkpoint, task.abort_handle()));
                continue;
            }
            let in_force = join_all(zones.into_iter().map(|(.., wait)| wait));
            let (confirmed, leadership, runtime) = (checkpoint.clone(), leadership.clone(), runtime.clone());
            let task = tokio::spawn(async move {
                leadership.until(true).await;
                let fixed_ttl = in_force.await.into_iter().max().unwrap_or_default();
                tracing::info!(drain = %confirmed.name, "the publishers hold the current step of the drain");
                runtime.submit(Input::ConfirmDrain(confirmed, Confirmation { fixed_ttl }));
            });
            self.tasks.push((checkpoint, task.abort_handle()));
        }
    }

    fn report_holders(&mut self, publishing: &Publishing, runtime: &RuntimeHandle) {
        let publications = publishing.leases().into_iter().map(|(publisher, zone, lease)| Publication {
            publisher,
            zone,
            has_lease: lease.arbiter == Arbiter::Destination,
            holder: lease.holder,
        });
        let publications: Vec<_> = publications.collect();
        if publications != self.publications {
            submit(runtime, Event::Publications(publications.clone()));
            self.publications = publications;
        }
    }
}

/// Reports the zones that a checkpoint waits for, and again whenever this site has published one.
async fn report_deliveries(
    checkpoint: DrainCheckpoint,
    zones: Vec<(String, OwnerName, BoxFuture<'static, Ttl>)>,
    leadership: Arc<dyn Leadership>,
    runtime: RuntimeHandle,
) {
    leadership.until(true).await;
    let (mut deliveries, mut pending) = (Vec::new(), FuturesUnordered::new());
    for (index, (publisher, zone, in_force)) in zones.into_iter().enumerate() {
        deliveries.push(Delivery { publisher, zone, fixed_ttl: None });
        pending.push(async move { (index, in_force.await) }.boxed());
    }
    loop {
        submit(&runtime, Event::Deliveries(checkpoint.clone(), deliveries.clone()));
        let Some((index, fixed_ttl)) = pending.next().await else { return };
        deliveries[index].fixed_ttl = Some(fixed_ttl);
    }
}

fn submit(runtime: &RuntimeHandle, event: Event) {
    let changes = vec![Change::Site(SiteEvent::Operations(event))];
    runtime.submit(Input::Source(SourceEvent::new(SourceId::PUBLISHERS, changes, None)));
}

impl Drop for Confirmations {
    fn drop(&mut self) {
        self.tasks.iter().for_each(|(_, task)| task.abort());
    }
}
