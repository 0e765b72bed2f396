//! The rules for pins, which keep a workload with `failback: Manual` away from the tiers that it has left.
//!
//! The leader creates a pin once a failover has lasted long enough, and writes it to the policy's status and to the
//! *report* that its site sends to linked sites. Another site *takes* the pin by adopting it as its own. A site is *in
//! contact* while its leader confirms that its report is current.
//!
//! Only the leader makes a pin, and it applies once it is read back. Otherwise one replica with a broken route could
//! pin a workload for good. A person's pin applies at once, because every replica derives it from the policy.

#[cfg(test)]
mod tests;

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::{
    ClusterName, RecordId, Timestamp,
    collections::SortedMap,
    traffic::{Failback, Policy, after},
};

/// The shortest failover that pins a workload.
const PIN_DELAY: Duration = Duration::from_secs(30);
/// A site takes another site's pin if it began to serve an earlier tier less than this long before the pin was created.
/// In that case the reports of the two sites have crossed, or their clocks differ.
const CROSSING_TIME: Duration = Duration::from_secs(10);
/// How long a pin outlives its policy, which a sync from Git may delete and create again.
const ORPHAN_TIME: Duration = Duration::from_hours(1);

/// The ID of a [`Pin`], such as `f3a9c7`.
pub type PinId = Arc<str>;

/// Keeps a workload on the pools that it has failed over to, by excluding all tiers before theirs.
///
/// Of all pins of a workload, only the greatest counts. That is the newest pin, and an ended pin is greater than the
/// same pin before it ended. Servers thus agree in whatever order they learn of pins, and an old report or state
/// directory cannot revive one.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Pin {
    /// When it was made; later than every pin of the workload that its site knew.
    pub created: Timestamp,
    /// The value of `resume` that ends it.
    pub id: PinId,
    /// Whether a person has ended it.
    pub is_ended: bool,
    /// Whether a person has made it. Older releases pass a pin on without this mark, so the marked one is greater.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub by_person: bool,
    /// When the workload failed over.
    pub since: Timestamp,
    /// The pools that served then.
    pub pools: BTreeSet<ClusterName>,
    /// The tier of those pools at that time. It is used only if all of them have since been removed.
    pub tier: usize,
}

/// `spec.failover.pin`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PinRequest {
    /// Its place among the other pins.
    pub time: Timestamp,
    /// The cluster or external target.
    pub cluster: ClusterName,
}

/// The role of a server in deciding about the pins of one workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PinRole {
    /// The policy is a file, so the server has pins of its own.
    Alone,
    /// It decides for its site.
    Leader,
    /// It applies the pins of its site, and those that its site is about to take.
    Follower,
    /// Like a follower, but it gets no queries yet, so its own answers count for nothing.
    Starting,
}

/// The pins that hold under a workload's policy.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum PinScope {
    /// The policy has `failback: Manual`, or is missing.
    #[default]
    All,
    /// The failback is automatic here, but may be manual at a linked server.
    ByPerson,
    /// The failback is automatic at every server.
    Nothing,
}

/// A later tier that serves in place of the first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failover {
    /// That tier.
    pub tier: usize,
    /// Its serving pools.
    pub pools: BTreeSet<ClusterName>,
    /// Whether a site in contact serves an earlier tier.
    pub is_contradicted: bool,
}

/// A tier that has served without a break.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServedSince {
    /// The tier.
    pub tier: usize,
    /// When it began to serve.
    pub since: Timestamp,
}

/// What one server remembers about the pins of a workload.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PinState {
    /// The pins that hold.
    pub scope: PinScope,
    /// The newest pin that this site has taken, which may have ended.
    pub taken: Option<Pin>,
    /// A new pin of the leader. It applies once it is read back from the status or the report, so that no replica has a
    /// pin that the others lack.
    pub proposed: Option<Pin>,
    /// A newer pin of another site, which the leader is about to take.
    pub awaited: Option<Pin>,
    /// A newer pin of another site, which this site does not take.
    pub refused: Option<Pin>,
    /// The tier that this site serves.
    pub served: Option<ServedSince>,
    /// The tier that this server has failed over to, unless a pin covers it.
    pub unpinned: Option<ServedSince>,
    /// When the pin for that failover is due. It stays set until the pin applies.
    pub due: Option<Timestamp>,
    /// Since when no policy has referred to the workload.
    pub orphaned_since: Option<Timestamp>,
    /// The time at which the state changes even if no input does.
    pub deadline: Option<Timestamp>,
}

/// Everything that the pins of one workload depend on.
#[derive(Clone, Copy)]
pub struct PinInputs<'a> {
    /// The workload.
    pub workload: &'a RecordId,
    /// The policy that governs it.
    pub policy: Option<&'a Policy>,
    /// Whether the policy in force at a linked server has `failback: Manual`, as last reported, or has not been read.
    pub may_be_manual_elsewhere: bool,
    /// The IDs in `resume`, both of the policy's copy that is in force and of this site's own copy.
    pub resumed: &'a BTreeSet<PinId>,
    /// The newest `pin` in these two copies.
    pub requested: Option<&'a PinRequest>,
    /// The role of this server.
    pub role: PinRole,
    /// The greatest pin in the policy's status and in this site's report.
    pub stored: Option<&'a Pin>,
    /// The greatest pin in the reports of other sites.
    pub foreign: Option<&'a Pin>,
    /// What this site's report says it serves, if a leader has recently confirmed that report.
    pub served_by_site: Option<ServedSince>,
    /// The tier that serves at this server.
    pub serving_tier: Option<usize>,
    /// Set if the serving tier is not the first tier.
    pub failover: Option<&'a Failover>,
    /// Returns the tier of a pin's pools in the present policy.
    pub tier_of: &'a dyn Fn(&Pin) -> usize,
    /// The current time.
    pub now: Timestamp,
}

impl PinRequest {
    /// Returns the ID of its pin. All workloads of the policy share it, so one `resume` also covers those added later.
    pub fn id(&self) -> PinId {
        pin_id(&self.cluster, self.time)
    }
}

/// The ID begins with a letter, so that YAML reads it as text without quotes.
fn pin_id(subject: &str, created: Timestamp) -> PinId {
    let digest = Sha256::digest(format!("{subject} {}", created.0));
    let letter = char::from(b'a' + digest[0] % 6);
    let digits = data_encoding::HEXLOWER.encode(&digest[1..4]);
    format!("{letter}{}", &digits[..5]).into()
}

impl Pin {
    /// Returns the best tier that any of the pin's pools is in now. `tiers` has the tiers of the workload's current
    /// pools. For any other pool, `listed` returns the tier that selects it.
    pub fn tier_among(
        &self,
        tiers: &SortedMap<ClusterName, usize>,
        listed: impl Fn(&ClusterName) -> Option<usize>,
    ) -> usize {
        let current = self.pools.iter().filter_map(|pool| tiers.get(pool).copied().or_else(|| listed(pool)));
        current.min().unwrap_or(self.tier)
    }

    fn ended(self) -> Self {
        Self { is_ended: true, ..self }
    }
}

impl PinScope {
    /// Whether a pin holds, unless it has ended.
    pub fn covers(self, pin: &Pin) -> bool {
        match self {
            Self::All => true,
            Self::ByPerson => pin.by_person,
            Self::Nothing => false,
        }
    }
}

impl Failover {
    /// Returns the failover with the later tier. If both have the same tier, their pools are combined.
    #[must_use]
    pub fn merge(mut self, other: Self) -> Self {
        if self.tier != other.tier {
            return if self.tier > other.tier { self } else { other };
        }
        self.pools.extend(other.pools);
        self.is_contradicted &= other.is_contradicted;
        self
    }
}

impl PinState {
    /// Returns the pin that applies.
    pub fn in_force(&self) -> Option<&Pin> {
        self.awaited.as_ref().or(self.taken.as_ref()).filter(|pin| !pin.is_ended && self.scope.covers(pin))
    }

    /// Returns the pin that the leader writes to the status and the report.
    pub fn to_share(&self) -> Option<&Pin> {
        self.proposed.as_ref().or(self.taken.as_ref())
    }

    /// Shifts the times that this server has measured, after its clock has jumped by `millis`.
    pub fn shift(&mut self, millis: i64) {
        let tiers = self.served.iter_mut().chain(&mut self.unpinned);
        for time in tiers.map(|served| &mut served.since).chain(&mut self.orphaned_since) {
            time.0 = time.0.saturating_add(millis);
        }
    }
}

impl PinInputs<'_> {
    /// Returns the state that follows from the previous one.
    pub fn advance(&self, before: &PinState) -> PinState {
        let taken = before.taken.as_ref().max(self.stored).cloned();
        let Some(policy) = self.policy else { return self.without_policy(before, taken) };
        let is_manual = policy.failover.failback == Failback::Manual;
        let mut state = PinState { scope: self.scope(policy), taken, ..PinState::default() };
        if self.decides() {
            state.proposed.clone_from(&before.proposed);
        }
        if is_manual {
            state.served = self.served(before.served);
            state.taken = state.taken.max(self.requested_pin(policy));
        }
        self.end_pins(&mut state);
        self.consider_foreign_pin(&mut state);
        state.proposed.take_if(|proposed| Some(&*proposed) <= state.taken.as_ref());
        if is_manual && self.role != PinRole::Starting {
            self.pin_long_failover(&mut state, before.unpinned, policy);
        }
        state.due = state.due.max(state.proposed.as_ref().map(|pin| pin.created));
        state
    }

    fn scope(&self, policy: &Policy) -> PinScope {
        match policy.failover.failback {
            Failback::Manual => PinScope::All,
            Failback::Automatic if self.may_be_manual_elsewhere => PinScope::ByPerson,
            Failback::Automatic => PinScope::Nothing,
        }
    }

    fn decides(&self) -> bool {
        matches!(self.role, PinRole::Alone | PinRole::Leader)
    }

    fn requested_pin(&self, policy: &Policy) -> Option<Pin> {
        let request = self.requested?;
        let pin = Pin {
            created: request.time,
            id: request.id(),
            is_ended: false,
            by_person: true,
            since: request.time,
            pools: [request.cluster.clone()].into(),
            tier: policy.failover.tiers.len(),
        };
        Some(Pin { tier: (self.tier_of)(&pin), ..pin })
    }

    /// Keeps the newest pin for [`ORPHAN_TIME`]. That may be another site's, unless this site has refused it.
    fn without_policy(&self, before: &PinState, taken: Option<Pin>) -> PinState {
        let since = before.orphaned_since.unwrap_or(self.now);
        let end = after(since, ORPHAN_TIME);
        let orphaned = PinState { orphaned_since: Some(since), ..PinState::default() };
        if self.now >= end {
            orphaned
        } else if self.foreign == before.refused.as_ref() {
            PinState { taken, refused: before.refused.clone(), deadline: Some(end), ..orphaned }
        } else {
            PinState { taken: taken.max(self.foreign.cloned()), deadline: Some(end), ..orphaned }
        }
    }

    /// Returns since when any replica of this site has served the tier. The site's report preserves that time across
    /// restarts.
    fn served(&self, before: Option<ServedSince>) -> Option<ServedSince> {
        if self.role == PinRole::Starting {
            return None;
        }
        let tier = self.serving_tier?;
        let known = before.into_iter().chain(self.served_by_site).filter(|served| served.tier == tier);
        let since = known.map(|served| served.since).min().unwrap_or(self.now);
        Some(ServedSince { tier, since })
    }

    /// A pin ends when `resume` names it, when another site says so, or when it leaves the leader's scope. A
    /// follower may have read the pin before the policy, so it only stops applying the pin.
    fn end_pins(&self, state: &mut PinState) {
        let own = state.taken.iter().chain(&state.proposed);
        let own = own.filter(|pin| self.decides() && !state.scope.covers(pin) || self.resumed.contains(&pin.id));
        let foreign = self.foreign.filter(|pin| pin.is_ended || self.resumed.contains(&pin.id));
        let ended = own.chain(foreign).max().cloned().map(Pin::ended);
        state.taken = state.taken.take().max(ended);
    }

    /// A site takes another site's pin, unless it has served an earlier tier continuously since before the pin was
    /// created. In that case one of the two sites was cut off, and neither can know which. A person can.
    fn consider_foreign_pin(&self, state: &mut PinState) {
        let Some(pin) = self.foreign.filter(|pin| Some(*pin) > state.taken.as_ref()) else { return };
        if !state.scope.covers(pin) {
            return;
        }
        let tier = (self.tier_of)(pin);
        let mut served = state.served.into_iter().chain(self.served_by_site);
        if !pin.by_person
            && served.any(|served| served.tier < tier && after(served.since, CROSSING_TIME) <= pin.created)
        {
            state.refused = Some(pin.clone());
        } else if self.decides() {
            state.taken = Some(pin.clone());
        } else {
            state.awaited = Some(pin.clone());
        }
    }

    /// A workload is pinned once a later tier has served for long enough, unless a site in contact serves an earlier
    /// one. Followers measure that time too, because they may become the leader.
    fn pin_long_failover(&self, state: &mut PinState, before: Option<ServedSince>, policy: &Policy) {
        let pins = state.in_force().into_iter().chain(&state.proposed);
        let pinned_tier = pins.map(self.tier_of).max().unwrap_or_default();
        let Some(failover) = self.failover.filter(|failover| failover.tier > pinned_tier) else { return };
        let since = before.filter(|before| before.tier == failover.tier).map_or(self.now, |before| before.since);
        state.unpinned = Some(ServedSince { tier: failover.tier, since });

        let detection = policy.health_check.as_ref().map_or_default(|check| check.detection_time());
        let due = after(since, PIN_DELAY.max(detection.saturating_mul(2)));
        state.due = Some(due);
        if self.now < due {
            state.deadline = Some(due);
            return;
        }
        if !self.decides() || failover.is_contradicted {
            return;
        }
        let pin = self.new_pin(state, failover, since);
        state.unpinned = None;
        state.due = None;
        if self.role == PinRole::Alone {
            state.taken = Some(pin);
        } else {
            state.proposed = Some(pin);
        }
    }

    fn new_pin(&self, state: &PinState, failover: &Failover, since: Timestamp) -> Pin {
        let known = state.to_share().into_iter().chain(self.foreign);
        let created = known.map(|pin| Timestamp(pin.created.0.saturating_add(1))).fold(self.now, Timestamp::max);
        let id = pin_id(&self.workload.to_string(), created);
        Pin {
            created,
            id,
            is_ended: false,
            by_person: false,
            since,
            pools: failover.pools.clone(),
            tier: failover.tier,
        }
    }
}
