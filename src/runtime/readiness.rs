//! Whether a server is ready, for `/readyz` and `mcdns status`.

use mcdns_model::check::{Finding, Reason};
use mcdns_serve::Condition;
use mcdns_zone::Snapshot;

use crate::{Status, faults, plural};

/// The readiness of a server.
#[derive(Debug)]
pub struct ServerReadiness {
    /// Whether the server should get queries.
    pub is_ready: bool,
    /// The number of served zones.
    pub zones: usize,
    /// The generation of the served snapshot.
    pub generation: u64,
    /// Why the server is ready or not.
    pub summary: String,
    /// Problems with the state directory, and internal errors.
    pub problems: Vec<Finding>,
}

impl ServerReadiness {
    /// `starting` is [`State::unready_reason`](crate::State::unready_reason).
    pub fn of(status: &Status, snapshot: &Snapshot, starting: Option<&str>) -> Self {
        // The first snapshot is served just before the status is updated. Count no zones until both agree.
        let zones = if status.condition == Condition::NotReady { 0 } else { snapshot.zones().count() };
        let generation = snapshot.generation().0;
        // A replica without DNSSEC keys must not replace a replica that signs.
        let keyless =
            snapshot.signers().iter().find(|(_, signer)| signer.apex_rrsets().is_empty()).map(|(apex, _)| apex);
        let summary = match (zones, status.knows_zones) {
            _ if let Some(apex) = keyless => format!("not ready: the DNSSEC keys of {apex} have not been read"),
            _ if status.waits_for_addresses => {
                format!("not ready: {}", starting.unwrap_or("no resolver has answered for any load balancer yet"))
            }
            (0, false) => "not ready: no zones to serve".to_owned(),
            _ if let Some(reason) = starting => format!("not ready: {reason}"),
            (0, true) => "ready: there is no Domain yet, so every query is refused".to_owned(),
            _ => format!("ready: {} at generation {generation}", plural(zones, "zone")),
        };
        let state = status.state.iter().flat_map(|state| state.status().problems);
        let state = state.map(|one| {
            Finding::new(Reason::StateUnwritable, format!("state: {}: {}", one.path.display(), one.reason))
                .help("make the state directory writable, and check its free space")
        });
        let mut problems: Vec<_> = state.collect();
        problems.extend(faults::all().different.iter().map(|fault| {
            let message =
                format!("fault: {fault}; data may be stale until a restart; see the log and please report it");
            Finding::new(Reason::InternalError, message).help("restart the server")
        }));
        let is_ready =
            (zones > 0 || status.knows_zones) && !status.waits_for_addresses && keyless.is_none() && starting.is_none();
        Self { is_ready, zones, generation, summary, problems }
    }
}
