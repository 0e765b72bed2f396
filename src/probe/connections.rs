//! Shares the connections of probes between namespaces.
//!
//! The limit on open files bounds the number of connections, and one namespace with hanging backends must not use them
//! all. So each probe belongs to a *lane*, usually its namespace. A lane gets a limited share of the connections, and
//! waiting lanes take turns.

use std::sync::Mutex;

use mcdns_model::turns::{Lane, Slots, Turns};
use tokio::sync::oneshot;

use crate::lock;

/// The connections in use, and the probes that wait for one.
pub(crate) struct Connections(Mutex<State>);

struct State {
    slots: Slots,
    waiting: Turns<oneshot::Sender<()>>,
}

/// A position in the queue, which later becomes the right to one connection. Dropping the permit releases either.
pub(crate) struct Permit<'a> {
    connections: &'a Connections,
    lane: Lane,
    /// `None` if the probe did not have to wait.
    position: Option<u64>,
}

impl Connections {
    pub(crate) fn new(capacity: usize) -> Self {
        Self(Mutex::new(State { slots: Slots::new(capacity), waiting: Turns::default() }))
    }

    /// Waits until a probe of this lane may connect.
    pub(crate) async fn acquire(&self, lane: Lane) -> Permit<'_> {
        let (position, granted) = {
            let mut state = lock(&self.0);
            if state.slots.has_room(&lane) {
                state.slots.take(&lane);
                return Permit { connections: self, lane, position: None };
            }
            let (grant, granted) = oneshot::channel();
            (state.waiting.push(&lane, grant), granted)
        };
        let permit = Permit { connections: self, lane, position: Some(position) };
        _ = granted.await;
        permit
    }

    /// Whether a probe of this lane would connect without waiting.
    pub(crate) fn has_room(&self, lane: &str) -> bool {
        lock(&self.0).slots.has_room(lane)
    }

    /// The lane with the most connections, if any probe is waiting.
    pub(crate) fn busiest_lane(&self) -> Option<Lane> {
        let state = lock(&self.0);
        if state.waiting.is_empty() { None } else { state.slots.largest().cloned() }
    }
}

impl Drop for Permit<'_> {
    fn drop(&mut self) {
        let State { slots, waiting } = &mut *lock(&self.connections.0);
        let was_waiting = self.position.is_some_and(|position| waiting.remove(&self.lane, position).is_some());
        if was_waiting {
            return;
        }
        slots.release(&self.lane);
        while let Some((lane, grant)) = waiting.pop_where(|lane| slots.has_room(lane)) {
            slots.take(&lane);
            // If the probe has just been stopped, its permit releases the slot.
            _ = grant.send(());
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::{FutureExt as _, poll};

    use super::*;

    #[tokio::test]
    async fn a_cancelled_probe_frees_its_place_and_its_connection() {
        let connections = Connections::new(1);
        let acquire = |lane: &str| Box::pin(connections.acquire(lane.into()));
        let first = acquire("a").await;
        let mut queued = [acquire("a"), acquire("b"), acquire("c")];
        for waiting in &mut queued {
            assert!(poll!(waiting).is_pending());
        }
        let [granted, cancelled, last] = queued;
        drop(cancelled);
        drop(first);
        drop(granted);
        assert!(last.now_or_never().is_some());
        assert!(connections.has_room("a"));
        assert_eq!(connections.busiest_lane(), None);
    }
}
