//! Lists the objects that `mcdns unlink` deletes, and handles the Site annotation that lists unlinked sites.
//!
//! Each entry is `name=epoch`. The *epoch* is a number that identifies one link: a site that is linked again gets a
//! higher one.

use mcdns_crds::site::{Role, UNLINKED_ANNOTATION, unlinked};

use super::{
    Site, SiteObjects,
    objects::{Account, Objects},
};
use crate::join::{Planned, Token};

/// The most entries in [`UNLINKED_ANNOTATION`].
const MAX_UNLINKED: usize = 200;

impl Site {
    /// The names and epochs of the links that were ended at this server.
    pub fn unlinked(&self) -> impl Iterator<Item = (&str, u64)> {
        unlinked(self.metadata.annotations.get(UNLINKED_ANNOTATION).map_or("", String::as_str))
    }

    /// Returns the value of the annotation with this entry added.
    pub(super) fn unlinked_with(&self, name: &str, epoch: u64) -> String {
        let entries = [(name, epoch)].into_iter().chain(self.unlinked().filter(|(other, _)| *other != name));
        entries.take(MAX_UNLINKED).map(|(name, epoch)| format!("{name}={epoch}")).collect::<Vec<_>>().join(",")
    }
}

/// Whether the host cluster that has `sites` has unlinked the site `name` with this epoch.
///
/// The annotation must list the site, and its Site object must be gone. Neither is enough alone: a restore from a
/// backup can remove a Site, and an interrupted command can leave only the annotation. As an exception, a Site that
/// lists itself counts as unlinked.
pub fn has_unlinked(sites: &SiteObjects, name: &str, epoch: u64) -> bool {
    sites.get(name).is_none_or(|site| site.spec.epoch != epoch || site.unlinked().any(|one| one == (name, epoch)))
        && sites.values().flat_map(Site::unlinked).any(|(other, last)| other == name && epoch <= last)
}

/// Returns all objects that any host may have for a site, in the order of their deletion. The Site comes first.
///
/// The objects in the site's namespace (its inbox) are listed individually, so that its token is revoked without
/// waiting for the namespace to terminate.
pub fn removal(system: &str, name: &str) -> Vec<Planned> {
    let (objects, pods) = (Objects { system, name }, Account::default());
    let mut all = vec![objects.site(&Site::default()), objects.secret("", &Token::placeholder())];
    all.extend(objects.inbox(Role::Server, &pods).into_iter().chain(objects.rights(Role::Server, &pods)).rev());
    all
}
