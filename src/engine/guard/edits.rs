//! One edit of a Domain, such as a typo in its zone or in `allowedNamespaces`, can remove most of its names. The
//! deletion guard then *holds* the previous version of the Domain: it keeps serving that version's names until an
//! operator undoes or releases the edit.
//!
//! The edit itself applies at once, and the Domain serves the names of its current and all its held versions. A further
//! edit can add another held version. Returning to a held version undoes the later edits, so the names that they added
//! are removed without a hold.

use std::{mem::take, sync::Arc};

use mcdns_model::{
    NamespacedName, ObjectKey, ResourceKind, check::shorten, collections::SortedMap, hold::version_checksums,
};
use serde::{Deserialize, Serialize};

use super::{Guard, Holds, NameLoss, PreviousNames};
use crate::{
    facts::Facts,
    store::{DomainVersion, Model},
};

/// An earlier version of a Domain whose names are still served.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct HeldVersion {
    pub(super) checksum: String,
    pub(super) version: DomainVersion,
}

/// The creation of a Domain, or a change of it other than the return to a held version.
#[derive(Debug)]
pub(crate) struct DomainEdit {
    pub(crate) previous: Option<DomainVersion>,
    pub(crate) current: DomainVersion,
}

impl HeldVersion {
    pub(super) fn key(&self, system_namespace: &str) -> ObjectKey {
        ObjectKey::host(ResourceKind::Domain, system_namespace, &self.version.domain)
    }

    pub(super) fn message(&self, system_namespace: &str, model: &Model) -> String {
        let edit = match model.domain_version(&NamespacedName::new(system_namespace, &self.version.domain)) {
            Some(new) if new.zone != self.version.zone => format!("its zone is now {}", new.zone),
            Some(DomainVersion { allowed_namespaces: Some(new), .. })
                if Some(&new) != self.version.allowed_namespaces.as_ref() =>
            {
                format!(
                    "allowedNamespaces is now [{}]",
                    shorten(&new.iter().map(|one| &**one).collect::<Vec<_>>().join(", "))
                )
            }
            _ => "its admission rules have changed".to_owned(),
        };
        format!(
            "an edit of {} would remove most of its names in {}, because {edit}; they are still served, also for \
             namespaces that the edit excludes, until you undo or release it",
            self.key(system_namespace),
            self.version.zone
        )
    }
}

impl Guard {
    /// Compares the stored Domains with those of the engine's previous update. `names` must still have the names of
    /// that update. Returns the held versions, oldest first, if they differ from those in `facts`.
    pub(crate) fn review_edits(
        &mut self,
        facts: &Facts,
        names: &dyn PreviousNames,
        domains_touched: bool,
    ) -> Option<Vec<DomainVersion>> {
        let holds = &mut self.holds;
        let model = facts.model();
        if domains_touched {
            let own = model.domains.keys().filter(|name| name.namespace == facts.options().system_namespace);
            let current = own.filter_map(|name| Some((name.name.clone(), model.domain_version(name)?))).collect();
            let previous = std::mem::replace(&mut self.domains, current);
            let edited =
                self.domains.iter().filter(|(name, new)| previous.get(*name) != Some(*new) && !holds.has_version(new));
            self.edits.extend(
                edited.map(|(name, new)| DomainEdit { previous: previous.get(name).cloned(), current: new.clone() }),
            );
            for (name, old) in previous {
                match self.domains.get(&name) {
                    Some(new) if *new == old => {}
                    Some(new) => holds.note_edit(old, new, |version| names.lost_by_edit(version, new, facts)),
                    None => holds.end_versions(|held| held.version.domain == name),
                }
            }
        }
        holds.end_undone(&self.domains);
        holds.versions.retain(|held| !holds.released.contains(&held.checksum));
        let versions = holds.versions.iter().map(|held| &held.version);
        versions.clone().ne(&model.held_domains).then(|| {
            holds.transient.revision += 1;
            versions.cloned().collect()
        })
    }

    /// Takes the edits that [`Guard::review_edits`] has found.
    pub(crate) fn take_edits(&mut self) -> Vec<DomainEdit> {
        take(&mut self.edits)
    }
}

impl Holds {
    fn has_version(&self, version: &DomainVersion) -> bool {
        self.versions.iter().any(|held| held.version == *version)
    }

    /// Takes over the versions that other replicas hold.
    pub(super) fn adopt_versions(&mut self, shared: Vec<HeldVersion>) {
        let is_over =
            |held: &HeldVersion| [&self.released, &self.transient.ended].iter().any(|all| all.contains(&held.checksum));
        let mut own = take(&mut self.versions);
        let is_adopted = |held: &HeldVersion| own.contains(held) || !is_over(held);
        // The shared checksums and their order take precedence, so that all replicas agree.
        self.versions.extend(shared.into_iter().filter(is_adopted));
        own.retain(|held| self.versions.iter().all(|other| other.version != held.version));
        self.versions.append(&mut own);
    }

    /// Holds the version `old` if the edit to `new` removes most of its names. `loss` counts the names of a version
    /// that `new` does not have.
    fn note_edit(&mut self, old: DomainVersion, new: &DomainVersion, loss: impl Fn(&DomainVersion) -> NameLoss) {
        if self.has_version(new) {
            return;
        }
        let threshold = self.transient.thresholds.threshold();
        let was_held = self.has_version(&old);
        // A version without known names stays held, because its names may not have been read yet.
        let is_restored = |loss: NameLoss| loss.total > 0 && !loss.is_most(threshold);
        self.end_versions(|held| held.version.domain == new.domain && is_restored(loss(&held.version)));
        let mut checksums = version_checksums(serde_json::to_string(&old).unwrap_or_default());
        let checksum = checksums.find(|checksum| !self.released.contains(checksum)).unwrap_or_default();
        // A starting replica may read its own site's unedited copy first, which ends the hold. If it then reads the
        // edit before it knows any name, the hold resumes.
        let loss = loss(&old);
        let resumes = loss.total == 0 && self.transient.ended.contains(&checksum);
        if !was_held && (loss.is_most(threshold) || resumes) {
            self.versions.push(HeldVersion { checksum, version: old });
        }
    }

    /// Ends the hold of each version that is current again, and of the later versions of its Domain.
    fn end_undone(&mut self, current: &SortedMap<Arc<str>, DomainVersion>) {
        let mut undone = Vec::new();
        self.end_versions(|HeldVersion { version, .. }| {
            if current.get(&version.domain) == Some(version) {
                undone.push(version.domain.clone());
            }
            undone.contains(&version.domain)
        });
    }

    fn end_versions(&mut self, mut ends: impl FnMut(&HeldVersion) -> bool) {
        self.transient.ended.extend(self.versions.extract_if(.., |held| ends(held)).map(|held| held.checksum));
    }
}
