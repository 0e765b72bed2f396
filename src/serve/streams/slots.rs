//! Limits how many connections may be open, and chooses which one to close when there are too many.
//!
//! ```text
//!   Limits, one per listener:                     open connections over all threads, in total and per client
//!   ConnectionTable, one per listener and thread: two LRU lists, of idle and of busy connections
//!        │
//!        └─ Slot, one per connection:             released on drop
//! ```
//!
//! At a listener's limit, a new connection evicts the longest idle connection of the same thread, as in Knot. Clients
//! must be ready for a close at any time (RFC 7766 section 6.2.4), and an attacker could otherwise lock others out with
//! idle connections. If none is idle, a connection whose client has read nothing for [`STALLED`] is evicted, so that
//! clients that do not read cannot lock others out either. If all make progress, the new connection is refused. At a
//! client's limit, its new connection is refused, because evicting another of its connections would gain it nothing. A
//! connection counts as idle from its start, so stalled handshakes are evicted first.

use std::{
    cell::RefCell,
    collections::HashMap,
    net::IpAddr,
    rc::Rc,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicUsize, Ordering},
    },
    task::{Context, Poll, Waker},
    time::Duration,
};

use tokio::{sync::Notify, time::Instant};

use crate::policy::ListenerOptions;

/// The null index in the linked lists.
const NONE: u32 = u32::MAX;
/// Leading bits of an IPv6 address that distinguish clients: a site has at least a /64 and can use every address of it
/// (RFC 6177).
const CLIENT_BITS: u32 = 64;

/// How long a client may leave its answers unread while others wait for a slot: several round trips and
/// retransmissions on any path.
const STALLED: Duration = Duration::from_secs(2);

/// Counts the connections of a listener over all threads. Locked only when connections open and close.
#[derive(Debug)]
pub(crate) struct Limits {
    max_total: usize,
    max_per_client: usize,
    open: AtomicUsize,
    clients: Mutex<HashMap<IpAddr, usize>>,
}

/// The connections of one listener on one thread.
#[derive(Debug)]
pub(crate) struct ConnectionTable {
    limits: Arc<Limits>,
    slab: RefCell<Slab>,
    emptied: Notify,
}

/// A connection's entry in the table; released on drop.
#[derive(Debug)]
pub(crate) struct Slot {
    table: Rc<ConnectionTable>,
    index: u32,
    client: IpAddr,
}

/// A slab of slots, linked into an idle and a busy list.
#[derive(Debug)]
struct Slab {
    entries: Vec<SlotState>,
    free: Vec<u32>,
    idle: LruList,
    busy: LruList,
    /// The server is shutting down.
    shutting_down: bool,
}

/// The ends of a linked list: the least and the most recently active connection.
#[derive(Debug, Clone, Copy)]
struct LruList {
    first: u32,
    last: u32,
}

#[derive(Debug, Default)]
struct SlotState {
    before: u32,
    after: u32,
    /// The list that contains this slot, if any.
    linked_in: Option<Activity>,
    /// For a busy connection: when its client last read something.
    since: Option<Instant>,
    taken: bool,
    close_reason: Option<CloseReason>,
    waker: Option<Waker>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Activity {
    Idle,
    Busy,
}

/// Why a connection has to end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CloseReason {
    /// The connection is idle or stalled, and a new connection needs its slot: close at once.
    Evicted,
    /// The server stops: end once all queries are answered.
    Shutdown,
}

impl Limits {
    pub(crate) fn new(options: &ListenerOptions) -> Self {
        Self {
            max_total: options.connections.max(1),
            max_per_client: options.connections_per_client.max(1),
            open: AtomicUsize::new(0),
            clients: Mutex::default(),
        }
    }

    /// Counts one more connection of this client; false, with nothing counted, if it has too many.
    fn add_client(&self, client: IpAddr) -> bool {
        if self.max_per_client >= self.max_total {
            return true;
        }
        let mut clients = self.clients.lock().unwrap_or_else(PoisonError::into_inner);
        let count = clients.entry(client).or_insert(0);
        let taken = *count < self.max_per_client;
        *count += usize::from(taken);
        taken
    }

    fn remove_client(&self, client: IpAddr) {
        if self.max_per_client >= self.max_total {
            return;
        }
        let mut clients = self.clients.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(count) = clients.get_mut(&client) {
            *count -= 1;
            if *count == 0 {
                clients.remove(&client);
            }
        }
    }
}

impl ConnectionTable {
    pub(crate) fn new(limits: Arc<Limits>) -> Rc<Self> {
        let (entries, free, lru) = (Vec::new(), Vec::new(), LruList { first: NONE, last: NONE });
        let slab = Slab { entries, free, idle: lru, busy: lru, shutting_down: false };
        Rc::new(Self { limits, slab: RefCell::new(slab), emptied: Notify::new() })
    }

    /// Allocates a slot for a new connection; `None` if it must be refused.
    pub(crate) fn acquire(self: &Rc<Self>, address: IpAddr) -> Option<Slot> {
        let client = client_of(address);
        if !self.limits.add_client(client) {
            return None;
        }
        let before = self.limits.open.fetch_add(1, Ordering::Relaxed);
        if before >= self.limits.max_total && !self.slab.borrow_mut().evict_oldest() {
            self.limits.open.fetch_sub(1, Ordering::Relaxed);
            self.limits.remove_client(client);
            return None;
        }
        let index = self.slab.borrow_mut().add();
        Some(Slot { table: Rc::clone(self), index, client })
    }

    /// True if more than a quarter of the slots are taken. QUIC then validates the addresses of new clients.
    pub(crate) fn is_under_load(&self) -> bool {
        self.limits.open.load(Ordering::Relaxed) > self.limits.max_total / 4
    }

    /// Evicts an idle or stalled connection to free a resource such as a descriptor; false if there is none.
    pub(crate) fn evict_one(&self) -> bool {
        self.slab.borrow_mut().evict_oldest()
    }

    /// Waits until all connections are closed.
    pub(crate) async fn empty(&self) {
        while !self.slab.borrow().is_empty() {
            self.emptied.notified().await;
        }
    }

    /// Signals all connections, including future ones, to finish their requests and close.
    pub(crate) fn shut_down(&self) {
        let mut slab = self.slab.borrow_mut();
        slab.shutting_down = true;
        for entry in &mut slab.entries {
            entry.request_close(CloseReason::Shutdown);
        }
    }
}

impl Slot {
    /// Ready when this connection has to end.
    pub(crate) fn poll_close_request(&self, context: &Context<'_>) -> Poll<CloseReason> {
        let entry = &mut self.table.slab.borrow_mut().entries[self.index as usize];
        if let Some(reason) = entry.close_reason {
            return Poll::Ready(reason);
        }
        match &mut entry.waker {
            Some(waker) => waker.clone_from(context.waker()),
            none => *none = Some(context.waker().clone()),
        }
        Poll::Pending
    }

    /// Marks the connection as most recently active. While it is `busy`, it is evicted only if it stalls.
    pub(crate) fn touch(&self, busy: bool) {
        let mut slab = self.table.slab.borrow_mut();
        if slab.idle.last == self.index && !busy {
            return;
        }
        slab.unlink(self.index);
        if busy {
            slab.entries[self.index as usize].since = Some(Instant::now());
        }
        slab.append(self.index, if busy { Activity::Busy } else { Activity::Idle });
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut slab = self.table.slab.borrow_mut();
        slab.unlink(self.index);
        slab.entries[self.index as usize] = SlotState::default();
        slab.free.push(self.index);
        if slab.is_empty() {
            self.table.emptied.notify_one();
        }
        self.table.limits.open.fetch_sub(1, Ordering::Relaxed);
        self.table.limits.remove_client(self.client);
    }
}

impl Slab {
    fn is_empty(&self) -> bool {
        self.free.len() == self.entries.len()
    }

    fn add(&mut self) -> u32 {
        let entry = SlotState {
            taken: true,
            close_reason: self.shutting_down.then_some(CloseReason::Shutdown),
            ..SlotState::default()
        };
        let index = if let Some(index) = self.free.pop() {
            self.entries[index as usize] = entry;
            index
        } else {
            self.entries.push(entry);
            // The number of connections is far below `u32::MAX`.
            u32::try_from(self.entries.len() - 1).unwrap_or(NONE)
        };
        self.append(index, Activity::Idle);
        index
    }

    /// Evicts the longest idle connection, or else the longest stalled connection; false if there is neither.
    fn evict_oldest(&mut self) -> bool {
        let first = if self.idle.first == NONE { self.stalled() } else { Some(self.idle.first) };
        let Some(first) = first else { return false };
        self.unlink(first);
        self.entries[first as usize].request_close(CloseReason::Evicted);
        true
    }

    fn stalled(&self) -> Option<u32> {
        let since = self.entries.get(self.busy.first as usize)?.since?;
        (since.elapsed() >= STALLED).then_some(self.busy.first)
    }

    fn lru(&mut self, activity: Activity) -> &mut LruList {
        match activity {
            Activity::Idle => &mut self.idle,
            Activity::Busy => &mut self.busy,
        }
    }

    fn append(&mut self, index: u32, activity: Activity) {
        let last = self.lru(activity).last;
        let entry = &mut self.entries[index as usize];
        if entry.close_reason.is_some() {
            return;
        }
        (entry.before, entry.after, entry.linked_in) = (last, NONE, Some(activity));
        match self.entries.get_mut(last as usize) {
            Some(entry) => entry.after = index,
            None => self.lru(activity).first = index,
        }
        self.lru(activity).last = index;
    }

    fn unlink(&mut self, index: u32) {
        let entry = &mut self.entries[index as usize];
        let Some(activity) = entry.linked_in.take() else { return };
        let (before, after) = (entry.before, entry.after);
        match self.entries.get_mut(before as usize) {
            Some(entry) => entry.after = after,
            None => self.lru(activity).first = after,
        }
        match self.entries.get_mut(after as usize) {
            Some(entry) => entry.before = before,
            None => self.lru(activity).last = before,
        }
    }
}

impl SlotState {
    fn request_close(&mut self, reason: CloseReason) {
        if self.taken {
            self.close_reason.get_or_insert(reason);
        }
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }
}

/// The client that an address belongs to.
fn client_of(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => {
            let host = u128::MAX >> CLIENT_BITS;
            IpAddr::V6((address.to_bits() & !host).into())
        }
        address @ IpAddr::V4(_) => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(connections: usize, connections_per_client: usize) -> Rc<ConnectionTable> {
        let options = ListenerOptions { connections, connections_per_client, ..ListenerOptions::default() };
        ConnectionTable::new(Arc::new(Limits::new(&options)))
    }

    fn acquire(table: &Rc<ConnectionTable>, client: &str) -> Option<Slot> {
        table.acquire(client.parse().expect("an address"))
    }

    fn must_close(slot: &Slot) -> bool {
        slot.poll_close_request(&Context::from_waker(Waker::noop())).is_ready()
    }

    #[test]
    fn a_full_table_evicts_the_longest_idle_connection() {
        let table = table(3, 3);
        let slots = [1, 2, 3].map(|n| acquire(&table, &format!("192.0.2.{n}")).expect("a slot"));
        slots[0].touch(false);
        let fourth = acquire(&table, "192.0.2.4").expect("a slot");
        assert_eq!(slots.each_ref().map(must_close), [false, true, false]);
        // An evicted connection is not chosen again while it is closing.
        slots[1].touch(false);
        let fifth = acquire(&table, "192.0.2.5").expect("a slot");
        assert_eq!(slots.each_ref().map(must_close), [false, true, true]);
        assert!(!must_close(&fourth) && !must_close(&fifth));
    }

    #[test]
    fn busy_connections_stay_and_the_new_one_is_refused() {
        let table = table(2, 2);
        let slots = [1, 2].map(|n| acquire(&table, &format!("192.0.2.{n}")).expect("a slot"));
        for slot in &slots {
            slot.touch(true);
        }
        assert!(acquire(&table, "192.0.2.3").is_none());
        slots[1].touch(false);
        assert!(acquire(&table, "192.0.2.3").is_some());
        assert_eq!(slots.each_ref().map(must_close), [false, true]);
    }

    #[test]
    fn without_idle_connections_the_longest_stalled_is_evicted() {
        let table = table(3, 3);
        let slots = [1, 2, 3].map(|n| acquire(&table, &format!("192.0.2.{n}")).expect("a slot"));
        for slot in [&slots[1], &slots[0], &slots[2]] {
            slot.touch(true);
        }
        assert!(acquire(&table, "192.0.2.4").is_none());
        let long_ago = Instant::now().checked_sub(2 * STALLED);
        for entry in &mut table.slab.borrow_mut().entries[..2] {
            entry.since = long_ago;
        }
        // This client resumes reading.
        slots[1].touch(true);
        let _fourth = acquire(&table, "192.0.2.4").expect("a slot");
        assert_eq!(slots.each_ref().map(must_close), [true, false, false]);
        // The new connection is idle, so it is evicted before the busy connections.
        let _fifth = acquire(&table, "192.0.2.5").expect("a slot");
        assert_eq!(slots.each_ref().map(must_close), [true, false, false]);
    }

    #[test]
    fn a_client_has_its_own_limit_and_an_ipv6_site_is_one_client() {
        let table = table(100, 2);
        let first = acquire(&table, "192.0.2.1").expect("a slot");
        let _second = acquire(&table, "::ffff:192.0.2.1").expect("a slot");
        assert!(acquire(&table, "192.0.2.1").is_none());
        assert!(acquire(&table, "192.0.2.2").is_some());
        drop(first);
        assert!(acquire(&table, "192.0.2.1").is_some());
        let _site = ["2001:db8::1", "2001:db8::ffff:2"].map(|address| acquire(&table, address).expect("a slot"));
        assert!(acquire(&table, "2001:db8:0:0:1::3").is_none());
        assert!(acquire(&table, "2001:db8:0:1::3").is_some());
    }

    #[test]
    fn slots_are_released_and_reused() {
        let table = table(2, 1);
        for _ in 0..100 {
            let slots = ["192.0.2.1", "192.0.2.2"].map(|client| acquire(&table, client).expect("a slot"));
            assert!(!table.slab.borrow().is_empty());
            drop(slots);
        }
        assert!(table.slab.borrow().is_empty());
        assert_eq!(table.slab.borrow().entries.len(), 2);
        assert_eq!(table.limits.open.load(Ordering::Relaxed), 0);
        assert!(table.limits.clients.lock().expect("no panic").is_empty());
    }

    #[test]
    fn shutdown_closes_existing_and_later_connections() {
        let table = table(3, 3);
        let (one, busy) =
            (acquire(&table, "192.0.2.1").expect("a slot"), acquire(&table, "192.0.2.2").expect("a slot"));
        busy.touch(true);
        table.shut_down();
        let late = acquire(&table, "192.0.2.3").expect("a slot");
        assert!([&one, &busy, &late].into_iter().all(must_close));
    }
}
