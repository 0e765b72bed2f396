//! Decides when a host name is looked up again, and what an answer changes: a state machine without sockets or clocks.
//!
//! Cloud load balancers answer with changing subsets of their addresses, and resolvers fail. So:
//!
//! * an address is removed only after `MISSES` answers in a row without it; a negative answer (NXDOMAIN, NODATA)
//!   counts as one without any address;
//! * if a name that always had the same addresses only loses some, as in a zonal shift at AWS, those answers follow
//!   each other within seconds. Otherwise they may be changing subsets, of which a cache would repeat one;
//! * a failure (SERVFAIL, timeout, no network) says nothing, and the last good addresses stay; if there never was an
//!   answer, nothing is reported, because unknown is not the same as none. A name is known once one family has
//!   addresses, or both were answered negatively (some load balancers never answer for AAAA);
//! * the two families are looked up and judged separately, so an AAAA that fails never affects an A;
//! * the TTL passed on is the largest one seen, because a resolver's cache counts down the TTLs that it returns;
//! * a name is looked up again before its TTL ends, but at most once every [`MIN_INTERVAL`], with jitter so that a
//!   thousand names learned together are not looked up together ever after. A name that never had an address is retried
//!   after 1 s, 2 s, 4 s and so on up to `MAX_BACK_OFF`.
//!
//! ```text
//!              wanted              an answer
//!   (nothing) ────────► pending ─────────────────────────► known ◄─┐ answers, misses, failures
//!                        │    ▲                              │     │
//!                        └────┘ back-off                     └─────┘ TTL
//! ```
//!
//! Time and randomness are arguments.

use std::{collections::BTreeSet, net::IpAddr, time::Duration};

use mcdns_backoff::Backoff;
use mcdns_model::{
    HostAddressesFact,
    collections::{SortedMap, SortedSet},
};

/// Number of consecutive answers without an address before it is removed.
pub(crate) const MISSES: u8 = 3;
/// Shortest time between two look-ups of a known name.
pub const MIN_INTERVAL: Duration = Duration::from_secs(30);
/// Pause before a look-up that confirms a loss of addresses.
const CONFIRMATION_INTERVAL: Duration = Duration::from_secs(2);
/// Longest time between two look-ups, whatever the TTL.
pub(crate) const MAX_INTERVAL: Duration = Duration::from_hours(1);
/// First pause before a name without addresses is retried.
pub(crate) const FIRST_BACK_OFF: Duration = Duration::from_secs(1);
/// Longest pause before a name without addresses is retried.
pub(crate) const MAX_BACK_OFF: Duration = Duration::from_secs(30);

/// A resolver's answer for one name and one family.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// Addresses, and the seconds for which they are valid (the smallest TTL of all records that led to them).
    Addresses(BTreeSet<IpAddr>, u32),
    /// A negative answer: NXDOMAIN or NODATA.
    None,
    /// A failure, from which nothing was learned.
    Failed,
}

/// A resolver's answers for one name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answers {
    /// For type A.
    pub ipv4: Answer,
    /// For type AAAA.
    pub ipv6: Answer,
}

/// Time since an arbitrary starting point.
pub type Instant = Duration;

/// The *wanted* host names, which the caller has asked to keep resolved, with their known addresses.
#[derive(Debug, Default)]
pub struct Resolution {
    hosts: SortedMap<String, Host>,
    /// Names by the time at which they are due; without those being looked up.
    due: SortedSet<(Instant, String)>,
}

#[derive(Debug, Default)]
struct Host {
    /// Known addresses, each with the number of consecutive answers that lacked it.
    addresses: SortedMap<IpAddr, u8>,
    /// Largest TTL seen.
    ttl: Option<u32>,
    /// Number of consecutive look-ups that left the name without an address.
    attempts: u32,
    /// The time of the next look-up; `None` while one is in progress.
    due: Option<Instant>,
    /// The families that have been answered, IPv4 first.
    answered: [bool; 2],
    /// The last reported addresses; `None` before the first answer.
    reported: Option<HostAddressesFact>,
    /// Whether the next look-up confirms a loss of addresses.
    is_confirming: bool,
}

/// How an answer differs from the known addresses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Difference {
    None,
    /// It has the addresses of the previous answer, or some of them, and lacks a known one.
    OnlyLosses,
    /// It has an address that the previous answer lacked, or it is negative.
    Other,
}

impl Resolution {
    /// Adds the saved addresses of `host` as its last good answer, so that a failing resolver removes nothing after a
    /// restart. The name is not looked up until it is wanted.
    pub fn adopt(&mut self, host: &str, fact: &HostAddressesFact) {
        let addresses = fact.addresses.iter().map(|address| (*address, 0)).collect();
        let known = Host { addresses, ttl: fact.ttl, reported: Some(fact.clone()), ..Host::default() };
        self.hosts.entry(host.to_owned()).or_insert(known);
    }

    /// Sets which names are wanted. New ones are due at once; returns the known ones that are no longer wanted.
    pub fn want(&mut self, wanted: &BTreeSet<String>, now: Instant) -> Vec<String> {
        let gone: Vec<String> = self.hosts.keys().filter(|host| !wanted.contains(*host)).cloned().collect();
        for host in &gone {
            if let Some(Host { due: Some(due), .. }) = self.hosts.remove(host) {
                self.due.remove(&(due, host.clone()));
            }
        }
        for name in wanted {
            let adopted = self.hosts.get(name).is_some_and(|host| host.due.is_none() && !host.in_flight());
            if adopted || !self.hosts.contains_key(name) {
                self.hosts.entry(name.clone()).or_default().due = Some(now);
                self.due.insert((now, name.clone()));
            }
        }
        gone
    }

    /// When to call [`Resolution::start`] next; `None` if nothing is scheduled.
    pub fn next_due(&self) -> Option<Instant> {
        self.due.first().map(|(due, _)| *due)
    }

    /// Takes a name that is due, to be looked up; [`Resolution::finish`] must follow.
    pub fn start(&mut self, now: Instant) -> Option<String> {
        let (due, _) = self.due.first()?;
        if *due > now {
            return None;
        }
        let (_, name) = self.due.pop_first()?;
        let host = self.hosts.get_mut(&name)?;
        host.due = None;
        host.attempts = host.attempts.saturating_add(1);
        Some(name)
    }

    /// Applies the answers for a name, and returns its new state if that has changed. `jitter` is a random number from
    /// 0 to 1.
    pub fn finish(&mut self, name: &str, answers: &Answers, now: Instant, jitter: f64) -> Option<HostAddressesFact> {
        let host = self.hosts.get_mut(name)?;
        if host.due.is_some() {
            // The name was removed and added again during this look-up. A new look-up is already scheduled, so this
            // result is dropped.
            return None;
        }
        let mut ttl_now: Option<u32> = None;
        let may_confirm = host.is_confirming || !host.has_misses();
        let mut difference = Difference::None;
        let families = [(&answers.ipv4, IpAddr::is_ipv4 as fn(&IpAddr) -> bool), (&answers.ipv6, IpAddr::is_ipv6)];
        for ((answer, is_family), answered) in families.into_iter().zip(&mut host.answered) {
            *answered |= *answer != Answer::Failed;
            difference = difference.max(apply_answer(&mut host.addresses, answer, is_family));
            if let Answer::Addresses(_, ttl) = answer {
                ttl_now = Some(ttl_now.map_or(*ttl, |other| other.min(*ttl)));
                host.ttl = Some(host.ttl.map_or(*ttl, |largest| largest.max(*ttl)));
            }
        }
        if !host.addresses.is_empty() {
            host.attempts = 1;
        }
        host.is_confirming = may_confirm && difference == Difference::OnlyLosses && host.has_misses();
        let due = now + host.wait(ttl_now, jitter);
        host.due = Some(due);
        self.due.insert((due, name.to_owned()));
        let known = host.reported.is_some() || !host.addresses.is_empty() || host.answered == [true, true];
        if !known {
            return None;
        }
        let fact = host.fact();
        if host.reported.as_ref() == Some(&fact) {
            return None;
        }
        host.reported = Some(fact.clone());
        Some(fact)
    }

    /// Whether the name was looked up once, and nothing is known about it.
    pub(crate) fn has_failed_first_look_up(&self, name: &str) -> bool {
        self.hosts.get(name).is_some_and(|host| host.reported.is_none() && host.attempts == 1)
    }
}

impl Host {
    fn in_flight(&self) -> bool {
        self.due.is_none() && self.attempts > 0
    }

    fn has_misses(&self) -> bool {
        self.addresses.values().any(|misses| *misses > 0)
    }

    /// How long to wait before the name is looked up again.
    fn wait(&self, ttl: Option<u32>, jitter: f64) -> Duration {
        if self.is_confirming {
            return CONFIRMATION_INTERVAL;
        }
        let jitter = jitter.clamp(0.0, 1.0);
        if self.addresses.is_empty() {
            let back_off = Backoff { first: FIRST_BACK_OFF, max: MAX_BACK_OFF }.delay(self.attempts.saturating_sub(1));
            return back_off.mul_f64(1.0 + jitter / 10.0);
        }
        // Between 80 % and 90 % of the TTL, so that the new answer arrives before the old one expires.
        let before_expiry = Duration::from_secs(u64::from(ttl.unwrap_or(0))).mul_f64(0.8 + jitter / 10.0);
        if before_expiry < MIN_INTERVAL {
            return MIN_INTERVAL.mul_f64(1.0 + jitter / 10.0);
        }
        before_expiry.min(MAX_INTERVAL)
    }

    fn fact(&self) -> HostAddressesFact {
        let ttl = if self.addresses.is_empty() { None } else { self.ttl };
        HostAddressesFact { addresses: self.addresses.keys().copied().collect(), ttl }
    }
}

/// Applies the answer for one family to the known addresses.
fn apply_answer(addresses: &mut SortedMap<IpAddr, u8>, answer: &Answer, is_family: fn(&IpAddr) -> bool) -> Difference {
    let seen = match answer {
        Answer::Failed => return Difference::None,
        Answer::None => &BTreeSet::new(),
        Answer::Addresses(seen, _) => seen,
    };
    let has_gain = seen.iter().any(|address| addresses.get(address) != Some(&0));
    let has_loss = addresses.keys().any(|address| is_family(address) && !seen.contains(address));
    for (address, misses) in addresses.iter_mut().filter(|(address, _)| is_family(address)) {
        *misses = if seen.contains(address) { 0 } else { misses.saturating_add(1) };
    }
    addresses.retain(|_, misses| *misses < MISSES);
    for address in seen.iter().filter(|address| is_family(address)) {
        addresses.insert(*address, 0);
    }
    match (has_gain, has_loss) {
        (false, false) => Difference::None,
        (false, true) if !seen.is_empty() => Difference::OnlyLosses,
        _ => Difference::Other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOST: &str = "a9.elb.example";

    fn seconds(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    fn addresses(texts: &[&str]) -> BTreeSet<IpAddr> {
        texts.iter().map(|text| text.parse().expect("an address")).collect()
    }

    fn v4(texts: &[&str], ttl: u32) -> Answers {
        Answers { ipv4: Answer::Addresses(addresses(texts), ttl), ipv6: Answer::None }
    }

    const FAILED: Answers = Answers { ipv4: Answer::Failed, ipv6: Answer::Failed };
    const NONE: Answers = Answers { ipv4: Answer::None, ipv6: Answer::None };

    /// One wanted name, looked up whenever it is due.
    struct Case {
        resolution: Resolution,
        now: Duration,
    }

    impl Case {
        fn new() -> Self {
            let mut resolution = Resolution::default();
            assert!(resolution.want(&[HOST.to_owned()].into(), seconds(0)).is_empty());
            Self { resolution, now: seconds(0) }
        }

        /// Advances to the next look-up, applies the answers, and returns the reported change.
        fn answer(&mut self, answers: &Answers) -> Option<HostAddressesFact> {
            self.now = self.resolution.next_due().expect("a name that is due");
            assert_eq!(self.resolution.start(self.now).as_deref(), Some(HOST));
            self.resolution.finish(HOST, answers, self.now, 0.0)
        }

        fn wait(&self) -> Duration {
            self.resolution.next_due().expect("a name that is due").saturating_sub(self.now)
        }
    }

    #[allow(clippy::unnecessary_wraps, reason = "it is compared with the result of `answer`")]
    fn fact(texts: &[&str], ttl: Option<u32>) -> Option<HostAddressesFact> {
        Some(HostAddressesFact { addresses: addresses(texts).into_iter().collect(), ttl })
    }

    #[test]
    fn an_address_leaves_only_after_three_misses_in_a_row() {
        let mut case = Case::new();
        assert_eq!(case.answer(&v4(&["192.0.2.1", "192.0.2.2"], 60)), fact(&["192.0.2.1", "192.0.2.2"], Some(60)));
        assert_eq!(case.answer(&v4(&["192.0.2.2"], 60)), None);
        assert_eq!(case.answer(&v4(&["192.0.2.2"], 60)), None);
        // Seen again: the count restarts.
        assert_eq!(case.answer(&v4(&["192.0.2.1"], 60)), None);
        assert_eq!(case.answer(&v4(&["192.0.2.2"], 60)), None);
        assert_eq!(case.answer(&v4(&["192.0.2.2"], 60)), None);
        assert_eq!(case.answer(&v4(&["192.0.2.2"], 60)), fact(&["192.0.2.2"], Some(60)));
    }

    #[test]
    fn the_address_of_a_shifted_zone_leaves_within_one_ttl() {
        let mut case = Case::new();
        case.answer(&v4(&["192.0.2.1", "192.0.2.2"], 60));
        while case.answer(&v4(&["192.0.2.2"], 60)).is_none() {}
        assert_eq!((case.now, case.wait()), (seconds(52), seconds(48)));
    }

    #[test]
    fn changing_subsets_and_negative_answers_are_not_asked_for_sooner() {
        let mut case = Case::new();
        for subset in [["192.0.2.1", "192.0.2.2"], ["192.0.2.2", "192.0.2.3"], ["192.0.2.2", "192.0.2.3"]] {
            case.answer(&v4(&subset, 60));
            assert_eq!(case.wait(), seconds(48));
        }
        let mut case = Case::new();
        case.answer(&v4(&["192.0.2.1"], 60));
        case.answer(&NONE);
        assert_eq!(case.wait(), MIN_INTERVAL);
    }

    #[test]
    fn a_new_address_is_added_at_once() {
        let mut case = Case::new();
        case.answer(&v4(&["192.0.2.1"], 60));
        assert_eq!(case.answer(&v4(&["192.0.2.9"], 60)), fact(&["192.0.2.1", "192.0.2.9"], Some(60)));
    }

    #[test]
    fn failures_never_remove_addresses() {
        let mut case = Case::new();
        case.answer(&v4(&["192.0.2.1"], 60));
        for _ in 0..20 {
            assert_eq!(case.answer(&FAILED), None);
            assert_eq!(case.wait(), MIN_INTERVAL);
        }
    }

    #[test]
    fn three_negative_answers_remove_all_addresses() {
        let mut case = Case::new();
        case.answer(&v4(&["192.0.2.1"], 60));
        assert_eq!(case.answer(&NONE), None);
        assert_eq!(case.answer(&FAILED), None);
        assert_eq!(case.answer(&NONE), None);
        assert_eq!(case.answer(&NONE), fact(&[], None));
    }

    #[test]
    fn address_families_are_independent() {
        let mut case = Case::new();
        let both = Answers {
            ipv4: Answer::Addresses(addresses(&["192.0.2.1"]), 60),
            ipv6: Answer::Addresses(addresses(&["2001:db8::1"]), 300),
        };
        assert_eq!(case.answer(&both), fact(&["192.0.2.1", "2001:db8::1"], Some(300)));
        assert_eq!(case.wait(), seconds(48), "the shorter TTL decides the next look-up");
        let half = Answers { ipv4: Answer::None, ipv6: Answer::Failed };
        assert_eq!(case.answer(&half), None);
        assert_eq!(case.answer(&half), None);
        assert_eq!(case.answer(&half), fact(&["2001:db8::1"], Some(300)));
    }

    #[test]
    fn a_name_without_addresses_is_reported_once_and_retried_with_backoff() {
        let mut case = Case::new();
        assert_eq!(case.answer(&NONE), fact(&[], None));
        let mut waits = Vec::new();
        for _ in 0..7 {
            waits.push(case.wait().as_secs());
            assert_eq!(case.answer(&NONE), None);
        }
        assert_eq!(waits, [1, 2, 4, 8, 16, 30, 30]);
        assert_eq!(case.answer(&v4(&["192.0.2.1"], 20)), fact(&["192.0.2.1"], Some(20)));
        assert_eq!(case.wait(), MIN_INTERVAL);
    }

    #[test]
    fn an_unanswered_name_is_not_reported_as_empty() {
        let half = Answers { ipv4: Answer::Failed, ipv6: Answer::None };
        let mut case = Case::new();
        for _ in 0..20 {
            assert_eq!(case.answer(&FAILED), None);
            assert_eq!(case.answer(&half), None, "there may be IPv4 addresses");
        }
        assert_eq!(case.wait(), MAX_BACK_OFF);
        assert_eq!(case.answer(&Answers { ipv4: Answer::None, ipv6: Answer::Failed }), fact(&[], None));
        let mut case = Case::new();
        let never_for_ipv6 = Answers { ipv6: Answer::Failed, ..v4(&["192.0.2.1"], 60) };
        assert_eq!(case.answer(&never_for_ipv6), fact(&["192.0.2.1"], Some(60)));
    }

    #[test]
    fn the_largest_ttl_seen_is_reported() {
        let mut case = Case::new();
        assert_eq!(case.answer(&v4(&["192.0.2.1"], 17)), fact(&["192.0.2.1"], Some(17)));
        assert_eq!(case.answer(&v4(&["192.0.2.1"], 60)), fact(&["192.0.2.1"], Some(60)));
        assert_eq!(case.answer(&v4(&["192.0.2.1"], 5)), None);
    }

    #[test]
    fn a_name_is_refreshed_before_expiry_but_at_most_every_30_seconds() {
        for (ttl, jitter, wait) in [
            (0, 0.0, 30.0),
            (20, 1.0, 33.0),
            (60, 0.0, 48.0),
            (60, 1.0, 54.0),
            (300, 0.5, 255.0),
            (u32::MAX, 0.0, 3600.0),
        ] {
            let mut resolution = Resolution::default();
            resolution.want(&[HOST.to_owned()].into(), seconds(0));
            resolution.start(seconds(0));
            resolution.finish(HOST, &v4(&["192.0.2.1"], ttl), seconds(0), jitter);
            let due = resolution.next_due().expect("a name that is due").as_secs_f64();
            assert!((due - wait).abs() < 0.001, "TTL {ttl}, jitter {jitter}: {due}");
        }
    }

    #[test]
    fn unwanted_names_are_forgotten() {
        let mut case = Case::new();
        case.answer(&v4(&["192.0.2.1"], 60));
        assert_eq!(case.resolution.want(&BTreeSet::new(), seconds(1)), [HOST]);
        assert_eq!(case.resolution.next_due(), None);
        assert_eq!(case.resolution.finish(HOST, &NONE, seconds(1), 0.0), None, "a late answer is ignored");
    }

    #[test]
    fn a_name_wanted_again_while_it_is_looked_up_is_looked_up_once_more() {
        let mut case = Case::new();
        case.resolution.start(seconds(0));
        case.resolution.want(&[HOST.to_owned()].into(), seconds(1));
        assert_eq!(case.resolution.next_due(), None, "one look-up is enough");
        case.resolution.want(&BTreeSet::new(), seconds(1));
        case.resolution.want(&[HOST.to_owned()].into(), seconds(1));
        assert_eq!(case.resolution.finish(HOST, &NONE, seconds(2), 0.0), None);
        assert_eq!(case.resolution.next_due(), Some(seconds(1)));
    }

    #[test]
    fn recovered_addresses_stay_while_the_resolver_fails() {
        let mut resolution = Resolution::default();
        let known = HostAddressesFact { addresses: vec!["192.0.2.1".parse().expect("an address")], ttl: Some(60) };
        resolution.adopt(HOST, &known);
        assert_eq!(resolution.next_due(), None);
        resolution.want(&[HOST.to_owned()].into(), seconds(5));
        assert_eq!(resolution.start(seconds(5)).as_deref(), Some(HOST));
        assert_eq!(resolution.finish(HOST, &FAILED, seconds(6), 0.0), None);
        assert_eq!(resolution.want(&BTreeSet::new(), seconds(7)), [HOST]);
    }
}
