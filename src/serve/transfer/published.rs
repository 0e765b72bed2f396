//! Selects the version (*generation*) of each zone that AXFR and IXFR send. It may be older than the version that
//! answers queries. Here, to *publish* a generation means to release it for transfers.
//!
//! Several servers of one zone must transfer the same content for the same serial. Queries always use the newest
//! generation, but transfers use the last generation that was published here.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, PoisonError, RwLock,
        atomic::{AtomicBool, Ordering},
    },
};

use mcdns_dns::OwnerName;
use mcdns_zone::AuthoritativeZone;

/// By apex, the published generation for each split-horizon view, or a single entry if there are no views. The list is
/// empty while nothing is published.
type Generations = BTreeMap<OwnerName, Vec<Arc<AuthoritativeZone>>>;

/// The published generation of each zone. A transfer request holds the lock only to copy a pointer, and queries never
/// take it.
#[derive(Debug, Default)]
pub struct PublishedZones {
    zones: RwLock<Generations>,
    holds_others: AtomicBool,
}

impl PublishedZones {
    /// From now on, transfers of the zone wait until a generation is published.
    pub fn hold_back(&self, apex: &OwnerName) {
        self.write(|zones| _ = zones.entry(apex.clone()).or_default());
    }

    /// From now on, transfers of the zone use this generation.
    pub fn publish(&self, zone: &Arc<AuthoritativeZone>) {
        self.publish_views(zone.apex(), std::slice::from_ref(zone));
    }

    /// Like [`PublishedZones::publish`], with the zone of each view in order.
    pub fn publish_views(&self, apex: &OwnerName, views: &[Arc<AuthoritativeZone>]) {
        self.write(|zones| _ = zones.insert(apex.clone(), views.to_vec()));
    }

    /// From now on, transfers of the zone use the same generation as answers.
    pub fn forget(&self, apex: &OwnerName) {
        self.write(|zones| _ = zones.remove(apex));
    }

    /// Sets the default for zones that were neither held back nor published. If `holds` is true, they cannot be
    /// transferred yet; otherwise transfers use the generation that answers queries.
    pub fn hold_others(&self, holds: bool) {
        self.holds_others.store(holds, Ordering::SeqCst);
    }

    /// The generation for transfers of a zone that is answered as `served`; `None` while nothing is published.
    pub(crate) fn generation(&self, served: &Arc<AuthoritativeZone>, view: usize) -> Option<Arc<AuthoritativeZone>> {
        let zones = self.zones.read().unwrap_or_else(PoisonError::into_inner);
        let current = || (!self.holds_others.load(Ordering::SeqCst)).then(|| Arc::clone(served));
        zones.get(served.apex()).map_or_else(current, |views| views.get(view).cloned())
    }

    fn write(&self, change: impl FnOnce(&mut Generations)) {
        // Every change is a single call, so a panic in another thread leaves the map consistent.
        change(&mut self.zones.write().unwrap_or_else(PoisonError::into_inner));
    }
}
