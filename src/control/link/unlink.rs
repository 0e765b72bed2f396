//! Decides which objects an unlink deletes, and remembers which links have ended.

use mcdns_api::site::{Role, UNLINKED_ANNOTATION, unlinked};

use super::{
    Site, SiteObjects,
    objects::{Account, Objects},
};
use crate::join::{Planned, Token};

/// The most entries in [`UNLINKED_ANNOTATION`].
const REMEMBERED: usize = 200;

impl Site {
    /// The names and epochs of the links that were ended at this server.
    pub fn unlinked(&self) -> impl Iterator<Item = (&str, u64)> {
        unlinked(self.metadata.annotations.get(UNLINKED_ANNOTATION).map_or("", String::as_str))
    }

    /// Returns the annotation with one more link.
    pub(super) fn unlinked_with(&self, name: &str, epoch: u64) -> String {
        let entries = [(name, epoch)].into_iter().chain(self.unlinked().filter(|(other, _)| *other != name));
        entries.take(REMEMBERED).map(|(name, epoch)| format!("{name}={epoch}")).collect::<Vec<_>>().join(",")
    }
}

/// Whether the server with these Sites has ended a link.
///
/// This needs both the annotation and the absence of the Site: a restore can also remove a Site, and an interrupted
/// command can leave only the annotation. An annotation on the unlinked Site itself is sufficient.
pub fn has_unlinked(sites: &SiteObjects, name: &str, epoch: u64) -> bool {
    sites.get(name).is_none_or(|site| site.spec.epoch != epoch || site.unlinked().any(|one| one == (name, epoch)))
        && sites.values().flat_map(Site::unlinked).any(|(other, last)| other == name && epoch <= last)
}

/// Returns all objects that any host may have for a site, in the order of their deletion. The Site comes first.
///
/// The contents of the inbox are listed too, so that the token is revoked before the namespace has terminated.
pub fn removal(system: &str, name: &str) -> Vec<Planned> {
    let (objects, pods) = (Objects { system, name }, Account::default());
    let mut all = vec![objects.site(&Site::default()), objects.secret("", &Token::placeholder())];
    all.extend(objects.inbox(Role::Server, &pods).into_iter().chain(objects.rights(Role::Server, &pods)).rev());
    all
}
