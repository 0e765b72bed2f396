//! What the engine waits for. Its times are the wall clock's, because they are compared with those in conditions and
//! outlast a restart. That clock may be set back: every wait is then moved along, so that it lasts no longer for it.

use mcdns_model::Timestamp;

use super::{Update, engine::Engine};

impl Engine {
    /// When to call [`Engine::load`] again even if nothing is observed: the end of a grace period, of the wait for held
    /// objects to come back, or of that for a resolver. It does not hold if the clock [is set back](Engine::is_set_back).
    pub fn next_deadline(&self) -> Option<Timestamp> {
        let deadlines = [
            self.clusters.next_deadline(),
            self.holds.next_deadline(),
            self.waits.next_deadline(),
            self.traffic.next_deadline(),
            self.discovery.next_deadline(),
        ];
        let of_views =
            self.layers.iter().flat_map(|layer| [layer.waits.next_deadline(), layer.traffic.next_deadline()]);
        deadlines.into_iter().chain(of_views).flatten().min()
    }

    /// True if `now` is before the last observation. [`Engine::load`] is due then.
    pub fn is_set_back(&self, now: Timestamp) -> bool {
        self.now.is_some_and(|before| now < before)
    }

    /// Notes that the clock has stepped by `millis`, so that drains and failback delays take as long as without it.
    pub fn step_clock(&mut self, millis: i64, now: Timestamp) -> Update {
        // `set_clock` accounts for the part of a step that leads to before the last observation.
        let visible = self.now.map_or(0, |before| now.0.saturating_sub(before.0).min(0));
        self.shift_traffic(millis.saturating_sub(visible));
        self.load(&[], Some(now))
    }

    /// True if a grace period has ended, as all have without a clock.
    pub(super) fn is_grace_over(&self) -> bool {
        self.clusters.next_deadline().is_some_and(|deadline| self.now.is_none_or(|now| deadline <= now))
    }

    /// Notes the time; true if the clock was set back, so that clusters must be examined again.
    pub(super) fn set_clock(&mut self, now: Option<Timestamp>) -> bool {
        let times = std::mem::replace(&mut self.now, now).zip(now);
        let Some((before, now)) = times.filter(|(before, now)| now < before) else { return false };
        let shift = |time: &mut Timestamp| time.0 = time.0.saturating_sub_unsigned(before.0.abs_diff(now.0));
        self.clusters.first_unready.values_mut().chain(self.holds.deadlines_mut()).for_each(shift);
        self.in_each_layer(|engine| engine.waits.shift(shift));
        self.shift_traffic(now.0.saturating_sub(before.0));
        self.discovery.review_deadlines();
        true
    }
}
