//! Names whose contents are not settled yet.
//!
//! If no resolver has answered yet for the host name of a load balancer, its addresses are unknown, which is not the
//! same as having none. The server answers with what is known, and does not deny a name that has nothing else. A publisher
//! still has what was true before, so it does not touch the names that could depend on the host name:
//!
//! ```text
//!   host name without an answer ─► cluster whose addresses are (or would be) used ─► its names
//!                                   nothing else has addresses, or all are down  ─► all names of the record
//! ```
//!
//! The same holds for all names of every workload while a list of discovery is neither read nor reported; `partial.rs` has
//! the exceptions.
//!
//! A withdrawn or cordoned cluster is meant to disappear, so its host names hold nothing back.
//!
//! Some host names are never answered for: one that only its own cluster can resolve, for instance. Publishers must hear
//! all the same that another cluster is gone. So a record does without such a host name once it has waited for [`PATIENCE`]
//! *and* one of its other addresses has gone. A lost resolver alone changes nothing, however long it lasts, and a record
//! that has nothing else waits for ever.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
};

use mcdns_dns::OwnerName;
use mcdns_model::{
    RecordId, Timestamp,
    steering::{Choice, Target},
};

use super::{
    Context, LayerReader,
    compute::{Computed, Refusal},
    known_targets::KnownTargets,
    record_state::RecordState,
};
use crate::store::Lookup;

/// Shortest wait for the addresses of a host name, in seconds: the resolver is asked several times in it.
const PATIENCE: i64 = 120;

/// Names that may have addresses once a resolver answers.
#[derive(Debug, Default)]
pub struct WaitingNames {
    /// All of them.
    pub names: BTreeSet<OwnerName>,
    /// The wildcards among them.
    pub wildcards: BTreeSet<OwnerName>,
}

/// What is not settled yet about a record.
#[derive(Debug)]
pub(crate) struct Unsettled {
    /// What is not known yet, as text for people.
    why: Arc<str>,
    /// The names whose contents could change with the answers.
    pub(crate) names: BTreeSet<OwnerName>,
    /// The addresses of Ready clusters that are known.
    known: BTreeSet<IpAddr>,
}

/// The records that wait for a resolver, and when they give up.
#[derive(Debug, Default)]
pub(super) struct Waits {
    records: BTreeMap<RecordId, Wait>,
    /// Of those that have news and lack only the time.
    ends: BTreeSet<(Timestamp, RecordId)>,
}

#[derive(Debug)]
struct Wait {
    earliest_end: Timestamp,
    /// The addresses known so far; none once one of them has gone. More of them are no news: first answers bring those.
    intact: Option<BTreeSet<IpAddr>>,
}

impl Waits {
    /// When the next record stops waiting.
    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        self.ends.first().map(|(end, _)| *end)
    }

    /// Takes the records that stop waiting now. They have to be computed again.
    pub(super) fn take_ended(&mut self, now: Option<Timestamp>) -> Vec<RecordId> {
        let mut ended = Vec::new();
        while let (Some((end, _)), Some(now)) = (self.ends.first(), now)
            && *end <= now
        {
            ended.extend(self.ends.pop_first().map(|(_, key)| key));
        }
        ended
    }

    /// Notes what a record waits for now, and returns that unless the wait is over. Without a clock it never is.
    pub(super) fn note(
        &mut self,
        key: &RecordId,
        unsettled: Option<Unsettled>,
        now: Option<Timestamp>,
    ) -> Option<Unsettled> {
        let before = self.records.remove(key);
        if let Some(before) = &before {
            self.ends.remove(&(before.earliest_end, key.clone()));
        }
        let (Some(Unsettled { known, .. }), Some(now)) = (&unsettled, now) else { return unsettled };
        let begin = || Wait { earliest_end: now.plus_seconds(PATIENCE), intact: Some(BTreeSet::new()) };
        let mut wait = before.unwrap_or_else(begin);
        wait.intact = wait.intact.filter(|before| before.is_subset(known)).map(|_| known.clone());
        let has_news = wait.intact.is_none() && !known.is_empty();
        let is_over = has_news && wait.earliest_end <= now;
        if has_news && !is_over {
            self.ends.insert((wait.earliest_end, key.clone()));
        }
        self.records.insert(key.clone(), wait);
        unsettled.filter(|_| !is_over)
    }

    /// Moves the end of every wait.
    pub(super) fn shift(&mut self, shift: impl Fn(&mut Timestamp)) {
        self.records.values_mut().for_each(|wait| shift(&mut wait.earliest_end));
        for (mut end, key) in std::mem::take(&mut self.ends) {
            shift(&mut end);
            self.ends.insert((end, key));
        }
    }

    /// Forgets the records that are gone.
    pub(super) fn retain(&mut self, exists: impl Fn(&RecordId) -> bool) {
        self.records.retain(|key, _| exists(key));
        self.ends.retain(|(_, key)| exists(key));
    }
}

impl Unsettled {
    /// Why the names are not touched, as text for people.
    pub(crate) fn why(&self) -> String {
        self.why.to_string()
    }
}

impl Context<'_> {
    /// What is not settled yet about the record; none if everything is known.
    pub(super) fn unsettled(&self, key: &RecordId, computed: &Computed, targets: &KnownTargets) -> Option<Unsettled> {
        let unknown = self.facts.describe_unknown().filter(|_| self.facts.may_lack_targets(key));
        let unknown = unknown.filter(|_| !targets.does_without_unknown(self, key, computed));
        // Only the wait for a resolver ends by itself.
        let may_end = unknown.is_none();
        let (why, mut names) = match unknown {
            Some(why) => (why, self.all_names_of(computed)),
            None => self.unresolved(computed)?,
        };
        for refusal in &computed.refusals {
            if let Refusal::NamespaceNotAllowed { name: Some(name), .. } = refusal {
                names.remove(name);
            }
        }
        let ready = computed.chosen.contributions.iter().filter(|one| one.choice == Choice::Ready);
        let known = ready.filter(|_| may_end).flat_map(|one| one.addresses.iter().copied()).collect();
        Some(Unsettled { why: why.into(), names, known })
    }

    /// Says which host names no resolver has answered for, and returns the names that depend on them.
    fn unresolved(&self, computed: &Computed) -> Option<(String, BTreeSet<OwnerName>)> {
        if self.facts.options().host_names_are_final {
            return None;
        }
        let contributions = &computed.chosen.contributions;
        let counted = contributions.iter().any(|one| one.choice == Choice::Ready);
        let (mut hosts, mut clusters) = (BTreeSet::new(), BTreeSet::new());
        for one in contributions {
            let matters = match one.choice {
                // Where no cluster that counts has addresses, the last known ones stay, and these may be among them.
                Choice::Withdrawn => !counted,
                choice => choice.is_used() || choice == Choice::NoAddress,
            };
            let unknown = one.targets.iter().filter_map(|target| match target {
                Target::HostName(host) if self.model.addresses_of(host) == Lookup::Unread => Some(host.clone()),
                _ => None,
            });
            for host in unknown.filter(|_| matters) {
                hosts.insert(host);
                clusters.insert(&one.cluster);
            }
        }
        let first = hosts.first()?;
        let more = match hosts.len() - 1 {
            0 => String::new(),
            more => format!(" (nor for {more} more)"),
        };
        let has_addresses = contributions.iter().any(|one| one.choice.is_used() && !one.addresses.is_empty());
        let names = if has_addresses && !computed.chosen.all_down {
            clusters.into_iter().flat_map(|cluster| self.names_of(computed, cluster)).collect()
        } else {
            self.all_names_of(computed)
        };
        Some((format!("no resolver has answered for the load balancer {first} yet{more}"), names))
    }
}

impl LayerReader<'_> {
    /// The names that may have addresses once a resolver answers.
    pub(crate) fn unsettled_names(&self) -> Arc<WaitingNames> {
        let states = self.layer.waiting.iter().filter_map(|key| self.layer.records.get(key));
        let waiting = || {
            let names: BTreeSet<OwnerName> = states.flat_map(RecordState::unsettled_names).cloned().collect();
            let wildcards = names.iter().filter(|name| name.is_wildcard()).cloned().collect();
            Arc::new(WaitingNames { names, wildcards })
        };
        self.layer.waiting_names.get_or_init(waiting).clone()
    }
}
