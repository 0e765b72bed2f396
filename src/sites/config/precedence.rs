//! Decides which copy applies when linked sites have different copies of a configuration object.
//!
//! The most recently changed valid copy wins, except at a site that prefers its own.
//!
//! The rule depends only on the copies that exist, so the newest remaining one applies when the winner is deleted.
//! Drains are the exception: a copy that has lost gets a *tombstone*, and stays out of force; see [`tombstones`].
//!
//! `mcdns unlink` uses the same rule to find the copies and tombstones that only the leaving site has.

use std::{cmp::Reverse, collections::BTreeSet, sync::Arc};

use mcdns_model::{
    ObjectKey, Resource, ResourceKind,
    collections::SortedMap,
    report::SiteReport,
    site::{
        self, SiteHeader, SiteName, StatementKey,
        config::{Key, ObjectStatement, SiteCopy, Statement},
    },
    traffic::Failback,
};

use super::{
    conflict::{Cause, Conflict},
    tombstones,
};

/// The copies of one object.
pub(super) type Copies = SortedMap<SiteName, SiteCopy>;

/// What each server reports about one object: its copy and its tombstones.
pub(super) type Statements = SortedMap<SiteName, Arc<ObjectStatement>>;

/// The properties of the servers that affect which copy applies.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Precedence {
    /// The other servers whose reports are complete.
    pub(super) read: BTreeSet<SiteName>,
    /// The servers with `site.copies: own`.
    pub(super) prefer_own: BTreeSet<SiteName>,
}

impl Precedence {
    pub(super) fn of<'a>(headers: impl Iterator<Item = (&'a SiteName, &'a SiteHeader)>) -> Self {
        let mut this = Self::default();
        for (site, header) in headers {
            if header.is_complete {
                this.read.insert(site.clone());
            }
            if header.prefers_own_copies {
                this.prefer_own.insert(site.clone());
            }
        }
        this
    }

    /// Returns the copy that applies at a site.
    pub(super) fn winner_at<'a>(&self, site: &str, copies: &'a Copies) -> Option<(&'a SiteName, &'a SiteCopy)> {
        let own = copies.get_key_value(site).filter(|(_, copy)| self.is_preferred(site, copy));
        own.or_else(|| newest(copies, &self.read))
    }

    /// Whether a copy applies at its own site even if another is newer.
    pub(super) fn is_preferred(&self, site: &str, SiteCopy { content, .. }: &SiteCopy) -> bool {
        self.prefer_own.contains(site) && content.key.kind != ResourceKind::Drain && content.is_valid()
    }

    /// Returns the copies that differ from the newest.
    pub(super) fn conflicts(&self, copies: &Copies) -> Vec<Conflict> {
        let newest = newest(copies, &self.read);
        let conflicts = copies.iter().filter_map(|(site, copy)| {
            let (winner, cause) = match newest {
                Some((_, newest)) if newest.stamp.hash == copy.stamp.hash => return None,
                Some((winner, _)) if self.is_preferred(site, copy) => (winner, Cause::Preferred),
                Some((winner, _)) => (winner, if copy.content.is_valid() { Cause::Older } else { Cause::Invalid }),
                None => (&copy.stamp.lost_to.as_ref()?.site, Cause::DrainEnded),
            };
            let differs_in_failback = newest.is_some_and(|(_, newest)| is_manual(newest) != is_manual(copy));
            Some(Conflict { site: site.clone(), winner: winner.clone(), cause, differs_in_failback })
        });
        conflicts.collect()
    }

    /// Returns the copy that a remaining server needs, so that the object stays the same without the `leaving` site.
    pub(super) fn sole_copy(&self, leaving: &str, key: &ObjectKey, statements: &Statements) -> Option<SiteCopy> {
        let mut copies = reported_copies(statements);
        let mut tombstones = tombstones::merge(statements.values());
        tombstones::apply(key, &mut copies, &mut tombstones);
        let mut before = newest(&copies, &self.read)?.1.clone();
        copies.remove(leaving);
        // `mcdns unlink` must not overwrite a copy that its site prefers.
        let stays = copies.iter().any(|(site, copy)| self.is_preferred(site, copy))
            || newest(&copies, &BTreeSet::new()).is_some_and(|(_, after)| after.stamp.hash == before.stamp.hash);
        // The version must exceed all tombstones, so that the copy also wins at its new site.
        let versions = tombstones.values().map(|tombstone| tombstone.version.saturating_add(1));
        before.stamp.version = versions.fold(before.stamp.version, i64::max);
        before.stamp.lost_to = None;
        (!stays).then_some(before)
    }
}

fn is_manual(copy: &SiteCopy) -> bool {
    let Resource::TrafficPolicy(policy) = &copy.content.object.resource else { return false };
    policy.failover.failback == Failback::Manual
}

/// Returns the newest valid copy. An invalid copy wins only if no other can, so that the engine reports its error.
/// For `awaited`, see [`tombstones::has_ended`].
pub(super) fn newest<'a>(copies: &'a Copies, awaited: &BTreeSet<SiteName>) -> Option<(&'a SiteName, &'a SiteCopy)> {
    let candidates = copies.iter().filter(|(_, copy)| !tombstones::has_ended(&copy.stamp, copies, awaited));
    candidates
        .max_by_key(|&(site, copy)| (copy.content.is_valid(), copy.stamp.version, &copy.stamp.hash, Reverse(site)))
}

/// Returns the winning copies that only the `leaving` site has, given the reports of all servers.
pub fn sole_copies(leaving: &str, reports: &SortedMap<SiteName, Arc<SiteReport>>) -> Vec<SiteCopy> {
    let precedence = Precedence::of(reports.iter().filter_map(|(site, report)| Some((site, report.site.as_ref()?))));
    by_object(reports).iter().filter_map(|(key, statements)| precedence.sole_copy(leaving, key, statements)).collect()
}

/// Returns the Drains with a tombstone that only the `leaving` site has, given the reports of all servers.
pub fn sole_tombstones(leaving: &str, reports: &SortedMap<SiteName, Arc<SiteReport>>) -> Vec<ObjectKey> {
    let mut objects = by_object(reports);
    objects.retain(|key, statements| tombstones::any_only_at(leaving, key, statements));
    objects.into_keys().cloned().collect()
}

fn by_object(reports: &SortedMap<SiteName, Arc<SiteReport>>) -> SortedMap<&ObjectKey, Statements> {
    let mut objects: SortedMap<_, Statements> = SortedMap::new();
    for (site, report) in reports {
        for (key, statement) in report.statements.iter().flat_map(|shard| shard.iter()) {
            if let StatementKey::Config(Key::Object(key)) = key
                && let site::Statement::Config(Statement::Object(statement)) = &**statement
            {
                objects.entry(key).or_default().insert(site.clone(), statement.clone());
            }
        }
    }
    objects
}

pub(super) fn reported_copies(statements: &Statements) -> Copies {
    statements.iter().filter_map(|(site, statement)| Some((site.clone(), statement.copy.clone()?))).collect()
}
