//! Replaces the fallback CNAME of an empty level with addresses, where the CNAME cannot be published.
//!
//! A CNAME cannot coexist with another writer's records (RFC 2181 section 10.1). Without this step, such a level would
//! keep its old addresses. It gets the addresses of the next wider level instead.

use std::collections::BTreeSet;

use mcdns_dns::{OwnerName, RecordType, rdata_target};
use mcdns_plan::{CurrentZone, Omission, Ownership, Standing, WantedName, level, type_family};

use super::{PublishedZone, WantedSource, desired::DesiredRecords};
use crate::RoutedName;

impl PublishedZone {
    /// Replaces the blocked CNAMEs, and reports each as an omission.
    pub(super) fn flatten_blocked_fallbacks(
        &self,
        source: &dyn WantedSource,
        names: &mut [RoutedName],
        current: &CurrentZone,
        desired: &mut DesiredRecords,
    ) {
        for name in names.iter_mut().filter(|name| name.wanted.rrset(RecordType::CNAME).is_some()) {
            let wanted = &mut name.wanted;
            let Some(kind) = current.names.get(&wanted.owner).and_then(|one| self.type_blocking_cname(one)) else {
                continue;
            };
            let Some(mut above) = self.resolve_fallback(source, wanted) else { continue };
            let why = format!(
                "CNAME: another writer has {kind} records here, so the name gets the addresses of {}",
                above.owner
            );
            desired.omissions.entry(wanted.owner.clone()).or_default().push(Omission { types: Vec::new(), why });
            above.rrsets.retain(|rrset| type_family(rrset.record_type) == RecordType::A);
            (wanted.rrsets, wanted.targets, name.policy) = (above.rrsets, above.targets, None);
            wanted.unsettled = wanted.unsettled.take().or(above.unsettled);
        }
    }

    /// The skipped levels of the same services as `names`. They include the flattened levels, which must be planned
    /// again whenever the addresses that they copy change.
    pub(super) fn skipped_levels(&self, names: &BTreeSet<OwnerName>) -> Vec<OwnerName> {
        let globals: BTreeSet<_> = names.iter().filter_map(|name| self.global_name(name)).collect();
        let is_affected = |name: &&OwnerName| {
            self.global_name(name).is_some_and(|one| names.contains(&one) || globals.contains(&one))
        };
        self.last_plan.skipped.iter().map(|one| &one.owner).filter(is_affected).cloned().collect()
    }

    /// Returns a record type of another writer that rules out a CNAME at this name, but allows addresses.
    fn type_blocking_cname(&self, existing: &Standing) -> Option<RecordType> {
        let staying = existing.all_sets().filter(|(_, ownership)| match ownership {
            Ownership::Ours => false,
            Ownership::Unowned => !self.options.adopt,
            Ownership::Foreign(_) => existing.former_owner(ownership).is_none(),
        });
        let other = staying.map(|(set, _)| set.record_type).find(|kind| type_family(*kind) != RecordType::A);
        other.or_else(|| existing.foreign_address_type())
    }

    /// Follows the fallback CNAMEs from an empty level to the first wider level that has addresses.
    fn resolve_fallback(&self, source: &dyn WantedSource, name: &WantedName) -> Option<WantedName> {
        let target = rdata_target(RecordType::CNAME, name.rrset(RecordType::CNAME)?.data().first()?)?;
        let global = self.global_name(&name.owner).filter(|_| target.label_count() < name.owner.label_count())?;
        let target = (target == global || self.global_name(&target) == Some(global)).then_some(target)?;
        let above = source.wanted_name(self.zone_of(&target), &target)??;
        let has_addresses = above.rrset(RecordType::A).or(above.rrset(RecordType::AAAA)).is_some();
        if has_addresses { Some(above) } else { self.resolve_fallback(source, &above) }
    }

    fn global_name(&self, name: &OwnerName) -> Option<OwnerName> {
        Some(level(self.zone_of(name), name)?.1)
    }

    fn zone_of(&self, name: &OwnerName) -> &OwnerName {
        self.cuts.above(name).unwrap_or(&self.apex)
    }
}
