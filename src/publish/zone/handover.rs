//! Keeps a zone that has moved from `zones` to `delegate` published in its parent, until the NS records exist.
//!
//! The provider is not asked to run health checks for these names, because nothing would maintain them afterwards.

use mcdns_dns::{OwnerName, RecordType, Rrset, Ttl, parse_txt};
use mcdns_plan::{Change, CurrentZone, Ownership, Skipped, WantedName};

use super::{PublishedZone, WantedSource, wishes::Wishes};
use crate::{PublishError, RoutedName, delegation::is_cut};

/// The name of a TXT record that keeps the handover going while the zone has no other name.
const MARKER_LABEL: &[u8] = b"_mcdns-handover";
const MARKER_TEXT: &str = "published here until the zone is delegated";
const MARKER_TTL: Ttl = 300;

impl PublishedZone {
    /// Whether the parent answers for names of this zone with our records.
    pub(super) fn is_in_handover(&self, cut: &OwnerName, current: &CurrentZone) -> bool {
        !is_cut(current, cut)
            && current.names.iter().any(|(name, standing)| {
                name.is_at_or_below(cut)
                    && standing.ownership == Ownership::Ours
                    && standing.former.is_none()
                    && standing.group.sets().iter().any(|set| set.record_type != RecordType::DS)
                    && !self.is_glue(name, cut)
            })
    }

    /// Subscribes to the changes of the zones in handover. Call it before their names are read.
    pub(super) fn note_handovers(&self, current: &CurrentZone) {
        let others = self.cuts.zones.iter().filter(|cut| !self.is_in_handover(cut, current));
        self.cuts.unpublished.send_replace(others.cloned().collect());
    }

    /// Plans all names of the zone as names of the parent.
    pub(super) async fn draft_handover(
        &self,
        source: &dyn WantedSource,
        cut: &OwnerName,
        current: &CurrentZone,
        wishes: &mut Wishes,
    ) -> Result<(Vec<Change>, Vec<Skipped>), PublishError> {
        let (mut plan, own) = self.draft_of(|| self.handover_names(source, cut), source, None, current, false).await?;
        let is_included = |name: &OwnerName| own.zone_known && name.is_at_or_below(cut) && !self.is_glue(name, cut);
        plan.changes.retain(|change| is_included(change.owner()));
        plan.skipped.retain(|one| is_included(&one.owner));
        wishes.withdrawn.extend(own.withdrawn.into_iter().filter(is_included));
        wishes.causes.extend(own.causes);
        wishes.omissions.extend(own.omissions);
        Ok((plan.changes, plan.skipped))
    }

    fn handover_names(&self, source: &dyn WantedSource, cut: &OwnerName) -> Option<Vec<RoutedName>> {
        let mut names = source.routed_names(cut, None)?;
        for RoutedName { wanted, .. } in &mut names {
            if wanted.owner == *cut {
                wanted.rrsets.retain(|rrset| !matches!(rrset.record_type, RecordType::SOA | RecordType::NS));
            }
            wanted.apex = self.apex.clone();
        }
        names.extend(self.handover_marker(cut));
        Some(names)
    }

    fn handover_marker(&self, cut: &OwnerName) -> Option<RoutedName> {
        Some(RoutedName::from(WantedName {
            owner: cut.child(MARKER_LABEL).ok()?,
            apex: self.apex.clone(),
            rrsets: vec![Rrset::new(RecordType::TXT, MARKER_TTL, vec![parse_txt(MARKER_TEXT).ok()?])],
            targets: Vec::new(),
            ttl: MARKER_TTL,
            record: None,
            reason: format!("{cut} stays published until it is delegated"),
            unsettled: None,
            infrastructure: None,
        }))
    }

    /// Addresses at the cut become glue only together with its NS records.
    fn is_glue(&self, name: &OwnerName, cut: &OwnerName) -> bool {
        name != cut && self.publisher.registry().is_some_and(|registry| registry.is_name_server(name))
    }
}

pub(super) fn has_marker(cut: &OwnerName, current: &CurrentZone) -> bool {
    cut.child(MARKER_LABEL).is_ok_and(|name| current.names.contains_key(&name))
}
