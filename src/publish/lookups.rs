//! Lookups that a publisher makes for each name, and that no failover waits for.

use futures::future::BoxFuture;
use mcdns_dns::OwnerName;

/// Asks the provider about the names that `Publisher::prepare` has noted, such as whether another zone hides them.
///
/// The lookups run beside the publishing loop. A routine change waits for the lookup of its own name.
pub trait NameLookups: Send + Sync {
    /// Whether any lookup in this zone is unfinished.
    fn has_pending(&self, apex: &OwnerName) -> bool;

    /// Whether the lookup of this name is unfinished.
    fn is_pending(&self, apex: &OwnerName, owner: &OwnerName) -> bool;

    /// Finishes the lookups that are pending now, even if they fail. Returns the names that must be planned again.
    fn run<'a>(&'a self, apex: &'a OwnerName) -> BoxFuture<'a, Vec<OwnerName>>;
}
