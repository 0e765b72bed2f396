//! Finds out whether `AccessDenied` applies to some names of a request or to all writes.
//!
//! An IAM policy can depend on record names, and AWS does not report which name it denied. If any write is known to be
//! allowed, a denied request is bisected down to single names, which are refused. Otherwise it is split only a few
//! times, and a few names are tried alone. If those are denied too, the entire batch is deferred. A search lasts for
//! one `apply`, the call that publishes one batch of changes.

use std::{
    collections::{BTreeSet, VecDeque},
    hash::{BuildHasher as _, RandomState},
};

use mcdns_dns::OwnerName;
use mcdns_publish::{Outcome, PublishError};

use crate::batch::{Limits, NameChange, pack};

/// The maximum number of splits in one `apply`.
const MAX_SPLITS: usize = 256;
/// The maximum number of splits if all names of a request were denied in an earlier `apply`. A few splits show whether
/// many of them are allowed now.
const MAX_SUSPECT_SPLITS: usize = 16;
/// The maximum number of splits while no write is known to be allowed.
const MAX_UNCONFIRMED_SPLITS: usize = 3;
/// The number of names that are tried alone once `MAX_UNCONFIRMED_SPLITS` is reached.
const MAX_SINGLE_TRIES: usize = 8;

/// The search for denied names during one `apply`.
#[derive(Debug, Default)]
pub(crate) struct DenialSearch {
    /// The *suspects*: names that were denied individually in an earlier `apply`.
    suspects: BTreeSet<OwnerName>,
    /// Whether any write is allowed; `None` until that has been tested.
    may_write: Option<bool>,
    splits: usize,
    /// The number of names that were tried alone while no write was known to be allowed.
    tried: usize,
    names: Vec<DeniedName>,
}

#[derive(Debug)]
struct DeniedName {
    owner: OwnerName,
    /// The error message from AWS.
    message: String,
    /// Whether this was the only name in the denied request.
    alone: bool,
}

impl DenialSearch {
    /// `suspects` are the names that were denied individually in an earlier `apply`.
    pub(crate) fn new(suspects: BTreeSet<OwnerName>) -> Self {
        Self { suspects, ..Self::default() }
    }

    /// Packs changes into requests. Suspects come last, in separate requests, so that they delay no other name.
    pub(crate) fn requests(&self, parts: Vec<NameChange>, limits: Limits) -> VecDeque<Vec<NameChange>> {
        let (again, new) = parts.into_iter().partition(|part: &NameChange| self.suspects.contains(&part.owner));
        [new, again].into_iter().flat_map(|parts| pack(parts, limits)).collect()
    }

    /// Records that a request was allowed.
    pub(crate) fn allowed(&mut self, parts: &[NameChange]) {
        self.may_write = Some(true);
        for part in parts {
            self.suspects.remove(&part.owner);
        }
    }

    /// True if it is not known whether anything may be written.
    pub(crate) fn needs_test_write(&self) -> bool {
        self.may_write.is_none()
    }

    /// Handles a denied request, and queues smaller requests in `pending`. `may_write` is the result of a test write,
    /// if one was just made.
    pub(crate) fn denied(
        &mut self,
        mut parts: Vec<NameChange>,
        message: &str,
        may_write: Option<bool>,
        pending: &mut VecDeque<Vec<NameChange>>,
    ) {
        self.may_write = may_write.or(self.may_write);
        let is_unconfirmed = self.may_write != Some(true);
        let is_new = parts.iter().any(|part| !self.suspects.contains(&part.owner));
        let max = if is_unconfirmed {
            MAX_UNCONFIRMED_SPLITS
        } else if is_new {
            MAX_SPLITS
        } else {
            MAX_SUSPECT_SPLITS
        };
        if parts.len() > 1 && self.splits < max {
            self.splits += 1;
            // Queue the halves last, so that a few denied names do not delay allowed names.
            let rest = parts.split_off(parts.len() / 2);
            pending.extend([parts, rest]);
            return;
        }
        if parts.len() > 1 && is_unconfirmed && self.tried < MAX_SINGLE_TRIES {
            self.tried += 1;
            // Pick at random: a policy may allow only a few names, and the next attempt tries others.
            let random = RandomState::new().hash_one(self.tried) % parts.len() as u64;
            let sample = parts.remove(usize::try_from(random).unwrap_or_default());
            pending.push_front(parts);
            pending.push_front(vec![sample]);
            return;
        }
        let alone = parts.len() == 1;
        self.names.extend(parts.into_iter().map(|part| DeniedName {
            owner: part.owner,
            message: message.to_owned(),
            alone,
        }));
    }

    /// True if everything was allowed so far.
    pub(crate) fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    /// Returns the outcomes of the denied names, and the suspects for the next `apply`. The suspects are `None` if all
    /// writes are denied, because the policy or the credentials are then at fault.
    pub(crate) fn finish(mut self) -> (Vec<(OwnerName, Outcome)>, Option<BTreeSet<OwnerName>>) {
        let is_about_names = self.may_write != Some(false);
        let mut outcomes = Vec::with_capacity(self.names.len());
        for DeniedName { owner, message, alone } in self.names {
            // A name that was denied together with other names may be allowed, so it is no longer a suspect.
            _ = if alone { self.suspects.insert(owner.clone()) } else { self.suspects.remove(&owner) };
            let outcome = if is_about_names {
                Outcome::Refused(message)
            } else {
                Outcome::Left(PublishError::Denied { words: message })
            };
            outcomes.push((owner, outcome));
        }
        (outcomes, is_about_names.then_some(self.suspects))
    }
}
