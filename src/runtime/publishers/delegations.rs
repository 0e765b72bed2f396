//! Keeps a zone's NS and glue records in its parent zone up to date, for the zones in a publisher's setting `delegate`.

use mcdns_dns::OwnerName;
use mcdns_engine::ChangedNames;
use mcdns_publish::{PublisherViews, Publishing, delegation::Delegation};

use crate::{
    State,
    gaps::{Action, Gap},
};

/// The delegation that a publisher should write.
pub(super) fn desired(state: &State, views: &PublisherViews, publisher: &str, zone: &OwnerName) -> Option<Delegation> {
    let engine = views.engine(state.engine(), publisher)?;
    let mut delegation = Delegation::of(&engine, zone, state.unread().next())?;
    if !state.may(Action::AddTargets) || state.sites().roster.servers().any(|(_, peer)| peer.header().is_none()) {
        delegation.incomplete_reason = Some("the report of a server site is missing here".to_owned());
    } else if state.gaps().any(|gap| matches!(gap, Gap::File(_)) || matches!(gap, Gap::Zone(apex, _) if apex == zone)) {
        delegation.incomplete_reason = Some("a file that may name the servers could not be read yet".to_owned());
    }
    Some(delegation)
}

/// Replans the delegations that differ from `known`.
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
