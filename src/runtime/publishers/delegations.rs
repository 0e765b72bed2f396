//! Follows the name servers of the zones in `delegate`, and reports the delegations that cannot be written.

use mcdns_dns::OwnerName;
use mcdns_engine::{ChangedNames, Engine};
use mcdns_model::check::{Diagnostic, Reason};
use mcdns_plan::{Ownership, SkipReason};
use mcdns_publish::{PublisherViews, Publishing, ZoneReport, delegation::Delegation};

use super::about_domain;
use crate::{
    State,
    gaps::{Action, Gap},
};

/// The delegation that a publisher should hold.
pub(super) fn desired(state: &State, views: &PublisherViews, publisher: &str, zone: &OwnerName) -> Option<Delegation> {
    let engine = views.engine(state.engine(), publisher)?;
    let mut delegation = Delegation::of(&engine, zone, state.unread().next())?;
    if !state.may(Action::AddTargets) || state.sites().roster.servers().any(|(_, peer)| peer.header().is_none()) {
        delegation.doubt = Some("the report of a server site is missing here".to_owned());
    } else if state.gaps().any(|gap| matches!(gap, Gap::File(_)) || matches!(gap, Gap::Zone(apex, _) if apex == zone)) {
        delegation.doubt = Some("a file that may name the servers could not be read yet".to_owned());
    }
    Some(delegation)
}

/// Has the delegations planned again that differ from the `known` ones.
pub(super) fn update(known: &mut Vec<Option<Delegation>>, state: &State, publishing: &Publishing) {
    known.resize(publishing.delegations().count(), None);
    for ((publisher, zone, parent), known) in publishing.delegations().zip(known) {
        let now = desired(state, publishing.views(), publisher, zone);
        if now != *known {
            *known = now;
            let names = [(zone.clone(), "the name servers changed".into())].into();
            parent.changed(&ChangedNames { whole_zone: false, names });
        }
    }
}

/// Takes the skipped and refused delegations out of the reports, and returns a finding for each.
pub(super) fn take_findings(reports: &mut [ZoneReport], publishing: &Publishing, engine: &Engine) -> Vec<Diagnostic> {
    let mut findings = Vec::new();
    for (publisher, zone, _) in publishing.delegations() {
        let reports = reports.iter_mut().filter(|report| report.publisher == publisher);
        let reasons = reports.flat_map(|report| {
            let refused = report.quarantined.extract_if(.., |one| one.owner == *zone);
            let skipped = report.skipped.extract_if(.., |one| one.owner == *zone);
            refused.map(|one| SkipReason::Quarantined(one.words)).chain(skipped.map(|one| one.why))
        });
        for why in reasons {
            let help = match why {
                SkipReason::NotOurs(Ownership::Unowned) => {
                    "to hand the NS records and glue over, set `adopt: true` on the publisher until they are written"
                }
                SkipReason::NotOurs(_) => {
                    "to hand them over, stop the other writer and list its owner ID in ownership.formerOwners"
                }
                SkipReason::Unsettled(_) => {
                    "mcdns continues by itself; if a site is gone for good, run `mcdns unlink SITE`"
                }
                _ => "compare the parent and the zone with `mcdns check --delegation ZONE`",
            };
            let message = format!("the delegation of {zone} at {publisher}: {why}");
            findings.push(about_domain(engine, zone, Diagnostic::new(Reason::DelegationBlocked, message).help(help)));
        }
    }
    findings
}
