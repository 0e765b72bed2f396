//! Requests that no policy allows: because of some names in them, or altogether.
//!
//! A policy can depend on names, and AWS does not say which of them a refusal is about.
//!
//! ```text
//!                ┌─ something may be written ─► halved, until single names are left ─► refused
//!   not allowed ─┤
//!                └─ nothing so far ─► halved a little, a few names alone ─ none is allowed ─► all of it waits
//! ```

use std::{
    collections::{BTreeSet, VecDeque},
    hash::{BuildHasher as _, RandomState},
};

use mcdns_dns::OwnerName;
use mcdns_publish::{Outcome, PublishError};

use crate::batch::{Limits, Part, pack};

/// How often requests are halved in one `apply`, to find the names that are to blame.
const MAX_HALVED: usize = 256;
/// The same for names that were to blame before: it has to show whether many of them are allowed now.
const MAX_HALVED_AGAIN: usize = 16;
/// The same where nothing shows yet that any name is allowed.
const MAX_HALVED_IN_DOUBT: usize = 3;
/// Names that are then tried alone.
const MAX_TRIED: usize = 8;

/// What was not allowed in one `apply`.
#[derive(Debug, Default)]
pub(crate) struct Forbidden {
    /// Names that were not allowed before.
    suspects: BTreeSet<OwnerName>,
    /// Whether something may be written; none until that is asked.
    may_write: Option<bool>,
    halved: usize,
    /// Number of names that were tried alone in doubt.
    tried: usize,
    names: Vec<Name>,
}

#[derive(Debug)]
struct Name {
    owner: OwnerName,
    /// Of AWS.
    words: String,
    /// It was refused by itself, and not together with others.
    alone: bool,
}

impl Forbidden {
    /// `suspects` were not allowed by themselves in an earlier `apply`.
    pub(crate) fn new(suspects: BTreeSet<OwnerName>) -> Self {
        Self { suspects, ..Self::default() }
    }

    /// The requests for these parts; suspects come last, in requests of their own, so that they hold up no others.
    pub(crate) fn requests(&self, parts: Vec<Part>, limits: Limits) -> VecDeque<Vec<Part>> {
        let (again, new) = parts.into_iter().partition(|part: &Part| self.suspects.contains(&part.owner));
        [new, again].into_iter().flat_map(|parts| pack(parts, limits)).collect()
    }

    /// Notes that a request was allowed.
    pub(crate) fn allowed(&mut self, parts: &[Part]) {
        self.may_write = Some(true);
        for part in parts {
            self.suspects.remove(&part.owner);
        }
    }

    /// True if it is not known whether anything may be written.
    pub(crate) fn is_unsure(&self) -> bool {
        self.may_write.is_none()
    }

    /// Handles a request that was not allowed: what to try instead goes to `open`. `may_write` says whether something of
    /// ours can still be written, if that was asked just now.
    pub(crate) fn take(
        &mut self,
        mut parts: Vec<Part>,
        words: &str,
        may_write: Option<bool>,
        open: &mut VecDeque<Vec<Part>>,
    ) {
        self.may_write = may_write.or(self.may_write);
        let in_doubt = self.may_write != Some(true);
        let is_new = parts.iter().any(|part| !self.suspects.contains(&part.owner));
        let most = if in_doubt {
            MAX_HALVED_IN_DOUBT
        } else if is_new {
            MAX_HALVED
        } else {
            MAX_HALVED_AGAIN
        };
        if parts.len() > 1 && self.halved < most {
            self.halved += 1;
            // Behind the others, so that a few names that are not allowed keep no allowed ones waiting.
            let rest = parts.split_off(parts.len() / 2);
            open.extend([parts, rest]);
            return;
        }
        if parts.len() > 1 && in_doubt && self.tried < MAX_TRIED {
            self.tried += 1;
            // Any of them: a policy may allow only a few names, and the next attempt tries others.
            let random = RandomState::new().hash_one(self.tried) % parts.len() as u64;
            let one = parts.remove(usize::try_from(random).unwrap_or_default());
            open.push_front(parts);
            open.push_front(vec![one]);
            return;
        }
        let alone = parts.len() == 1;
        self.names.extend(parts.into_iter().map(|part| Name { owner: part.owner, words: words.to_owned(), alone }));
    }

    /// True if everything was allowed so far.
    pub(crate) fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    /// What becomes of the names, and the suspects of the next `apply`. None where nothing may be written: then no name
    /// is to blame, but the policy or the keys.
    pub(crate) fn end(mut self) -> (Vec<(OwnerName, Outcome)>, Option<BTreeSet<OwnerName>>) {
        let is_about_names = self.may_write != Some(false);
        let mut outcomes = Vec::with_capacity(self.names.len());
        for Name { owner, words, alone } in self.names {
            // One that was refused together with others may be allowed: it gets another chance with those that are new.
            _ = if alone { self.suspects.insert(owner.clone()) } else { self.suspects.remove(&owner) };
            let outcome =
                if is_about_names { Outcome::Refused(words) } else { Outcome::Left(PublishError::Denied { words }) };
            outcomes.push((owner, outcome));
        }
        (outcomes, is_about_names.then_some(self.suspects))
    }
}
