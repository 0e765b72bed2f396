//! Tracks a plan that an operator has approved by its checksum, and replies to the operator's request once the plan's
//! changes have been sent.

use std::collections::BTreeSet;

use mcdns_dns::OwnerName;
use tokio::sync::oneshot;

use crate::{PublishedZone, Reviewed, Step};

pub(crate) struct Review {
    /// The accumulated result. While the plan is being applied, `again` has the unfinished names.
    step: Step,
    reply: oneshot::Sender<Reviewed>,
}

impl Review {
    pub(crate) fn new(names: BTreeSet<OwnerName>, reply: oneshot::Sender<Reviewed>) -> Self {
        Self { step: Step { again: names, ..Step::default() }, reply }
    }

    /// Records the result of one batch. Answers the operator's request after an error, or once no more of the plan can
    /// be sent.
    pub(crate) fn advance(mut self, zone: &PublishedZone, step: &Step, done: &[OwnerName]) -> Option<Self> {
        let done = done.iter().filter(|owner| self.step.again.remove(*owner)).count();
        self.step.add(Step { done, again: BTreeSet::new(), ..step.clone() });
        if step.error.is_none() {
            if zone.queued() > 0 && self.step.again.iter().any(|owner| zone.scheduler().queue().is_queued(owner)) {
                return Some(self);
            }
            self.step.again.retain(|owner| zone.scheduler().queue().is_queued(owner));
        }
        // The client may have disconnected.
        let _ = self.reply.send(Reviewed::Applied(self.step));
        None
    }
}
