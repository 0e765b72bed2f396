//! Reports the names that were served until an edit of a Domain denied them, as an error of the installation.
//!
//! For example, removing a namespace from `allowedNamespaces` denies its names. Names are compared in each *layer*, the
//! computed names of one view.
//!
//! The error lasts an hour. It omits a name while the Domain admits that name again, or another namespace serves it. An
//! edit that the deletion guard holds denies nothing. Releasing or undoing a held edit does not count as an edit.

use std::sync::Arc;

use mcdns_dns::OwnerName;
use mcdns_model::{
    NamespacedName, Timestamp,
    check::{Finding, Reason},
    collections::{SortedMap, SortedSet},
    command, help,
    turns::in_turns,
};
use serde::{Deserialize, Serialize};

use super::{LayerReader, compose::Slot, compute::WantedContent, zones::locate};
use crate::{facts::Facts, guard::DomainEdit, store::DomainVersion};

/// How long an edit is reported.
const REPORT_SECONDS: i64 = 3600;

/// The most names that a finding lists.
const MAX_LISTED: usize = 5;

/// A name that a namespace serves in one view. This is also its stored form.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ServedName {
    /// Empty without views.
    view: Arc<str>,
    name: OwnerName,
    namespace: Arc<str>,
    /// Whether the name has addresses or a CNAME. If so, records of other types do not count as still serving it.
    is_host: bool,
}

/// The edits of the last hour that have denied served names. This is also their stored form.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DenyingEdits(Vec<DenyingEdit>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct DenyingEdit {
    domain: Arc<str>,
    /// `None` if the edit has created the Domain.
    previous: Option<DomainVersion>,
    until: Timestamp,
    /// Shared with the last saved copy, so that the names are neither copied nor compared after each change.
    names: Arc<Vec<ServedName>>,
}

impl DenyingEdits {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        self.0.iter().map(|edit| edit.until).min()
    }

    pub(crate) fn shift(&mut self, millis: i64) {
        for edit in &mut self.0 {
            edit.until.0 = edit.until.0.saturating_add(millis);
        }
    }

    /// Forgets the edits whose hour is over. Returns whether there were any.
    pub(crate) fn expire(&mut self, now: Option<Timestamp>) -> bool {
        self.0.extract_if(.., |edit| now.is_none_or(|now| edit.until <= now)).count() > 0
    }

    /// Remembers which of the names that were `served` before the `edits` are denied by them in the rebuilt `layers`.
    pub(crate) fn note(
        &mut self,
        edits: Vec<DomainEdit>,
        mut served: Vec<ServedName>,
        layers: &[LayerReader<'_>],
        now: Timestamp,
    ) {
        served.retain(|one| one.layer(layers).is_some_and(|layer| !layer.still_serves(one)));
        for DomainEdit { previous, current } in edits {
            let undone = self.0.extract_if(.., |earlier| earlier.previous.as_ref() == Some(&current));
            if undone.count() > 0 {
                continue;
            }
            let until = now.plus_seconds(REPORT_SECONDS);
            let mut edit = DenyingEdit { domain: current.domain, previous, until, names: Arc::default() };
            edit.names = Arc::new(served.extract_if(.., |one| edit.denies(one, layers)).collect());
            if !edit.names.is_empty() {
                self.0.push(edit);
            }
        }
    }

    /// Returns one finding for each Domain that still denies such names.
    pub(crate) fn findings(&self, layers: &[LayerReader<'_>], facts: &Facts) -> Vec<Finding> {
        let mut by_domain: SortedMap<&str, SortedSet<_>> = SortedMap::new();
        for edit in &self.0 {
            for one in edit.names.iter().filter(|one| edit.denies(one, layers)) {
                by_domain.entry(&edit.domain).or_default().insert((&one.namespace, &one.name));
            }
        }
        let located = |(domain, names)| {
            let key = NamespacedName::new(&facts.options().system_namespace, domain);
            Some(locate(finding(domain, &names), &key, facts.model().domains.get(&key)?))
        };
        by_domain.into_iter().filter_map(located).collect()
    }
}

impl DenyingEdit {
    /// Whether nobody serves a name, because the Domain does not admit it or has left its zone.
    fn denies(&self, served: &ServedName, layers: &[LayerReader<'_>]) -> bool {
        let Some(layer) = served.layer(layers) else { return false };
        let denial = layer.zones().admit(&served.namespace, &served.name).err();
        let is_refused = denial.is_some_and(|denial| denial.domain == self.domain);
        let has_left_zone = self.previous.as_ref().is_some_and(|DomainVersion { zone, .. }| {
            served.name.is_at_or_below(zone) && layer.zones().domain(&self.domain).iter().all(|one| one.apex != *zone)
        });
        (is_refused || has_left_zone) && !layer.still_serves(served)
    }
}

impl ServedName {
    fn layer<'l, 'a>(&self, layers: &'l [LayerReader<'a>]) -> Option<&'l LayerReader<'a>> {
        layers.iter().find(|reader| reader.layer.view_name() == &*self.view)
    }
}

impl<'a> LayerReader<'a> {
    /// Returns the names that records and DNSEndpoints serve. The global name of a service stands for its levels.
    pub(crate) fn served_names(self) -> impl Iterator<Item = ServedName> + use<'a> {
        let view: Arc<str> = self.layer.view_name().into();
        let names = self.layer.claims.names().chain(self.layer.foreign.names());
        let users = names.flat_map(move |name| self.users_of(name).map(move |user| (name, user)));
        users.map(move |(name, (namespace, is_host))| ServedName {
            view: view.clone(),
            name: name.clone(),
            namespace: namespace.clone(),
            is_host,
        })
    }

    /// Whether any namespace serves the name with the same kind of records.
    fn still_serves(self, before: &ServedName) -> bool {
        self.users_of(&before.name).any(|(_, is_host)| is_host || !before.is_host)
    }

    /// Returns the namespaces that have records at a name, each with [`ServedName::is_host`].
    fn users_of(self, name: &OwnerName) -> impl Iterator<Item = (&'a Arc<str>, bool)> + use<'a> {
        let winner = self.winner(name).map(|winner| winner.claimant()).filter(|claimant| {
            let wanted = self.layer.records.get(&claimant.key()).and_then(|state| state.wanted(name));
            let has_records = match wanted {
                Some(WantedContent::Addresses(_)) => true,
                Some(WantedContent::Prefix(_)) => self.holds_global(claimant, name),
                Some(WantedContent::Fallback(_)) | None => false,
            };
            has_records && self.zones().zone_of(name).is_some() && !self.is_reserved(name)
        });
        let endpoints =
            self.accepted_slots(name).map(|(key, slot)| (&key.name.namespace, slot.excludes(Slot::Addresses)));
        winner.map(|claimant| (claimant.claims_for(), true)).into_iter().chain(endpoints)
    }
}

/// Builds the finding for a Domain from pairs of namespace and denied name.
fn finding(domain: &str, names: &SortedSet<(&Arc<str>, &OwnerName)>) -> Finding {
    let first = in_turns(names, |(namespace, _)| Arc::clone(namespace)).take(MAX_LISTED);
    let mut listed: Vec<_> = first.map(|(namespace, name)| format!("{name} (namespace {namespace})")).collect();
    if names.len() > MAX_LISTED {
        listed.push(format!("and {} more", names.len() - MAX_LISTED));
    }
    let message = format!("an edit of Domain {domain} denies names that were served: {}", listed.join(", "));
    Finding::new(Reason::EditDeniesNames, message).help(help!(
        "undo the edit, or admit the names again; {} shows what each object needs. If you meant to remove them, this \
         error ends an hour after the edit",
        command!("mcdns findings")
    ))
}
