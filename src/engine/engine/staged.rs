//! Inputs that do not take effect at once, but in one update with the next observations (changes of objects).
//!
//! The leader of each site writes what it has read from the clusters into the site's *report*. Linked sites read it,
//! and so do the site's own servers and commands for what they cannot read themselves. A *list* is all objects of one
//! kind in one cluster.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_model::{
    ClusterName, NamespacedName, ObjectKey, RecordId, Timestamp,
    report::{SiteReport, Substitution},
    site::SiteName,
    traffic::{PolicyStatus, failback::FailbackReport},
};

use super::Engine;
use crate::{
    guard::{DeletionGuard, SharedHolds},
    layer::HolderRole,
    store::{Remote, RemoteEntry},
    traffic::{FailbackRole, ForeignFailovers, SharedDrain, SiteContacts},
};

impl Engine {
    /// Sets the thresholds for later deletions. Existing holds stay.
    pub fn set_deletion_guard(&mut self, guard: DeletionGuard) {
        self.guard.set_deletion_guard(guard);
    }

    /// Like [`Engine::adopt_shared_holds`], as part of the next update, so that no snapshot lacks the held objects.
    pub fn adopt_holds_with_next_batch(&mut self, shared: SharedHolds) {
        self.layers.set_stored_names(&shared.names);
        self.guard.adopt_holds_with_next_batch(shared);
    }

    /// Sets whether this replica has complete data, and whether it is the leader. Returns whether the role has changed.
    /// An engine that never had complete data does not decide which namespace keeps a name that several ask for. It
    /// only adopts what other servers have recorded.
    pub fn set_holder_role(&mut self, role: HolderRole) -> bool {
        self.layers.set_holder_role(role)
    }

    /// Sets the deletions that wait for another site's decision. Deletions that are already waiting for
    /// `deletionGuard.settle` at this site continue.
    pub fn postpone_deletions(&mut self, keys: BTreeSet<ObjectKey>) {
        self.guard.postpone_deletions(keys);
    }

    /// Tells the next update which deletions are final at other sites, and which are held there.
    pub fn follow_deletions(&mut self, confirmed: BTreeSet<ObjectKey>, held: BTreeSet<ObjectKey>) {
        self.guard.follow_deletions(confirmed, held);
    }

    /// Releases the holds with these checksums in the next update.
    pub fn adopt_releases(&mut self, checksums: BTreeSet<String>) {
        self.guard.adopt_releases(checksums);
    }

    /// Sets which lists this server takes from its site's report instead of reading them. That takes effect with the
    /// next observations, in one update.
    pub fn substitute(&mut self, substitution: Substitution) {
        self.facts.substitute(substitution);
    }

    /// Takes every list from a report, except the lists of clusters (such as KubeFedClusters) that were read directly.
    /// CLI commands use this.
    pub fn substitute_all(&mut self, report: Arc<SiteReport>) {
        self.facts.substitute_all(report);
    }

    /// Sets the cordons (true) and uncordons that linked sites have ordered, for the next update. Returns whether they
    /// have changed.
    pub fn set_ordered_cordons(&mut self, ordered: BTreeMap<ClusterName, bool>) -> bool {
        self.facts.set_ordered_cordons(ordered)
    }

    /// Sets the status of a policy that has none in the host, from the site's report. It applies with the next update.
    pub fn set_reported_status(&mut self, name: NamespacedName, status: Option<PolicyStatus>) {
        self.traffic.set_reported_status(name, status);
    }

    /// Sets whether this server decides on failbacks as the leader, follows a leader, or does neither. Returns whether
    /// that needs an update.
    pub fn set_failback_role(&mut self, role: FailbackRole, now: Timestamp) -> bool {
        self.traffic.set_failback_role(role, now)
    }

    /// Sets whether the server has no geolocation database with countries, which the findings about client rules need.
    pub fn set_lacks_countries(&mut self, lacks_countries: bool) {
        self.traffic.set_lacks_countries(lacks_countries);
    }

    /// Sets which reports of linked sites are current. Returns whether that needs an update.
    pub fn set_site_contacts(&mut self, sites: SiteContacts) -> bool {
        self.traffic.set_site_contacts(sites)
    }

    /// Sets how the policies in force at linked servers differ from those here. Returns whether that needs an update.
    pub fn set_foreign_failovers(&mut self, failovers: ForeignFailovers) -> bool {
        self.traffic.set_foreign_failovers(failovers)
    }

    /// Sets or removes what a site reports about the failback delays and the pin of a workload, for the next update.
    pub fn set_failback_report(&mut self, site: SiteName, workload: &RecordId, report: Option<Arc<FailbackReport>>) {
        self.traffic.set_failback_report(site, workload, report);
    }

    /// Sets the drains of linked sites for the next update; `None` without a link. Returns whether that changes any.
    pub fn set_shared_drains(&mut self, shared: Option<BTreeMap<Arc<str>, SharedDrain>>) -> bool {
        self.traffic.set_shared_drains(shared)
    }

    /// Sets what other sites contribute. `entries` has what they report about each object for which that has changed.
    pub fn set_remote(&mut self, remote: Remote, entries: impl IntoIterator<Item = (ObjectKey, Vec<RemoteEntry>)>) {
        if remote.holds != self.facts.model().reported.remote.holds {
            self.guard.note_remote_change();
        }
        self.layers.set_reported_names(&remote);
        self.facts.set_remote(remote, entries);
    }
}
