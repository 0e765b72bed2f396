//! Limits the memory that connections take: incomplete messages, and answers that clients have not read yet.
//!
//! ```text
//!   MemoryBudget            ◄── ConnectionBudget       ◄── Reservation
//!   one per listener            one per connection         one per unread answer
//!   and thread                                             or incomplete message
//! ```
//!
//! These rules hold for all transports. If a client has [`MAX_UNREAD`] octets of unread answers, further answers wait
//! until it reads. If all connections together hold [`MAX_TOTAL`] octets, a connection that needs more is closed;
//! clients must be ready for a close at any time (RFC 7766 section 6.2.4). Other clients never affect answers that are
//! read at once, or the first [`EXEMPT`] octets of a connection.

use std::{cell::Cell, rc::Rc, time::Duration};

use thiserror::Error;
use tokio::{sync::Notify, time::timeout};

/// Octets that all connections of a listener on one thread may hold: enough for 200 connections at [`MAX_UNREAD`], or
/// for a thousand that each hold the largest answer.
pub(crate) const MAX_TOTAL: usize = 64 << 20;
/// Octets of one connection that are not counted: several ordinary queries and answers, which continue even if others
/// have used up the budget. The default of 10,000 connections per listener takes 40 MB of this in total.
pub(crate) const EXEMPT: usize = 4 * 1024;
/// Octets of unread answers after which a connection's next ones wait: four of the largest answers, or thousands of
/// ordinary ones.
pub(crate) const MAX_UNREAD: usize = 256 * 1024;

/// The memory use of all connections of one listener on one thread.
#[derive(Debug, Default)]
pub(crate) struct MemoryBudget {
    used: Cell<usize>,
}

/// The memory use of one connection.
#[derive(Debug)]
pub(crate) struct ConnectionBudget {
    listener_budget: Rc<MemoryBudget>,
    used: Cell<usize>,
    /// Octets of `used` that are unread answers.
    unread: Cell<usize>,
    /// Notified when `unread` falls below [`MAX_UNREAD`].
    drained: Notify,
    /// Notified when the connection has to be closed.
    exceeded: Notify,
}

/// Octets reserved for one request or answer; released on drop.
#[derive(Debug)]
pub(crate) struct Reservation {
    budget: Rc<ConnectionBudget>,
    octets: usize,
    is_answer: bool,
}

/// The listener's memory budget is exhausted, or the client has left too many answers unread for too long.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("too much data is waiting for clients that do not read")]
pub(crate) struct OverBudget;

impl MemoryBudget {
    /// Octets that count against the budget.
    #[cfg(test)]
    pub(crate) fn used(&self) -> usize {
        self.used.get()
    }
}

impl ConnectionBudget {
    /// The budget of a new connection.
    pub(crate) fn new(listener_budget: &Rc<MemoryBudget>) -> Rc<Self> {
        let (drained, exceeded) = (Notify::new(), Notify::new());
        Rc::new(Self {
            listener_budget: Rc::clone(listener_budget),
            used: Cell::new(0),
            unread: Cell::new(0),
            drained,
            exceeded,
        })
    }

    /// An empty reservation.
    pub(crate) fn reservation(self: &Rc<Self>) -> Reservation {
        Reservation { budget: Rc::clone(self), octets: 0, is_answer: false }
    }

    /// Waits until the connection has to be closed because of [`OverBudget`].
    pub(crate) async fn wait_exceeded(&self) {
        self.exceeded.notified().await;
    }

    /// The part of `used` octets that is counted.
    fn counted(used: usize) -> usize {
        used.saturating_sub(EXEMPT)
    }
}

impl Reservation {
    /// Waits until the client has read enough for another answer to be made; if that takes longer than `limit`, the
    /// connection is cut off and an error returned.
    pub(crate) async fn wait_writable(&self, limit: Duration) -> Result<(), OverBudget> {
        let budget = &self.budget;
        let writable = async {
            loop {
                // Subscribe before checking, so that no notification is missed.
                let drained = budget.drained.notified();
                if budget.unread.get() < MAX_UNREAD {
                    return;
                }
                drained.await;
            }
        };
        // The usual case, which needs no timer.
        if budget.unread.get() < MAX_UNREAD {
            return Ok(());
        }
        timeout(limit, writable).await.map_err(|_| {
            budget.exceeded.notify_one();
            OverBudget
        })
    }

    /// Resizes the reservation to `octets` of incoming data. If the budget is exhausted, the size stays unchanged.
    pub(crate) fn resize_input(&mut self, octets: usize) -> Result<(), OverBudget> {
        self.set(octets, false)
    }

    /// Sets the size to `octets` of an answer; errors as in [`Reservation::resize_input`].
    pub(crate) fn resize_output(&mut self, octets: usize) -> Result<(), OverBudget> {
        self.set(octets, true)
    }

    fn set(&mut self, octets: usize, is_answer: bool) -> Result<(), OverBudget> {
        if (octets, is_answer) == (self.octets, self.is_answer) {
            return Ok(());
        }
        let budget = &*self.budget;
        let before = budget.used.get();
        let after = before - self.octets + octets;
        let all =
            budget.listener_budget.used.get() - ConnectionBudget::counted(before) + ConnectionBudget::counted(after);
        if all > MAX_TOTAL && ConnectionBudget::counted(after) > ConnectionBudget::counted(before) {
            budget.exceeded.notify_one();
            return Err(OverBudget);
        }
        let unread = budget.unread.get();
        let still_unread = unread - self.unread() + if is_answer { octets } else { 0 };
        budget.listener_budget.used.set(all);
        budget.used.set(after);
        budget.unread.set(still_unread);
        (self.octets, self.is_answer) = (octets, is_answer);
        if unread >= MAX_UNREAD && still_unread < MAX_UNREAD {
            budget.drained.notify_waiters();
        }
        Ok(())
    }

    fn unread(&self) -> usize {
        if self.is_answer { self.octets } else { 0 }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        // Shrinking cannot fail.
        let _ = self.resize_input(0);
    }
}

#[cfg(test)]
mod tests {
    use std::task::{Context, Waker};

    use super::*;

    fn reservation(budget: &Rc<ConnectionBudget>, octets: usize) -> Result<Reservation, OverBudget> {
        let mut reservation = budget.reservation();
        reservation.resize_output(octets).map(|()| reservation)
    }

    #[test]
    fn reservations_are_summed_over_connections_and_released() {
        let listener_budget = Rc::<MemoryBudget>::default();
        let budgets = [ConnectionBudget::new(&listener_budget), ConnectionBudget::new(&listener_budget)];
        let [_one, mut other] =
            budgets.each_ref().map(|budget| reservation(budget, EXEMPT + 100).expect("within the budget"));
        assert_eq!(listener_budget.used(), 200);
        other.resize_input(EXEMPT + 150).expect("within the budget");
        assert_eq!(listener_budget.used(), 250);
        drop(other);
        assert_eq!(listener_budget.used(), 100);
        let [_small, more] = [EXEMPT, 7].map(|octets| reservation(&budgets[1], octets).expect("within the budget"));
        assert_eq!(listener_budget.used(), 107);
        drop(more);
        assert_eq!(listener_budget.used(), 100);
    }

    #[test]
    fn an_exhausted_budget_refuses_growth_beyond_the_exempt_octets() {
        let listener_budget = Rc::<MemoryBudget>::default();
        let (greedy, small) = (ConnectionBudget::new(&listener_budget), ConnectionBudget::new(&listener_budget));
        let mut all = reservation(&greedy, MAX_TOTAL + EXEMPT).expect("within the budget");
        let mut context = Context::from_waker(Waker::noop());
        let mut refused = std::pin::pin!(small.wait_exceeded());
        let mut little = reservation(&small, EXEMPT).expect("not counted");
        assert_eq!(little.resize_input(EXEMPT + 1), Err(OverBudget));
        assert!(refused.as_mut().poll(&mut context).is_ready(), "the connection is closed");
        assert_eq!((listener_budget.used(), small.used.get()), (MAX_TOTAL, EXEMPT));
        all.resize_output(MAX_TOTAL).expect("less is always possible");
        little.resize_input(EXEMPT + 1).expect("room again");
    }

    #[tokio::test(start_paused = true)]
    async fn unread_answers_block_a_connection_until_they_are_read_or_time_out() {
        const LIMIT: Duration = Duration::from_secs(10);
        let listener_budget = Rc::<MemoryBudget>::default();
        let budget = ConnectionBudget::new(&listener_budget);
        let mut first = reservation(&budget, MAX_UNREAD - 1).expect("within the budget");
        let mut third = budget.reservation();
        third.resize_input(MAX_UNREAD).expect("input does not count as unread");
        assert_eq!(third.wait_writable(Duration::ZERO).await, Ok(()));
        let second = reservation(&budget, 2).expect("within the budget");
        assert_eq!(third.wait_writable(LIMIT).await, Err(OverBudget));
        budget.wait_exceeded().await;
        let mut context = Context::from_waker(Waker::noop());
        let mut waits = [Box::pin(third.wait_writable(LIMIT)), Box::pin(third.wait_writable(LIMIT))];
        assert!(waits.iter_mut().all(|one| one.as_mut().poll(&mut context).is_pending()));
        first.resize_output(MAX_UNREAD - 2).expect("less");
        assert!(waits.iter_mut().all(|one| one.as_mut().poll(&mut context).is_pending()), "still at the limit");
        drop(second);
        assert!(waits.iter_mut().all(|one| one.as_mut().poll(&mut context).is_ready()));
    }
}
