//! Keeps a name with its namespace, the *holder*, until none of that namespace's objects asks for (*claims*) it.
//!
//! A server records a holder when another namespace begins to claim a name that it has served from complete data. It
//! also adopts the holders that its leader and other sites have recorded. Without a recorded holder, kind and age decide.
//!
//! Replicas follow their leader. If sites disagree, each chooses among their holders the one whose object ranks first
//! by kind and age, so they converge. While data is incomplete, no holder is forgotten.
//!
//! Three rules take precedence over the recorded holders, in this order: the names of a Service go to its namespace, a
//! [former holder](super::former_holders) that returns gets its name back, and a holder whose object has an error, and
//! so only a [suspended claim](super::suspended), keeps its name.
//!
//! Each *layer*, the computed names of one view, has its own holders. They are decided again in each *step*, which
//! applies one batch of changes.

use std::{collections::BTreeSet, mem::take, sync::Arc};

use mcdns_dns::OwnerName;
use mcdns_model::{
    collections::SortedMap,
    holders::{FormerHolder, NameMemory, ViewHolders},
};

use super::{
    Context, Layer, LayerReader,
    claims::Claims,
    contest::Contest,
    foreign::ForeignEndpoints,
    former_holders::{self, FormerHolders, INTERIM_TTL},
    recompute::StepInputs,
    suspended::SuspendedClaims,
};
use crate::update::HolderChange;

/// How far a server can rely on its own observations of who has a name.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum HolderRole {
    /// The server may not know all claims.
    #[default]
    Incomplete,
    /// The server has complete data, but the holders that the leader has stored take precedence.
    Follower,
    /// The server has complete data, and stores the holders of its site.
    Leader,
}

/// The inputs that all layers use to decide holders.
#[derive(Debug, Default)]
pub(super) struct HolderInputs {
    pub(super) role: HolderRole,
    /// The server has had complete data, perhaps before a restart.
    pub(super) was_complete: bool,
    /// What the replicas of this site share.
    pub(super) stored: NameMemory,
    /// What the report of each other server site has.
    pub(super) reported: Vec<NameMemory>,
}

/// The state from which one layer decides holders. The holders that currently apply are in the layer's `scope`.
#[derive(Debug, Default)]
pub(super) struct Holders {
    pub(super) recorded: ViewHolders,
    pub(super) former: FormerHolders,
    pub(super) suspended: SuspendedClaims,
    /// The names whose holder has only a suspended claim.
    unanswered: BTreeSet<OwnerName>,
    /// `recorded` or `former` has changed since it was last collected for the state directory and the other servers.
    pub(super) has_changed: bool,
    /// The names that have moved to another namespace since the data was last complete.
    pub(super) unconfirmed: BTreeSet<OwnerName>,
    /// The names that have moved to another namespace since the last update.
    pub(super) changes: Vec<HolderChange>,
    /// The names to decide again although their claims may be unchanged.
    pub(super) due: BTreeSet<OwnerName>,
    /// The names whose claims change in this step, as they were before it.
    before: SortedMap<OwnerName, Ownership>,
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

/// What the holder of one name is decided from.
struct NameInputs<'a> {
    step: &'a StepInputs<'a>,
    context: Context<'a>,
    name: &'a OwnerName,
    /// The namespaces that claim it now.
    namespaces: &'a BTreeSet<Arc<str>>,
    /// The ownership before this step, if the claims to the name may have changed in it.
    before: Option<&'a Ownership>,
}

impl StepInputs<'_> {
    pub(super) fn is_complete(&self) -> bool {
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
        // Keep the name with its only claimant until the holder is decided. Otherwise the records that use the name as
        // a target would first be computed with a competitor's addresses.
        if step.holders.was_complete && before.namespaces.len() == 1 {
            self.scope.holders.extend(before.owner.clone().map(|owner| (name.clone(), owner)));
        }
        self.holders.before.insert(name.clone(), before);
    }

    /// Like [`Layer::note_owner`] after a rebuild, which has replaced these `claims` and DNSEndpoints.
    pub(super) fn note_owners(&mut self, step: &StepInputs<'_>, claims: &Claims, foreign: &ForeignEndpoints) {
        let mut names = self.claims.contested();
        names.append(&mut claims.contested());
        names.extend(self.foreign.names().chain(foreign.names()).cloned());
        names.extend(self.holders.recorded.keys().chain(self.holders.former.entries().keys()).cloned());
        names.extend(self.holders.due.iter().cloned());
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

    /// Decides the holders of the noted names. Returns those that may have another owner or TTL now.
    pub(super) fn decide_holders(&mut self, step: &StepInputs<'_>) -> BTreeSet<OwnerName> {
        let before = take(&mut self.holders.before);
        let mut names = take(&mut self.holders.due);
        names.extend(self.holders.former.take_ended(step.facts.now()));
        names.extend(before.keys().cloned());
        names.retain(|name| self.decide_holder(step, name, before.get(name)));
        names
    }

    fn decide_holder(&mut self, step: &StepInputs<'_>, name: &OwnerName, before: Option<&Ownership>) -> bool {
        let context = self.scope.context(step.facts, step.traffic);
        let contest = Contest::at(name, &context, &self.claims, &self.foreign);
        let namespaces = contest.namespaces();
        let inputs = NameInputs { step, context, name, namespaces: &namespaces, before };

        let entitled = if namespaces.len() > 1 { contest.entitled(name, context.zones) } else { None };
        let (suspended, former) = if entitled.is_some() {
            (None, None)
        } else {
            let suspended = self.suspended_holder(&inputs);
            let former = self.former_holder(&inputs, suspended.as_ref());
            (suspended, former)
        };
        let returned = former.as_ref().and_then(|former| namespaces.get(&former.namespace));
        let has_rival = namespaces.len() > 1 || suspended.is_some();
        let holder = match (returned, &suspended) {
            (Some(returned), _) => has_rival.then_some(returned),
            (None, Some(suspended)) => Some(suspended),
            (None, None) if entitled.is_some() => entitled,
            (None, None) => contest.first_of(&context, &self.candidates(step, name, &namespaces, before)),
        };
        let is_unanswered = holder.is_some_and(|holder| !namespaces.contains(holder));
        let in_force = holder.filter(|holder| is_unanswered || !contest.must_yield(holder, step.guard));

        let is_complete = step.is_complete();
        let owner = in_force.or_else(|| contest.first());
        let has_moved = before.is_some_and(|before| before.owner.as_ref() != owner);
        let previous_owner = before.map_or(self.scope.holders.get(name), |before| before.owner.as_ref());
        if let Some((from, to)) = previous_owner.zip(owner).filter(|(from, to)| from != to) {
            self.holders.changes.push(HolderChange { name: name.clone(), from: from.clone(), to: to.clone() });
        }
        if has_moved && !is_complete && step.holders.was_complete {
            self.holders.unconfirmed.insert(name.clone());
        }
        let known = step.holders.stored.holders.get(self.view_name(), name).or(self.holders.recorded.get(name));
        let recorded = if is_complete { holder } else { holder.or(known) }.cloned();
        self.holders.has_changed |= replace(&mut self.holders.recorded, name, recorded.as_ref()) != recorded;
        self.holders.has_changed |= self.holders.former.set(name, former.as_ref());

        let is_interim = former.is_some() && returned.is_none();
        let has_new_ttl = set_member(&mut self.scope.interim_names, name, is_interim);
        let has_new_state = set_member(&mut self.holders.unanswered, name, is_unanswered);
        let previous = replace(&mut self.scope.holders, name, in_force);
        let excludes_any = |holder: &Arc<str>| namespaces.iter().any(|other| other != holder);
        let has_new_owner = previous.as_ref() != in_force && previous.iter().chain(in_force).any(excludes_any);
        has_new_ttl || has_new_state || has_new_owner
    }

    /// Returns the namespace that had a name, if it has only a suspended claim now.
    fn suspended_holder(&self, inputs: &NameInputs<'_>) -> Option<Arc<str>> {
        let NameInputs { step, context, name, namespaces, .. } = inputs;
        let others = [&step.holders.stored].into_iter().chain(&step.holders.reported).map(|names| &names.holders);
        let known =
            self.previous_holder(inputs).into_iter().chain(others.filter_map(|all| all.get(self.view_name(), name)));
        let absent = known.filter(|holder| !namespaces.contains(*holder));
        absent.filter(|holder| self.holders.suspended.find(context, name, holder).is_some()).min().cloned()
    }

    /// Returns the namespace that may take a name back, or has just done so.
    fn former_holder(&self, inputs: &NameInputs<'_>, suspended: Option<&Arc<str>>) -> Option<FormerHolder> {
        let NameInputs { step, context, name, namespaces, before } = inputs;
        let now = step.facts.now()?;
        let is_admitted = |namespace: &str| context.zones.admit(namespace, name).is_ok();
        let others = step.holders.reported.iter().chain([&step.holders.stored]).map(|names| &names.former_holders);
        let known =
            others.filter_map(|all| all.get(self.view_name(), name)).chain(self.holders.former.entries().get(name));
        let known = known.filter(|one| former_holders::is_running(one, Some(now)) && is_admitted(&one.namespace));
        let entry = former_holders::merge(&known.collect::<Vec<_>>());

        let has_left = |holder: &&Arc<str>| {
            let was_awaited = match before {
                Some(before) if before.namespaces.contains(*holder) => before.namespaces.len() > 1,
                // This server did not see the holder leave, for example because the server was not running.
                _ => step.is_complete() && entry.is_none() && !namespaces.is_empty(),
            };
            was_awaited && !namespaces.contains(*holder) && suspended != Some(*holder) && is_admitted(holder)
        };
        if let Some(holder) = self.previous_holder(inputs).filter(has_left) {
            return Some(former_holders::after_leaving(entry, holder, now));
        }
        let entry = entry?;
        let has_returned = self.scope.interim_names.contains(*name) && namespaces.contains(&entry.namespace);
        Some(if has_returned { former_holders::after_returning(entry, now) } else { entry })
    }

    /// Returns the namespace that had a name before this step, if this server knows it.
    fn previous_holder<'s>(&'s self, inputs: &NameInputs<'s>) -> Option<&'s Arc<str>> {
        let recorded = self.holders.recorded.get(inputs.name);
        if inputs.step.holders.was_complete { recorded.or_else(|| inputs.before?.owner.as_ref()) } else { recorded }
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
        let inputs = step.holders;
        let view = self.view_name();
        let competing = |namespace: Option<&Arc<str>>| namespaces.get(namespace?);
        let is_confirmed = inputs.was_complete && !self.holders.unconfirmed.contains(name);
        let challenged = before.filter(|before| is_confirmed && !namespaces.is_subset(&before.namespaces));
        let recorded = self.holders.recorded.get(name);
        let own = competing(recorded).or_else(|| competing(challenged?.owner.as_ref()));
        let stored = competing(inputs.stored.holders.get(view, name));
        let of_site = match inputs.role {
            HolderRole::Leader => own.or(stored),
            HolderRole::Follower => stored.or(own),
            HolderRole::Incomplete => stored,
        };
        let reported = inputs.reported.iter().filter_map(|site| competing(site.holders.get(view, name)));
        let mut candidates: Vec<_> = reported.chain(of_site).collect();
        if candidates.is_empty() {
            // A new or renamed view starts with the holders that were decided for all views together.
            candidates.extend(own.or_else(|| competing(step.union_holders?.get(name))));
        }
        if candidates.is_empty() && recorded.is_some() && step.is_complete() {
            // The holder has left. The best of the remaining namespaces becomes the new holder.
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

    /// Returns the namespace that keeps a name although an error in its object prevents an answer.
    pub(crate) fn suspended_holder(&self, name: &OwnerName) -> Option<&'a Arc<str>> {
        self.layer.holders.unanswered.get(name).and_then(|name| self.holder(name))
    }

    /// For `explain`: why a name has no answer although it has a holder, and who may take it back.
    pub(crate) fn holder_hints(&self, name: &OwnerName) -> Vec<String> {
        let holders = &self.layer.holders;
        let mut hints = Vec::new();
        if let Some(object) =
            self.suspended_holder(name).and_then(|one| holders.suspended.find(&self.context, name, one))
        {
            hints.push(format!("{object} keeps {name} for its namespace, but has an error; `mcdns findings` shows it"));
        }
        let interim = self.context.interim_names.get(name);
        if let Some(FormerHolder { namespace, until }) = interim.and_then(|name| holders.former.entries().get(name)) {
            hints.push(format!(
                "namespace {namespace} gets {name} back if it claims it before {}; until then, the TTL is at most \
                 {INTERIM_TTL} s",
                until.to_utc()
            ));
        }
        hints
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
        let advice = self.zones().conflict_advice(name, namespace, holder);
        Some(format!("namespace {holder} keeps the name until none of its objects claims it; {advice}"))
    }
}

/// Sets or removes a holder, and returns the previous one.
fn replace(holders: &mut ViewHolders, name: &OwnerName, holder: Option<&Arc<str>>) -> Option<Arc<str>> {
    match holder {
        Some(holder) => holders.insert(name.clone(), holder.clone()),
        None => holders.remove(name),
    }
}

/// Adds a name to a set or removes it. Returns whether that changes the set.
fn set_member(names: &mut BTreeSet<OwnerName>, name: &OwnerName, is_member: bool) -> bool {
    if is_member { names.insert(name.clone()) } else { names.remove(name) }
}
