//! Gives an empty level the addresses above it, if another writer's record excludes its CNAME (RFC 2181 section 10.1).
//! The level would otherwise keep the addresses that it has lost.

use std::collections::BTreeSet;

use mcdns_dns::{OwnerName, RecordType, rdata_target};
use mcdns_plan::{CurrentZone, Omission, Ownership, Standing, WantedName, level, type_family};

use super::{PublishedZone, WantedSource, wishes::Wishes};
use crate::RoutedName;

impl PublishedZone {
    /// Replaces the blocked CNAMEs, and reports each as an omission.
    pub(super) fn flatten_blocked_fallbacks(
        &self,
        source: &dyn WantedSource,
        names: &mut [RoutedName],
        current: &CurrentZone,
        wishes: &mut Wishes,
    ) {
        for name in names.iter_mut().filter(|name| name.wanted.rrset(RecordType::CNAME).is_some()) {
            let own = &mut name.wanted;
            let Some(kind) = current.names.get(&own.owner).and_then(|one| self.excluding_type(one)) else { continue };
            let Some(mut above) = self.resolve_fallback(source, own) else { continue };
            let why = format!(
                "CNAME: another writer has {kind} records here, so the name gets the addresses of {}",
                above.owner
            );
            wishes.omissions.entry(own.owner.clone()).or_default().push(Omission { types: Vec::new(), why });
            above.rrsets.retain(|rrset| type_family(rrset.record_type) == RecordType::A);
            (own.rrsets, own.targets, name.policy) = (above.rrsets, above.targets, None);
            own.unsettled = own.unsettled.take().or(above.unsettled);
        }
    }

    /// The reported levels of the same services as these names. They include the flattened ones, which have to follow.
    pub(super) fn skipped_levels(&self, names: &BTreeSet<OwnerName>) -> Vec<OwnerName> {
        let globals: BTreeSet<_> = names.iter().filter_map(|name| self.global_of(name)).collect();
        let follows =
            |name: &&OwnerName| self.global_of(name).is_some_and(|one| names.contains(&one) || globals.contains(&one));
        self.last.skipped.iter().map(|one| &one.owner).filter(follows).cloned().collect()
    }

    /// A type that stays at the name, and can coexist with addresses.
    fn excluding_type(&self, standing: &Standing) -> Option<RecordType> {
        let staying = standing.all_sets().filter(|(_, ownership)| match ownership {
            Ownership::Ours => false,
            Ownership::Unowned => !self.options.adopt,
            Ownership::Foreign(_) => standing.former_owner(ownership).is_none(),
        });
        staying.map(|(set, _)| set.record_type).find(|kind| type_family(*kind) != RecordType::A)
    }

    /// The wider level with addresses that an empty level leads to.
    fn resolve_fallback(&self, source: &dyn WantedSource, name: &WantedName) -> Option<WantedName> {
        let target = rdata_target(RecordType::CNAME, name.rrset(RecordType::CNAME)?.data().first()?)?;
        let global = self.global_of(&name.owner).filter(|_| target.label_count() < name.owner.label_count())?;
        let target = (target == global || self.global_of(&target) == Some(global)).then_some(target)?;
        let above = source.wanted_name(self.zone_of(&target), &target)??;
        let has_addresses = above.rrset(RecordType::A).or(above.rrset(RecordType::AAAA)).is_some();
        if has_addresses { Some(above) } else { self.resolve_fallback(source, &above) }
    }

    fn global_of(&self, name: &OwnerName) -> Option<OwnerName> {
        Some(level(self.zone_of(name), name)?.1)
    }

    fn zone_of(&self, name: &OwnerName) -> &OwnerName {
        self.cuts.above(name).unwrap_or(&self.apex)
    }
}
