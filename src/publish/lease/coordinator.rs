//! Tells a former coordinator, through a provider without conditional writes, that the role has moved.
//!
//! The provider may be all that the two sites share. The new coordinator leaves a mark in place of the lease record, and
//! every writer looks for it before each request. This cannot stop a request that is already on its way.

use mcdns_model::site::SiteName;

use super::{LeaseStore, SiteView, Swap, ZoneLease};
use crate::PublishError;

/// The term of the first coordinator, which has nobody to stop.
const FIRST_TERM: u64 = 1;

/// A coordinator. The greater one has replaced the other.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Mark {
    term: u64,
    pub(super) site: SiteName,
}

impl Mark {
    /// The mark that belongs at the provider according to this view.
    pub(super) fn of(view: &SiteView) -> Option<Self> {
        let site = view.coordinator.clone()?;
        (view.coordinator_term > FIRST_TERM).then_some(Self { term: view.coordinator_term, site })
    }

    pub(super) fn parse(value: &[u8]) -> Option<Self> {
        let (site, term) = str::from_utf8(value).ok()?.strip_prefix("coordinator=")?.split_once(",term=")?;
        Some(Self { term: term.parse().ok()?, site: site.into() })
    }

    /// Looks like an ownership record of external-dns, which every provider stores unchanged.
    fn encode(&self) -> String {
        format!("coordinator={},term={}", self.site, self.term)
    }
}

impl ZoneLease {
    /// Reads the mark, and replaces an older one.
    pub(super) async fn renew_mark(&self, store: &dyn LeaseStore) -> Result<(), PublishError> {
        let before = store.read_lease(&self.0.apex).await?;
        let own = self.update(|election| {
            election.note_mark(before.as_deref());
            election.missing_mark()
        });
        let Some(own) = own else { return Ok(()) };
        let swap = Swap { before, after: own.encode() };
        store.replace_lease(&self.0.apex, &swap).await?;
        self.update(|election| election.note_mark(Some(swap.after.as_bytes())));
        Ok(())
    }
}
