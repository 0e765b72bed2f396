//! Tells a former coordinator, through a provider without conditional writes, that the role has moved, and a
//! restored one that it lacks a link.
//!
//! The provider may be all that the two sites share. The coordinator leaves a mark in place of the lease record, and
//! every writer looks for it before each request. This cannot stop a request that is already on its way.

use mcdns_model::site::SiteName;

use super::{LeaseStore, SiteView, Swap, ZoneLease};
use crate::PublishError;

/// A coordinator, and the epoch of its newest link.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Mark {
    term: u64,
    pub(super) site: SiteName,
    pub(super) linked_epoch: u64,
}

impl Mark {
    /// The mark that belongs at the provider according to this view.
    pub(super) fn of(view: &SiteView) -> Option<Self> {
        Some(Self { term: view.coordinator_term, site: view.coordinator.clone()?, linked_epoch: view.linked_epoch() })
    }

    /// Whether it names a later coordinator than the view does.
    pub(super) fn supersedes(&self, view: &SiteView) -> bool {
        view.coordinator.as_ref().is_none_or(|site| (self.term, &self.site) > (view.coordinator_term, site))
    }

    pub(super) fn parse(value: &[u8]) -> Option<Self> {
        let text = str::from_utf8(value).ok()?;
        let field = |prefix| text.split(',').find_map(|field| field.strip_prefix(prefix));
        let number = |prefix| field(prefix)?.parse().ok();
        Some(Self { term: number("term=")?, site: field("coordinator=")?.into(), linked_epoch: number("epoch=")? })
    }

    /// Has the syntax of an ownership record, which providers must store anyway.
    fn encode(&self) -> String {
        format!("coordinator={},term={},epoch={}", self.site, self.term, self.linked_epoch)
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
