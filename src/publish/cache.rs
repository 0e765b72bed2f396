//! Caches a zone's records at the provider, because listing them for every change would be too slow. The cache has the
//! last listing of the zone, plus the changes made since.
//!
//! Publishing continues during a listing, so it may be outdated when it arrives. For names that were written or
//! invalidated meanwhile, the cached state overrides the listing. If there are few, they are also read again.
//!
//! After an outage, the provider may have been restored or replaced. The cache is then *distrusted* until a listing
//! that began after the outage has arrived. Status reports still use it, but no change is planned or sent.
//!
//! A *preview* is a plan that is only shown to a user (`mcdns plan`). It has a listing of its own.
//! *Drift* is a change that another writer has made to mcdns's records.

use std::collections::{BTreeSet, HashMap};

use mcdns_dns::OwnerName;
use mcdns_model::collections::CollectBTree as _;
use mcdns_plan::{Change, CurrentName, CurrentZone, Group, Ownership};

use crate::{
    PublishError, Scope,
    records::{is_removal, new_references, reference_target},
};

/// The maximum number of names that are read individually. For more, the entire zone is read.
const MAX_SINGLE_READS: usize = 16;

/// Whether the cached records may be used for changes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Trust {
    #[default]
    Trusted,
    /// There has been an outage since the latest listing began.
    Distrusted,
    /// A listing has begun since the outage.
    Rereading,
}

#[derive(Default)]
pub(crate) struct ProviderCache {
    /// The provider's records; `None` until the zone has been read.
    current: Option<CurrentZone>,
    trust: Trust,
    /// The number of mcdns's names in `current`.
    published: usize,
    /// Whether `current` was listed for the batch that is about to be sent.
    is_listing_fresh: bool,
    /// Names that may differ from `current` at the provider, and must be read again.
    invalidated: BTreeSet<OwnerName>,
    /// Names that were written or invalidated since the latest listing of the zone began.
    changed_during_read: BTreeSet<OwnerName>,
    /// Names that were written since the listing for a preview began; `None` if no preview is pending.
    changed_during_preview: Option<BTreeSet<OwnerName>>,
    /// The names with drift that a read has shown, and that has not been repaired.
    drifted: BTreeSet<OwnerName>,
    referrers: Referrers,
}

impl ProviderCache {
    pub(crate) fn current(&self) -> Option<&CurrentZone> {
        self.current.as_ref()
    }

    /// The cached records; `None` if the zone has not been read since the last outage.
    pub(crate) fn trusted(&self) -> Option<&CurrentZone> {
        if self.trust == Trust::Trusted { self.current() } else { None }
    }

    /// Records an outage of the provider.
    pub(crate) fn distrust(&mut self) {
        self.trust = Trust::Distrusted;
    }

    /// The trusted records; `None` if any name must be read again.
    pub(crate) fn certain(&self) -> Option<&CurrentZone> {
        if self.invalidated.is_empty() { self.trusted() } else { None }
    }

    pub(crate) fn published(&self) -> usize {
        self.current().map_or(0, |_| self.published)
    }

    pub(crate) fn invalidated(&self) -> &BTreeSet<OwnerName> {
        &self.invalidated
    }

    pub(crate) fn is_listing_fresh(&self) -> bool {
        self.is_listing_fresh
    }

    pub(crate) fn expire_listing(&mut self) {
        self.is_listing_fresh = false;
    }

    pub(crate) fn clear(&mut self) {
        self.current = None;
        self.invalidated.clear();
        self.drifted.clear();
    }

    /// Invalidates a name that another writer may have changed, so that it is read again before it is planned.
    pub(crate) fn invalidate(&mut self, owner: OwnerName) {
        self.changed_during_read.insert(owner.clone());
        self.invalidated.insert(owner);
    }

    /// Whether the entire zone must be read, because it is not trusted or too many names are invalidated.
    pub(crate) fn needs_reading(&self) -> bool {
        self.trusted().is_none() || self.invalidated.len() > MAX_SINGLE_READS
    }

    /// True if this name can be planned without reading the entire zone.
    pub(crate) fn is_known(&self, owner: &OwnerName) -> bool {
        self.trusted().is_some() && !(self.needs_reading() && self.invalidated.contains(owner))
    }

    /// Whether a listing shows other records than the cache.
    pub(crate) fn differs_from(&self, listing: &CurrentZone) -> bool {
        self.current.as_ref().is_some_and(|cached| {
            let [cached, listed] = [cached, listing]
                .map(|zone| zone.names.iter().flat_map(|(name, one)| one.all_sets().map(move |set| (name, set))));
            !cached.eq(listed)
        })
    }

    /// The names at which a listing shows other records of mcdns than the cache.
    pub(crate) fn drift_in(&self, listing: &CurrentZone) -> BTreeSet<OwnerName> {
        let Some(cached) = &self.current else { return BTreeSet::new() };
        let differs = |name: &&OwnerName| own_group(cached.names.get(*name)) != own_group(listing.names.get(*name));
        cached.ours().chain(listing.ours()).filter(differs).cloned().collect_btree()
    }

    pub(crate) fn drifted(&self) -> &BTreeSet<OwnerName> {
        &self.drifted
    }

    pub(crate) fn drifted_mut(&mut self) -> &mut BTreeSet<OwnerName> {
        &mut self.drifted
    }

    /// Stores the result of reading one name.
    pub(crate) fn refresh(&mut self, owner: &OwnerName, existing: Option<CurrentName>) {
        if self.current().is_some_and(|cached| own_group(cached.names.get(owner)) != own_group(existing.as_ref())) {
            self.drifted.insert(owner.clone());
        }
        self.update(owner, existing);
        self.mark_valid(owner);
    }

    /// The names to read before the scope is planned; `None` if the entire zone must be read.
    pub(crate) fn names_to_read(&self, scope: &Scope) -> Option<BTreeSet<OwnerName>> {
        let names = self.trusted().and(scope.names())? & &self.invalidated;
        (names.len() <= MAX_SINGLE_READS).then_some(names)
    }

    pub(crate) fn mark_valid(&mut self, owner: &OwnerName) {
        self.invalidated.remove(owner);
    }

    /// Starts a listing during which nothing is published. If it fails, the cache stays empty.
    pub(crate) fn begin_reload(&mut self) {
        self.current = None;
    }

    pub(crate) fn end_reload(&mut self, listing: CurrentZone) {
        self.replace(listing);
        self.is_listing_fresh = true;
        self.invalidated.clear();
    }

    /// Starts a listing in the background.
    pub(crate) fn begin_reading(&mut self) {
        self.changed_during_read.clear();
        if self.trust == Trust::Distrusted {
            self.trust = Trust::Rereading;
        }
    }

    /// Stores the listing from [`Self::begin_reading`], unless there has been an outage since it began.
    pub(crate) fn end_reading(&mut self, listing: CurrentZone) {
        if self.trust == Trust::Distrusted {
            return;
        }
        self.replace(with_recent_changes(listing, self.current(), &self.changed_during_read));
        self.invalidated.retain(|owner| self.changed_during_read.contains(owner));
        self.invalidate_if_few(&self.changed_during_read.clone());
    }

    /// Starts a listing that does not replace the cache.
    pub(crate) fn begin_preview(&mut self) {
        self.changed_during_preview = Some(BTreeSet::new());
    }

    /// Returns the listing from [`Self::begin_preview`], updated with the changes made since it began.
    pub(crate) fn end_preview(
        &mut self,
        listing: Result<CurrentZone, PublishError>,
    ) -> Result<CurrentZone, PublishError> {
        let changed = self.changed_during_preview.take().unwrap_or_default();
        let read = with_recent_changes(listing?, self.current.as_ref(), &changed);
        self.invalidate_if_few(&changed);
        Ok(read)
    }

    /// Records that a change is about to be sent.
    pub(crate) fn begin_write(&mut self, change: &Change) {
        self.changed_during_read.insert(change.owner().clone());
        if let Some(changed) = &mut self.changed_during_preview {
            changed.insert(change.owner().clone());
        }
        change.after().into_iter().for_each(|after| self.referrers.add(after));
    }

    pub(crate) fn replace(&mut self, listing: CurrentZone) {
        self.drifted.extend(self.drift_in(&listing));
        self.trust = Trust::Trusted;
        self.published = listing.ours().count();
        self.referrers.is_complete = false;
        (self.current, self.is_listing_fresh) = (Some(listing), false);
    }

    pub(crate) fn update(&mut self, owner: &OwnerName, existing: Option<CurrentName>) {
        let Some(current) = &mut self.current else { return };
        let count = |one: Option<&CurrentName>| usize::from(one.is_some_and(|one| one.ownership == Ownership::Ours));
        self.published += count(existing.as_ref());
        if let Some(own) =
            existing.as_ref().filter(|one| self.referrers.is_complete && one.ownership == Ownership::Ours)
        {
            self.referrers.add(&own.group);
        }
        let before = match existing {
            Some(existing) => current.names.insert(owner.clone(), existing),
            None => current.names.remove(owner),
        };
        self.published -= count(before.as_ref());
    }

    /// If any change removes a name, builds the index of the published CNAMEs and aliases. The removal must wait until
    /// none of them points at the name.
    pub(crate) fn index_referrers(&mut self, changes: &[Change]) {
        if !self.referrers.is_complete && changes.iter().any(is_removal) {
            self.referrers.is_complete = true;
            for existing in
                self.current.iter().flat_map(|zone| zone.names.values()).filter(|one| one.ownership == Ownership::Ours)
            {
                self.referrers.add(&existing.group);
            }
        }
    }

    /// Drops an incomplete index of references. Call it only while no change is queued.
    pub(crate) fn trim_referrers(&mut self) {
        if !self.referrers.is_complete {
            self.referrers = Referrers::default();
        }
    }

    /// The names that may have a CNAME or alias to `target`.
    pub(crate) fn referrers<'a>(&'a self, target: &OwnerName) -> impl Iterator<Item = &'a OwnerName> + use<'a> {
        self.referrers.by_target.get(target).into_iter().flatten()
    }

    /// The names that these changes may have to wait for: missing targets of new CNAMEs and aliases, and names that
    /// point at a removed name. The caller plans them too, to find out whether they have pending changes.
    pub(crate) fn dependencies(&self, changes: &[Change], apex: &OwnerName) -> BTreeSet<OwnerName> {
        let is_missing = |name: &OwnerName| {
            let is_helper = name.labels().next().is_some_and(|label| label.starts_with(b"_mcdns-"));
            name.is_at_or_below(apex)
                && !is_helper
                && self.current().and_then(|zone| zone.names.get(name)).is_none_or(|one| !one.group.has_address())
        };
        let targets = changes.iter().flat_map(new_references).filter_map(reference_target).filter(is_missing);
        let removed = changes.iter().filter(|change| is_removal(change));
        targets.chain(removed.flat_map(|change| self.referrers(change.owner())).cloned()).collect_btree()
    }

    /// Invalidates the names that changed during a listing, because a publisher that caches the listing has missed
    /// their changes. Too many names would force another listing, which might never end in a busy zone, so those wait
    /// for the next regular one.
    fn invalidate_if_few(&mut self, changed: &BTreeSet<OwnerName>) {
        if changed.len() <= MAX_SINGLE_READS {
            self.invalidated.extend(changed.iter().cloned());
        }
    }
}

/// For each target, the names that may have a CNAME or alias to it.
#[derive(Default)]
struct Referrers {
    by_target: HashMap<OwnerName, BTreeSet<OwnerName>>,
    /// Whether all cached names are indexed. This is true from the first change that removes a name until the zone is
    /// listed again.
    is_complete: bool,
}

impl Referrers {
    fn add(&mut self, group: &Group) {
        for target in group.sets().iter().filter_map(reference_target) {
            self.by_target.entry(target).or_default().insert(group.owner().clone());
        }
    }
}

fn own_group(existing: Option<&CurrentName>) -> Option<&Group> {
    existing.filter(|existing| existing.ownership == Ownership::Ours).map(|existing| &existing.group)
}

/// Overrides a listing with the cached state of the names that changed while it ran.
fn with_recent_changes(
    mut read: CurrentZone,
    cached: Option<&CurrentZone>,
    changed: &BTreeSet<OwnerName>,
) -> CurrentZone {
    let Some(cached) = cached else { return read };
    for owner in changed {
        match cached.names.get(owner) {
            Some(existing) => read.names.insert(owner.clone(), existing.clone()),
            None => read.names.remove(owner),
        };
    }
    read
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::{delete, listing, name};

    #[test]
    fn a_write_during_a_listing_overrides_it_and_is_read_again() {
        let mut cache = ProviderCache::default();
        cache.end_reload(listing(&["a", "b"]));
        cache.invalidate(name("b"));
        cache.begin_reading();
        cache.begin_write(&delete("a"));
        cache.update(&name("a"), None);
        cache.end_reading(listing(&["a", "b"]));
        assert_eq!((cache.current(), cache.published()), (Some(&listing(&["b"])), 1));
        assert_eq!(cache.names_to_read(&Scope::Names([name("a"), name("b")].into())), Some([name("a")].into()));
    }

    #[test]
    fn only_a_listing_that_began_after_an_outage_restores_trust() {
        let mut cache = ProviderCache::default();
        cache.end_reload(listing(&["a"]));
        cache.begin_reading();
        cache.distrust();
        cache.end_reading(listing(&["a"]));
        assert!(cache.needs_reading());
        assert!(!cache.is_known(&name("a")));
        assert_eq!(cache.published(), 1);
        cache.begin_reading();
        assert_eq!(cache.trusted(), None);
        cache.end_reading(listing(&["b"]));
        assert_eq!(cache.trusted(), Some(&listing(&["b"])));
    }

    #[test]
    fn many_invalidated_names_need_a_listing_but_block_no_other_name() {
        let mut cache = ProviderCache::default();
        assert!(!cache.is_known(&name("a")));
        cache.end_reload(listing(&["a"]));
        (0..=MAX_SINGLE_READS).for_each(|index| cache.invalidate(name(&format!("n{index}"))));
        assert!(cache.needs_reading() && cache.is_known(&name("a")) && !cache.is_known(&name("n0")));
        assert_eq!(cache.names_to_read(&Scope::Names(cache.invalidated().clone())), None);
    }
}
