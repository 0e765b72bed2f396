//! All probes with this server's results and those of its peers. Nothing here does I/O or reads a clock.
//!
//! A *probe* here is the repeated check of one address. This server's own *verdict* on it comes from a `Tracker`. The
//! *quorum* then takes a majority vote, in which each *vantage point* (a group of replicas with one
//! `probes.vantagePoint`) has one vote. An address is *held down* if it passes again, but still counts as failing
//! because it has flapped.

use std::{
    collections::HashSet,
    hash::{BuildHasher as _, RandomState},
    num::ParseIntError,
    ops::RangeInclusive,
    sync::Arc,
    time::{Duration, Instant},
};

use mcdns_model::{
    collections::SortedMap,
    traffic::{AddressVerdict, Probe, ProbeFlags, ProbeResult},
};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::{
    Statistics,
    connection::{Failure, Outcome},
    quorum,
    tracker::Tracker,
};

/// A peer's result counts for this many intervals after the probe that it stems from.
const VALID_INTERVALS: u32 = 3;
/// The maximum number of replicas whose results are kept. The one that was heard least recently is evicted.
const MAX_REPLICAS: usize = 64;

/// Identifies a probe among servers. Probes that differ only in `retryInterval` are *variants* of each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ProbeId {
    digest: KeyDigest,
    retry_ms: Option<u32>,
}

/// A digest of the address and the check without `retryInterval`. Peers exchange only digests, so a peer cannot make
/// this server probe an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
struct KeyDigest([u8; 16]);

/// What a server tells its peers: its own results, before any quorum.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Report {
    pub(crate) vantage_point: Arc<str>,
    /// Random per process. It tells replicas behind one address apart, and lets a server recognise itself.
    replica: u64,
    results: Vec<RawResult>,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct RawResult {
    probe: KeyDigest,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    retry_ms: Option<u32>,
    healthy: bool,
    /// Whether it is unhealthy only because it has flapped.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    held_down: bool,
    /// The time since the attempt ended. Unlike a timestamp, an age needs no synchronised clocks.
    age_ms: u64,
}

pub(crate) struct Table {
    /// `None` if this server takes part in no quorum.
    vantage_point: Option<Arc<str>>,
    replica: u64,
    entries: SortedMap<ProbeId, Entry>,
    /// Other servers; the last one was heard most recently.
    replicas: Vec<Replica>,
    /// Probes whose result the runtime does not have yet.
    changed: HashSet<ProbeId>,
    /// Probes whose latest attempts contradict their verdict. The runtime learns of them only together with a result, so
    /// that a single lost packet causes no work there.
    in_doubt: HashSet<ProbeId>,
    /// Those of them that the runtime knows of.
    reported_doubts: HashSet<ProbeId>,
    /// Only `protocols` and `peers` are kept here; the other statistics are counted on demand.
    pub(crate) totals: Statistics,
    /// The shortest interval among all probes, as of the last [`Table::review`].
    pub(crate) shortest_interval: Option<Duration>,
}

#[derive(Clone)]
struct Entry {
    probe: Probe,
    tracker: Tracker,
    /// When the last attempt that reached the network ended.
    probed_at: Option<Instant>,
    result: Option<ProbeResult>,
    /// Whether the result would be a pass if no server held the address down.
    is_held_down: bool,
    /// Whether the result is a pass, and this server's own probe was redirected to HTTPS.
    is_redirected: bool,
}

struct Replica {
    id: u64,
    vantage_point: Arc<str>,
    /// The result of each probe, and until when that counts.
    results: SortedMap<ProbeId, (RawResult, Instant)>,
}

impl Table {
    pub(crate) fn new(vantage_point: Option<&str>) -> Self {
        Self {
            vantage_point: vantage_point.map(Into::into),
            replica: RandomState::new().hash_one(()),
            entries: SortedMap::new(),
            replicas: Vec::new(),
            changed: HashSet::new(),
            in_doubt: HashSet::new(),
            reported_doubts: HashSet::new(),
            totals: Statistics::default(),
            shortest_interval: None,
        }
    }

    /// Adds a probe. If it exists already, its result is reported again, because the engine has dropped it and
    /// requested it anew. A new probe inherits the state of a variant, preferably a failing one, so that editing
    /// `retryInterval` skips no threshold or hold-down.
    pub(crate) fn add(&mut self, id: ProbeId, probe: &Probe) {
        let variants = self.entries.range(id.variants()).map(|(_, entry)| entry);
        let variant = variants.max_by_key(|entry| {
            let verdicts = [entry.result.as_ref().map(|result| result.verdict), entry.tracker.verdict()];
            verdicts.map(|verdict| verdict.map(|verdict| verdict == AddressVerdict::Failing))
        });
        let probe = probe.clone();
        let new = match variant {
            Some(variant) => Entry { probe, ..variant.clone() },
            None => Entry {
                probe,
                tracker: Tracker::default(),
                probed_at: None,
                result: None,
                is_held_down: false,
                is_redirected: false,
            },
        };
        if self.entries.entry(id).or_insert(new).result.is_some() {
            self.changed.insert(id);
        }
    }

    pub(crate) fn remove(&mut self, id: ProbeId) {
        self.entries.remove(&id);
        self.changed.remove(&id);
        self.in_doubt.remove(&id);
        self.reported_doubts.remove(&id);
    }

    /// Takes the outcome of an attempt that has just ended.
    pub(crate) fn record(&mut self, id: ProbeId, outcome: Outcome, duration: Duration, now: Instant) {
        let Some(entry) = self.entries.get_mut(&id) else { return };
        self.totals.protocols.entry(entry.probe.check.protocol).or_default().count(outcome, duration);
        if !matches!(outcome, Err(Failure::Local(_))) {
            entry.probed_at = Some(now);
        }
        if entry.tracker.record(outcome, &entry.probe.check, now)
            && entry.decide(id, self.vantage_point.as_ref(), &self.replicas, now)
        {
            self.changed.insert(id);
        }
        if entry.result.is_some() && entry.tracker.attempts_to_decide(&entry.probe.check, false) > 0 {
            self.in_doubt.insert(id);
        } else if self.in_doubt.remove(&id) && self.reported_doubts.remove(&id) {
            self.changed.insert(id);
        }
    }

    /// See [`Tracker::attempts_to_decide`].
    pub(crate) fn attempts_to_decide(&self, id: ProbeId, is_overdue: bool) -> usize {
        self.entries.get(&id).map_or(0, |entry| entry.tracker.attempts_to_decide(&entry.probe.check, is_overdue))
    }

    /// Replaces the results of one replica. A result is dropped unless this server runs some variant of its probe.
    pub(crate) fn hear(&mut self, report: Report, now: Instant) {
        if report.replica == self.replica {
            return;
        }
        let results = report.results.into_iter().filter_map(|result| {
            let id = ProbeId { digest: result.probe, retry_ms: result.retry_ms };
            let (_, entry) = self.entries.range(id.variants()).next()?;
            let valid = entry.probe.check.interval.saturating_mul(VALID_INTERVALS);
            let until = now.checked_add(valid.checked_sub(Duration::from_millis(result.age_ms))?)?;
            Some((id, (result, until)))
        });
        let replica = Replica { id: report.replica, vantage_point: report.vantage_point, results: results.collect() };
        self.replicas.retain(|other| other.id != replica.id);
        if self.replicas.len() == MAX_REPLICAS {
            self.replicas.remove(0);
        }
        self.replicas.push(replica);
        self.review(now);
    }

    /// Decides all probes again, without the results that have expired.
    pub(crate) fn review(&mut self, now: Instant) {
        self.replicas.retain(|replica| replica.results.values().any(|(_, until)| now <= *until));
        for (id, entry) in &mut self.entries {
            if entry.decide(*id, self.vantage_point.as_ref(), &self.replicas, now) {
                self.changed.insert(*id);
            }
        }
        self.shortest_interval = self.entries.values().map(|entry| entry.probe.check.interval).min();
    }

    /// Returns the results for peers. Probes without a decided verdict abstain.
    pub(crate) fn report(&self, now: Instant) -> Report {
        let results = self.entries.iter().filter_map(|(id, entry)| {
            let age = now.saturating_duration_since(entry.probed_at?);
            Some(RawResult {
                probe: id.digest,
                retry_ms: id.retry_ms,
                healthy: entry.passes()?,
                held_down: entry.tracker.is_held_down(),
                age_ms: age.as_millis().try_into().ok()?,
            })
        });
        let vantage_point = self.vantage_point.clone().unwrap_or_default();
        Report { vantage_point, replica: self.replica, results: results.collect() }
    }

    pub(crate) fn has_changes(&self) -> bool {
        !self.changed.is_empty()
    }

    /// Returns the flags of the results that [`Table::take_changes`] returns next.
    pub(crate) fn changed_flags(&self) -> ProbeFlags {
        let mut flags = ProbeFlags::default();
        for entry in self.changed.iter().filter_map(|id| self.entries.get(id)) {
            if entry.is_held_down {
                flags.held_down.insert(entry.probe.clone());
            }
            if entry.is_redirected {
                flags.redirected.insert(entry.probe.clone());
            }
        }
        let doubted = self.in_doubt.iter().filter_map(|id| self.entries.get(id));
        flags.in_doubt.extend(doubted.map(|entry| entry.probe.clone()));
        flags
    }

    pub(crate) fn take_changes(&mut self) -> Vec<(Probe, ProbeResult)> {
        if self.has_changes() {
            self.reported_doubts.clone_from(&self.in_doubt);
        }
        let entries = self.changed.drain().filter_map(|id| self.entries.get(&id));
        entries.filter_map(|entry| Some((entry.probe.clone(), entry.result.clone()?))).collect()
    }

    pub(crate) fn statistics(&self) -> Statistics {
        let mut statistics = self.totals.clone();
        for entry in self.entries.values() {
            let verdict = entry.result.as_ref().map_or(AddressVerdict::Pending, |result| result.verdict);
            *statistics.targets.entry(verdict).or_default() += 1;
            statistics.held_down += u64::from(entry.tracker.is_held_down());
        }
        statistics
    }
}

impl Entry {
    /// This server's own vote, unless it abstains.
    fn passes(&self) -> Option<bool> {
        let current = self.tracker.verdict().filter(|own| own.is_decided() && self.tracker.obstacle().is_none());
        current.map(|own| own == AddressVerdict::Passing)
    }

    /// Applies the quorum. Returns true if the result has changed.
    fn decide(&mut self, id: ProbeId, name: Option<&Arc<str>>, replicas: &[Replica], now: Instant) -> bool {
        // This server needs a verdict of its own first. Otherwise, after a start, the first peer to answer would decide
        // alone.
        let Some(own) = self.tracker.verdict() else { return false };
        let count = |ignores_holds: bool| {
            let others = replicas.iter().filter_map(|replica| {
                // An edit reaches servers at different times, and must not suspend the quorum meanwhile.
                let variant = || replica.results.range(id.variants()).next().map(|(_, result)| result);
                let (result, until) = replica.results.get(&id).or_else(variant)?;
                (now <= *until).then_some((&replica.vantage_point, result.healthy || ignores_holds && result.held_down))
            });
            let is_lifted = ignores_holds && self.tracker.is_held_down();
            let votes = quorum::votes(others.chain(name.zip(self.passes().map(|passes| passes || is_lifted))));
            (quorum::decide(if is_lifted { AddressVerdict::Passing } else { own }, &votes), votes)
        };
        let (verdict, votes) = count(false);
        let is_held_down = verdict == AddressVerdict::Failing && count(true).0 == AddressVerdict::Passing;
        let reason = match self.tracker.failure() {
            _ if verdict == AddressVerdict::Passing => String::new(),
            Some(failure) if verdict == own => match self.tracker.obstacle().filter(|_| own.is_decided()) {
                Some(obstacle) => format!("{failure}, and it cannot be probed again: {obstacle}"),
                None => failure.to_string(),
            },
            _ => "it fails from most vantage points".to_owned(),
        };
        let before = self.result.replace(ProbeResult { verdict, reason, votes });
        let is_redirected = verdict == AddressVerdict::Passing && self.tracker.is_redirected();
        let was_held_down = std::mem::replace(&mut self.is_held_down, is_held_down);
        let was_redirected = std::mem::replace(&mut self.is_redirected, is_redirected);
        was_held_down != is_held_down || was_redirected != is_redirected || before != self.result
    }
}

impl ProbeId {
    pub(crate) fn of(probe: &Probe) -> Self {
        let digest = Sha256::digest(mcdns_model::stored::probe_json(probe));
        let retry_ms = probe.check.retry_interval.map(|retry| retry.as_millis().try_into().unwrap_or(u32::MAX));
        Self { digest: KeyDigest(std::array::from_fn(|index| digest[index])), retry_ms }
    }

    fn variants(self) -> RangeInclusive<Self> {
        Self { retry_ms: None, ..self }..=Self { retry_ms: Some(u32::MAX), ..self }
    }
}

impl From<KeyDigest> for String {
    fn from(digest: KeyDigest) -> Self {
        format!("{:032x}", u128::from_be_bytes(digest.0))
    }
}

impl TryFrom<String> for KeyDigest {
    type Error = ParseIntError;

    fn try_from(text: String) -> Result<Self, ParseIntError> {
        u128::from_str_radix(&text, 16).map(|number| Self(number.to_be_bytes()))
    }
}

#[cfg(test)]
mod tests {
    use AddressVerdict::{Failing, Passing, Unknown};
    use mcdns_model::traffic::{CheckPolicy, Protocol};
    use rstest::rstest;

    use super::*;
    use crate::connection::Pass;

    const PASS: Outcome = Ok(Pass::Plain);
    const FAIL: Outcome = Err(Failure::TIMEOUT);
    const LOCAL: Outcome = Err(Failure::Local("no route"));

    fn key() -> Probe {
        Probe { address: [192, 0, 2, 1].into(), check: Arc::new(CheckPolicy::new(Protocol::Tcp, 80)) }
    }

    fn server(name: &str, outcome: Outcome, now: Instant) -> Table {
        let (mut table, id) = (Table::new(Some(name)), ProbeId::of(&key()));
        table.add(id, &key());
        (0..3).for_each(|_| table.record(id, outcome, Duration::ZERO, now));
        table
    }

    fn changes(table: &mut Table) -> Vec<(AddressVerdict, usize)> {
        table.take_changes().into_iter().map(|(_, result)| (result.verdict, result.votes.len())).collect()
    }

    #[rstest]
    #[case::alone(FAIL, &[], Failing, 1)]
    #[case::outvoted(FAIL, &[("b", PASS), ("c", PASS)], Passing, 3)]
    #[case::outvoted_although_passing(PASS, &[("b", FAIL), ("c", FAIL)], Failing, 3)]
    #[case::tie(FAIL, &[("b", PASS)], Failing, 2)]
    #[case::replicas_share_a_vote(PASS, &[("b", FAIL), ("b", FAIL)], Passing, 2)]
    #[case::any_replica_passes(FAIL, &[("a", PASS)], Passing, 1)]
    #[case::peers_abstain(PASS, &[("b", FAIL), ("c", LOCAL)], Passing, 2)]
    #[case::this_server_abstains(LOCAL, &[("b", FAIL)], Failing, 1)]
    #[case::all_abstain(LOCAL, &[("b", LOCAL)], Unknown, 0)]
    fn the_quorum_decides(
        #[case] own: Outcome,
        #[case] peers: &[(&str, Outcome)],
        #[case] verdict: AddressVerdict,
        #[case] votes: usize,
    ) {
        let now = Instant::now();
        let mut table = server("a", own, now);
        for (name, outcome) in peers {
            table.hear(server(name, *outcome, now).report(now), now);
        }
        assert_eq!(changes(&mut table), [(verdict, votes)]);
    }

    #[test]
    fn a_failing_verdict_survives_local_errors_but_has_no_vote() {
        let (now, id) = (Instant::now(), ProbeId::of(&key()));
        let mut table = server("a", FAIL, now);
        (0..3).for_each(|_| table.record(id, LOCAL, Duration::ZERO, now));
        let (_, result) = table.take_changes().remove(0);
        assert_eq!((result.verdict, &*result.reason), (Failing, "timed out, and it cannot be probed again: no route"));
        assert!(table.report(now).results.is_empty());
        table.hear(server("b", PASS, now).report(now), now);
        assert_eq!(changes(&mut table), [(Passing, 1)]);
    }

    #[test]
    fn a_vote_expires_three_intervals_after_its_probe_and_is_not_passed_on() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut table = server("a", FAIL, start);
        for name in ["b", "c"] {
            table.hear(server(name, PASS, start).report(at(4)), at(4));
        }
        assert_eq!(changes(&mut table), [(Passing, 3)]);
        assert!(!table.report(at(4)).results[0].healthy);
        table.review(at(6));
        assert_eq!(changes(&mut table), []);
        table.review(at(7));
        assert_eq!(changes(&mut table), [(Failing, 1)]);
        assert!(table.replicas.is_empty());
    }

    #[test]
    fn peers_neither_add_probes_nor_decide_before_this_server() {
        let (now, mut table) = (Instant::now(), Table::new(Some("a")));
        table.hear(server("b", FAIL, now).report(now), now);
        assert!(table.entries.is_empty() && table.replicas.is_empty());
        table.add(ProbeId::of(&key()), &key());
        for _ in 0..2 * MAX_REPLICAS {
            table.hear(server("b", FAIL, now).report(now), now);
        }
        assert_eq!((changes(&mut table), table.replicas.len()), (vec![], MAX_REPLICAS));
    }

    #[test]
    fn a_server_ignores_its_own_report_and_repeats_a_result_only_on_request() {
        let (now, id) = (Instant::now(), ProbeId::of(&key()));
        let mut table = server("a", PASS, now);
        table.hear(table.report(now), now);
        (0..3).for_each(|_| table.record(id, FAIL, Duration::ZERO, now));
        assert_eq!(changes(&mut table), [(Failing, 1)]);
        table.record(id, FAIL, Duration::ZERO, now);
        assert_eq!(changes(&mut table), []);
        table.add(id, &key());
        assert_eq!(changes(&mut table), [(Failing, 1)]);
    }

    #[test]
    fn a_probe_is_held_down_if_it_would_pass_the_quorum_without_holds() {
        let (now, id) = (Instant::now(), ProbeId::of(&key()));
        let flapping = |name| {
            let mut table = server(name, FAIL, now);
            for outcome in [PASS, PASS, FAIL, FAIL, FAIL, PASS, PASS] {
                table.record(id, outcome, Duration::ZERO, now);
            }
            table
        };
        for (mut table, peers, held_down) in [
            (flapping("a"), vec![], 1),
            (server("a", FAIL, now), vec![], 0),
            (server("a", PASS, now), vec![flapping("b"), flapping("c")], 1),
            (flapping("a"), vec![server("b", FAIL, now), server("c", FAIL, now)], 0),
        ] {
            for peer in peers {
                table.hear(peer.report(now), now);
            }
            assert_eq!((table.changed_flags().held_down.len(), changes(&mut table)[0].0), (held_down, Failing));
        }
    }

    #[test]
    fn a_redirect_is_reported_when_it_begins_and_when_it_ends() {
        const REDIRECT: Outcome = Ok(Pass::HttpsRedirect);
        let now = Instant::now();
        let mut table = server("a", PASS, now);
        table.take_changes();
        for (outcome, flagged, results) in [(REDIRECT, 1, 1), (REDIRECT, 0, 0), (FAIL, 0, 0), (PASS, 0, 1)] {
            table.record(ProbeId::of(&key()), outcome, Duration::ZERO, now);
            assert_eq!(table.changed_flags().redirected.len(), flagged);
            assert_eq!(changes(&mut table), vec![(Passing, 1); results]);
        }
    }

    #[test]
    fn a_doubt_is_reported_only_with_a_result_and_then_its_end_is_too() {
        let (now, id) = (Instant::now(), ProbeId::of(&key()));
        let mut table = server("a", PASS, now);
        let other = add_variant(&mut table);
        table.take_changes();
        for outcome in [FAIL, PASS, FAIL] {
            table.record(id, outcome, Duration::ZERO, now);
            assert!(!table.has_changes());
        }
        (0..3).for_each(|_| table.record(other, FAIL, Duration::ZERO, now));
        assert_eq!((table.changed_flags().in_doubt, changes(&mut table)), ([key()].into(), vec![(Failing, 1)]));
        table.record(id, PASS, Duration::ZERO, now);
        assert_eq!((table.changed_flags().in_doubt, changes(&mut table)), ([].into(), vec![(Passing, 1)]));
    }

    fn add_variant(table: &mut Table) -> ProbeId {
        let mut probe = key();
        Arc::make_mut(&mut probe.check).retry_interval = Some(Duration::from_millis(300));
        table.add(ProbeId::of(&probe), &probe);
        ProbeId::of(&probe)
    }

    #[rstest]
    #[case::one_pass(FAIL, &[PASS])]
    #[case::local_errors(FAIL, &[LOCAL; 3])]
    #[case::outvoted_by_peers_without_the_edit(PASS, &[PASS; 3])]
    fn an_edit_of_the_retry_interval_keeps_an_address_failing(#[case] before: Outcome, #[case] after: &[Outcome]) {
        let now = Instant::now();
        let hear_peers = |table: &mut Table| {
            for name in ["b", "c"].into_iter().filter(|_| before == PASS) {
                table.hear(server(name, FAIL, now).report(now), now);
            }
        };
        let mut table = server("a", before, now);
        hear_peers(&mut table);
        let id = add_variant(&mut table);
        table.remove(ProbeId::of(&key()));
        for outcome in after {
            table.record(id, *outcome, Duration::ZERO, now);
        }
        table.replicas.clear();
        hear_peers(&mut table);
        assert_eq!(changes(&mut table)[0].0, Failing);
    }

    #[test]
    fn variants_have_their_own_verdicts_and_votes() {
        let now = Instant::now();
        let mut table = server("a", PASS, now);
        let id = add_variant(&mut table);
        for name in ["b", "c"] {
            let mut peer = server(name, PASS, now);
            add_variant(&mut peer);
            (0..3).for_each(|_| peer.record(id, FAIL, Duration::ZERO, now));
            table.hear(serde_json::from_value(serde_json::json!(peer.report(now))).unwrap(), now);
        }
        let verdicts: Vec<_> = table.entries.values().map(|entry| entry.result.as_ref().unwrap().verdict).collect();
        assert_eq!(verdicts, [Passing, Failing]);
    }

    /// Servers of different releases must agree on it.
    #[test]
    fn the_identifier_is_stable() {
        let now = Instant::now();
        let results = serde_json::to_string(&server("a", PASS, now).report(now).results).unwrap();
        assert_eq!(results, r#"[{"probe":"50e04883ea1dac66bc0d7f982bc1e2b6","healthy":true,"ageMs":0}]"#);
    }
}
