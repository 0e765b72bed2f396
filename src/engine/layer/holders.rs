//! Keeps a name with its namespace, the *holder*, until none of that namespace's objects claims it.
//!
//! A server records a holder when another namespace begins to claim a name that it has served from complete data. It
//! also adopts the holders that its leader and other sites have recorded. Without a recorded holder, kind and age decide.
//!
//! Replicas follow their leader. If sites disagree, each adopts the first of their holders by kind and age, so they
//! converge. While data is incomplete, no holder is forgotten.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem::take,
    sync::Arc,
};

use mcdns_dns::OwnerName;
use mcdns_model::holders::{NameHolders, ViewHolders};

use super::{Layer, LayerReader, claims::Claims, contest::Contest, foreign::ForeignEndpoints, recompute::StepInputs};

/// How far a server can rely on its own observations of who has a name.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum HolderRole {
    /// It may not know all claims.
    #[default]
    Incomplete,
    /// It has complete data, but the holders that the leader has stored take precedence.
    Follower,
    /// It has complete data, and stores the holders of its site.
    Leader,
}

/// The inputs that all layers use to decide holders.
#[derive(Debug, Default)]
pub(super) struct HolderInputs {
    pub(super) role: HolderRole,
    /// The server has had complete data, perhaps before a restart.
    pub(super) was_complete: bool,
    /// The holders that the replicas of this site share.
    pub(super) stored: NameHolders,
    /// The holders in the report of each other server site.
    pub(super) reported: Vec<NameHolders>,
}

/// The holders of one layer. Those that are in force are in its scope.
#[derive(Debug, Default)]
pub(super) struct Holders {
    pub(super) recorded: ViewHolders,
    /// `recorded` has changed since it was last exported.
    pub(super) has_changed: bool,
    /// The names that have changed hands since the data was last complete.
    pub(super) unconfirmed: BTreeSet<OwnerName>,
    /// The names to decide again although their claims may be unchanged.
    pub(super) due: BTreeSet<OwnerName>,
    /// The names whose claims change in this step, as they were before it.
    before: BTreeMap<OwnerName, Ownership>,
}

/// Who claims a name, and who has it.
#[derive(Debug)]
struct Ownership {
    namespaces: BTreeSet<Arc<str>>,
    owner: Option<Arc<str>>,
}

impl Ownership {
    fn of(contest: &Contest<'_>, holder: Option<&Arc<str>>) -> Self {
        Self { namespaces: contest.namespaces(), owner: holder.or_else(|| contest.first()).cloned() }
    }
}

impl StepInputs<'_> {
    fn is_complete(&self) -> bool {
        self.holders.role != HolderRole::Incomplete && self.facts.unknown_lists().next().is_none()
    }
}

impl Layer {
    /// Returns the name under which the holders of this layer are stored.
    pub(super) fn view_name(&self) -> &str {
        self.scope.view.as_ref().map_or("", |view| &view.name)
    }

    /// Notes who has a name. Call it before a claim to the name changes.
    pub(super) fn note_owner(&mut self, step: &StepInputs<'_>, name: &OwnerName) {
        if step.is_rebuild || self.holders.before.contains_key(name) {
            return;
        }
        let contest = Contest::at(name, &self.scope.context(step.facts, step.traffic), &self.claims, &self.foreign);
        let before = Ownership::of(&contest, self.scope.holders.get(name));
        // Otherwise the records that depend on the name would first be computed with a rival's addresses.
        if step.holders.was_complete && before.namespaces.len() == 1 {
            self.scope.holders.extend(before.owner.clone().map(|owner| (name.clone(), owner)));
        }
        self.holders.before.insert(name.clone(), before);
    }

    /// Like [`Layer::note_owner`] after a rebuild, which has replaced these `claims` and DNSEndpoints.
    pub(super) fn note_owners(&mut self, step: &StepInputs<'_>, claims: &Claims, foreign: &ForeignEndpoints) {
        let mut names = self.claims.contested();
        names.extend(self.foreign.names().chain(self.holders.recorded.keys()).cloned());
        // The first step only loads the saved state.
        if !std::mem::replace(&mut self.is_built, true) || !step.holders.was_complete {
            return self.holders.due.append(&mut names);
        }
        if !step.is_complete() {
            names.extend(self.claims.names().cloned());
        }
        let context = self.scope.context(step.facts, step.traffic);
        for name in names {
            let before = Ownership::of(&Contest::at(&name, &context, claims, foreign), self.scope.holders.get(&name));
            self.holders.before.insert(name, before);
        }
    }

    /// Decides the holders of the noted names. Returns the names that another namespace may have now.
    pub(super) fn decide_holders(&mut self, step: &StepInputs<'_>) -> BTreeSet<OwnerName> {
        let (before, mut names) = (take(&mut self.holders.before), take(&mut self.holders.due));
        names.extend(before.keys().cloned());
        names.retain(|name| self.decide_holder(step, name, before.get(name)));
        names
    }

    fn decide_holder(&mut self, step: &StepInputs<'_>, name: &OwnerName, before: Option<&Ownership>) -> bool {
        let (context, is_complete) = (self.scope.context(step.facts, step.traffic), step.is_complete());
        let contest = Contest::at(name, &context, &self.claims, &self.foreign);
        let namespaces = contest.namespaces();
        let holder = contest.first_of(&context, &self.candidates(step, name, &namespaces, before));
        let in_force = holder.filter(|holder| !contest.must_yield(holder, step.guard));

        let has_moved = before.is_some_and(|before| before.owner.as_ref() != in_force.or_else(|| contest.first()));
        if has_moved && !is_complete && step.holders.was_complete {
            self.holders.unconfirmed.insert(name.clone());
        }
        let known = step.holders.stored.get(self.view_name(), name).or(self.holders.recorded.get(name));
        let recorded = holder.or(known.filter(|_| !is_complete)).cloned();
        self.holders.has_changed |= replace(&mut self.holders.recorded, name, recorded.as_ref());
        replace(&mut self.scope.holders, name, in_force) && namespaces.len() > 1
    }

    /// Returns those of the competing `namespaces` that have the best evidence of holding a name.
    fn candidates<'n>(
        &self,
        step: &StepInputs<'_>,
        name: &OwnerName,
        namespaces: &'n BTreeSet<Arc<str>>,
        before: Option<&Ownership>,
    ) -> Vec<&'n Arc<str>> {
        if namespaces.len() < 2 {
            return Vec::new();
        }
        let (inputs, view) = (step.holders, self.view_name());
        let competing = |namespace: Option<&Arc<str>>| namespaces.get(namespace?);
        let is_confirmed = inputs.was_complete && !self.holders.unconfirmed.contains(name);
        let challenged = before.filter(|before| is_confirmed && !namespaces.is_subset(&before.namespaces));
        let recorded = self.holders.recorded.get(name);
        let own = competing(recorded).or_else(|| competing(challenged?.owner.as_ref()));
        let stored = competing(inputs.stored.get(view, name));
        let of_site = match inputs.role {
            HolderRole::Leader => own.or(stored),
            HolderRole::Follower => stored.or(own),
            HolderRole::Incomplete => stored,
        };
        let reported = inputs.reported.iter().filter_map(|site| competing(site.get(view, name)));
        let mut candidates: Vec<_> = reported.chain(of_site).collect();
        if candidates.is_empty() {
            // A new or renamed view starts with the holders of the union.
            candidates.extend(own.or_else(|| competing(step.union_holders?.get(name))));
        }
        if candidates.is_empty() && recorded.is_some() && step.is_complete() {
            // The holder has left, and its successor keeps the name in turn.
            candidates.extend(namespaces);
        }
        candidates
    }
}

impl<'a> LayerReader<'a> {
    /// Returns the namespace that keeps a contested name.
    pub(super) fn holder(&self, name: &OwnerName) -> Option<&'a Arc<str>> {
        self.layer.scope.holders.get(name)
    }

    /// Returns the contested names that have a holder.
    pub(crate) fn kept_names(&self) -> impl Iterator<Item = &'a OwnerName> {
        self.layer.scope.holders.keys()
    }

    /// Describes the DNSEndpoint with which the holder keeps a name.
    pub(crate) fn holding_endpoint(&self, name: &OwnerName) -> Option<String> {
        let holder = self.holder(name)?;
        self.layer.foreign.slots(name).find(|(key, _)| key.name.namespace == *holder).map(|(key, _)| key.to_string())
    }

    /// Returns the help for an object in `namespace`, if another namespace keeps the name.
    pub(crate) fn holder_help(&self, name: &OwnerName, namespace: &str) -> Option<String> {
        let holder = self.holder(name).filter(|holder| ***holder != *namespace)?;
        Some(format!(
            "namespace {holder} keeps the name until none of its objects claims it; use another name, or ask the \
             operator to assign this one with namespaceRules in the Domain"
        ))
    }
}

/// Sets or removes a holder. Returns whether that changes it.
fn replace(holders: &mut ViewHolders, name: &OwnerName, holder: Option<&Arc<str>>) -> bool {
    let before = match holder {
        Some(holder) => holders.insert(name.clone(), holder.clone()),
        None => holders.remove(name),
    };
    before.as_ref() != holder
}
