//! A provider may lack the routing features that a TrafficPolicy needs. This module records, for each name, the parts
//! of its policy that a publisher cannot express, and turns them into findings.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use mcdns_dns::OwnerName;
use mcdns_model::{
    NamespacedName, ObjectKey, ResourceKind,
    check::{Finding, FindingCode, Severity},
    collections::{CollectBTree as _, SortedMap, SortedSet},
};

/// A part of a TrafficPolicy that one output cannot express.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Limitation {
    /// The TrafficPolicy.
    pub policy: NamespacedName,
    /// Where the records are published, such as `publisher aws`.
    pub output: String,
    /// The field, and what the output does instead.
    pub message: String,
}

/// A [`Limitation`] with the severity of its finding.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct RatedLimitation {
    /// What the output cannot express.
    pub limitation: Limitation,
    /// An error if a limit of the provider breaks a client rule with `whenDown: Stay`; otherwise a warning.
    pub severity: Severity,
}

/// The limitations of one zone by name, as of the last plan for each name. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct Limitations(Arc<Mutex<SortedMap<OwnerName, Vec<RatedLimitation>>>>);

impl Limitation {
    /// The limitation as one sentence.
    pub fn summary(&self) -> String {
        format!("{} cannot express {}", self.output, self.message)
    }

    /// The limitation as a finding about the policy.
    pub fn diagnostic(&self) -> Finding {
        let help = "the rest of the policy is in effect there, and mcdns's own answers follow all of it";
        let subject = ObjectKey::host(ResourceKind::TrafficPolicy, &self.policy.namespace, &self.policy.name);
        Finding::new(FindingCode::NotPublished, self.summary()).help(help).with_subject(&subject)
    }
}

impl RatedLimitation {
    /// The limitation as a finding about the policy.
    pub fn diagnostic(&self) -> Finding {
        self.limitation.diagnostic().with_severity(self.severity)
    }
}

impl From<Limitation> for RatedLimitation {
    fn from(limitation: Limitation) -> Self {
        Self { limitation, severity: Severity::Warning }
    }
}

impl Limitations {
    /// The limitations at these names.
    pub fn at<'a>(&self, names: impl IntoIterator<Item = &'a OwnerName>) -> BTreeSet<Limitation> {
        self.rated_at(names).into_iter().map(|rated| rated.limitation).collect_btree()
    }

    /// The limitations at all names.
    pub fn all(&self) -> BTreeSet<Limitation> {
        self.all_rated().into_iter().map(|rated| rated.limitation).collect_btree()
    }

    pub(crate) fn rated_at<'a>(&self, names: impl IntoIterator<Item = &'a OwnerName>) -> SortedSet<RatedLimitation> {
        let by_name = self.lock();
        names.into_iter().filter_map(|name| by_name.get(name)).flatten().cloned().collect()
    }

    /// Like [`Limitations::all`], with their severities.
    pub fn all_rated(&self) -> SortedSet<RatedLimitation> {
        self.lock().values().flatten().cloned().collect()
    }

    /// Replaces the limitations of these names, or of all.
    pub(crate) fn replace(&self, names: Option<&BTreeSet<OwnerName>>, new: SortedMap<OwnerName, Vec<RatedLimitation>>) {
        let mut by_name = self.lock();
        match names {
            Some(names) => names.iter().for_each(|name| drop(by_name.remove(name))),
            None => by_name.clear(),
        }
        by_name.extend(new);
    }

    fn lock(&self) -> MutexGuard<'_, SortedMap<OwnerName, Vec<RatedLimitation>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
