//! Looks for a publishing lease when a server starts without `site.join`.
//!
//! A *publishing lease* is a record at a provider that lets only one site at a time write a zone there. Only linked
//! sites write a lease. An unlinked site that finds one was probably rebuilt: it lacks the names of the other sites,
//! and a new DNSSEC key would not match the DS record. Each replica runs the check until it passes once, so it never
//! makes a ready server unready.

use std::time::Duration;

use futures::future::join_all;
use mcdns_dns::OwnerName;
use mcdns_model::{
    check::{Finding, Reason},
    command, help,
};
use mcdns_plan::ManagerId;
use mcdns_publish::{Destination, lease::record_name};
use tokio::time::{sleep, timeout};

use crate::{RuntimeHandle, Setup, SourceEvent, SourceId, SourceStatus, gaps::Gap};

const SOURCE: SourceId = SourceId("publishing leases");
/// A provider that does not answer delays the start by at most this time.
const READ_LIMIT: Duration = Duration::from_secs(10);
const READ_ATTEMPTS: usize = 3;
/// The delay after a failed read, and between checks of whether the site is linked.
const PAUSE: Duration = Duration::from_millis(250);
/// How often a lease that was found is read again.
const READ_PERIOD: Duration = Duration::from_secs(15);

/// Keeps the server unready with [`Gap::Lease`], and returns the task that ends this once the site is linked or no
/// lease is found.
pub fn check_leases(
    runtime: RuntimeHandle,
    destinations: Vec<Destination>,
    manager: ManagerId,
    setup: &mut Setup,
) -> impl Future<Output = ()> + use<> {
    let status = SourceStatus { gaps: vec![Gap::Lease { is_found: false }], ..SourceStatus::default() };
    setup.events.push(SourceEvent::new(SOURCE, Vec::new(), Some(status)));
    async move {
        let zones = destinations.iter().flat_map(|one| one.zones.iter().map(move |apex| (one, apex)));
        let absent = join_all(zones.map(|(destination, apex)| until_absent(&runtime, destination, &manager, apex)));
        let linked = async {
            while runtime.view(|state| state.sites().roster.is_linked()).await == Some(false) {
                sleep(PAUSE).await;
            }
        };
        tokio::select! {
            _ = absent => {}
            () = linked => {}
        }
        runtime.report_status(SOURCE, SourceStatus::default());
    }
}

/// Reports the lease of a zone, if one can be read, and waits until it is deleted.
async fn until_absent(runtime: &RuntimeHandle, destination: &Destination, manager: &ManagerId, apex: &OwnerName) {
    let Some(record) = record_name(manager, apex) else { return };
    if has_lease(destination, apex).await != Some(true) {
        return;
    }
    while runtime.view(|state| state.sites().roster.is_known() && !state.sites().roster.is_linked()).await != Some(true)
    {
        sleep(PAUSE).await;
    }
    let message = format!(
        "{apex} at {}: linked sites have a publishing lease, but this site is not linked, so it is not ready and \
         creates no DNSSEC key",
        destination.publisher.name()
    );
    let help = help!(
        "run {} for all sites, with --replace if this cluster was rebuilt; if no other site is left, delete the \
         record {record} there",
        command!("mcdns link CONTEXT...")
    );
    let status = SourceStatus::with_findings([Finding::new(Reason::LeaseExcluded, message).help(help)]);
    runtime.report_status(SOURCE, SourceStatus { gaps: vec![Gap::Lease { is_found: true }], ..status });
    loop {
        sleep(READ_PERIOD).await;
        if has_lease(destination, apex).await == Some(false) {
            return;
        }
    }
}

/// Returns `None` if the provider stores no lease or cannot be read.
async fn has_lease(destination: &Destination, apex: &OwnerName) -> Option<bool> {
    let store = destination.publisher.lease_store()?;
    let read = async {
        for _ in 0..READ_ATTEMPTS {
            match store.read_lease(apex).await {
                Ok(value) => return Some(value.is_some()),
                Err(_) => sleep(PAUSE).await,
            }
        }
        None
    };
    timeout(READ_LIMIT, read).await.ok().flatten()
}
