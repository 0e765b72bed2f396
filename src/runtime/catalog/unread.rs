//! SERVFAIL for names that may exist but have not been read.
//!
//! A server that has just started may not know all names yet: a kind of object is listed slowly or cannot be read, or
//! the host name of a load balancer is still unresolved. Resolvers would cache a denial of such a name, although other
//! replicas know it. So the query gets SERVFAIL instead, and resolvers ask another server.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_dns::{OwnerName, RecordType, Soa};
use mcdns_engine::NameSet;
use mcdns_zone::{
    AuthoritativeZone, Elsewhere, Negative, OtherQuestion, OtherZone, Outcome, QueryName, Records, Snapshot, Verdict,
    Zone,
};

/// Answers for the names that a zone does not have yet.
#[derive(Debug)]
struct UnreadNames {
    zone: Arc<AuthoritativeZone>,
    /// Whether any name may exist, and not only those in `waiting`.
    any: bool,
    waiting: Arc<NameSet>,
    /// A zone with the same apex that computes its own answers, such as one of SkyDNS. It is asked first.
    other: Option<Arc<dyn OtherZone>>,
}

impl UnreadNames {
    /// True if a name that the zone does not have may exist.
    fn may_have(&self, name: &QueryName) -> bool {
        self.any
            || OwnerName::from_wire(name.as_wire())
                .is_ok_and(|name| self.waiting.contains(&name) || self.has_wildcard_for(name))
    }

    /// True if a wildcard in `waiting` covers the name, with no existing name in between (RFC 4592 section 3.3.1).
    fn has_wildcard_for(&self, mut name: OwnerName) -> bool {
        if !self.waiting.has_wildcards() {
            return false;
        }
        while let Some(above) = name.parent().filter(|above| above.is_at_or_below(self.zone.apex())) {
            if above.child(b"*").is_ok_and(|wildcard| self.waiting.contains(&wildcard)) {
                return !self.exists(&name);
            }
            name = above;
        }
        false
    }

    fn exists(&self, name: &OwnerName) -> bool {
        let mut asked = QueryName::new();
        if asked.read(name.as_wire()).is_none() {
            return false;
        }
        let apex = name.label_count() - self.zone.apex().label_count();
        !matches!(self.zone.lookup(&asked, apex, RecordType::A), Outcome::Negative(Negative::NxDomain))
    }
}

impl OtherZone for UnreadNames {
    fn apex(&self) -> &OwnerName {
        self.zone.apex()
    }

    fn soa(&self) -> &Soa {
        self.zone.soa()
    }

    fn answer(&self, question: &OtherQuestion<'_>, elsewhere: &mut dyn Elsewhere, records: &mut Records) -> Verdict {
        match self.other.as_ref().map_or(Verdict::NxDomain, |other| other.answer(question, elsewhere, records)) {
            Verdict::NxDomain if self.may_have(question.name) => Verdict::Failure,
            verdict => verdict,
        }
    }

    fn awaits_addresses(&self, name: &QueryName) -> bool {
        // The apex always exists. Empty non-terminals must not fail: resolvers ask for them on the way to known names.
        OwnerName::from_wire(name.as_wire())
            .is_ok_and(|name| self.waiting.contains(&name) || (self.any && name == *self.zone.apex()))
    }
}

/// Makes queries for the `waiting` names fail instead of being denied. Queries for any unknown name fail too in the
/// `incomplete` zones, or in all zones if `everywhere` is set.
pub(crate) fn guard(
    snapshot: Snapshot,
    everywhere: bool,
    incomplete: &BTreeSet<OwnerName>,
    waiting: &Arc<NameSet>,
) -> Snapshot {
    if !everywhere && incomplete.is_empty() && waiting.is_empty() {
        return snapshot;
    }
    let zones: Vec<_> = snapshot.zones().filter_map(Zone::authoritative).cloned().collect();
    zones.into_iter().fold(snapshot, |snapshot, zone| {
        let any = everywhere || incomplete.contains(zone.apex());
        let other = snapshot.other_zone(zone.apex()).cloned();
        snapshot.with_other(Arc::new(UnreadNames { zone, any, waiting: waiting.clone(), other }))
    })
}
