//! Which copy of an object is in force: the most recently changed valid one that has not lost.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
};

use mcdns_model::{
    ObjectKey,
    report::SiteReport,
    site::{
        self, SiteName, StatementKey,
        config::{Departure, Key, ObjectStatement, SiteCopy, Stamp, Statement, Winner},
    },
};

/// The copies of one object.
pub(super) type Copies = BTreeMap<SiteName, SiteCopy>;

/// What each server states about one object.
pub(super) type Statements = BTreeMap<SiteName, Arc<ObjectStatement>>;

/// A copy that is not in force.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Conflict {
    /// The site of the copy.
    pub site: SiteName,
    /// The site of the copy that is in force, or was.
    pub winner: SiteName,
    cause: Cause,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Cause {
    Older,
    Invalid,
    WinnerGone,
}

impl Conflict {
    /// The reason of the condition `Superseded`.
    pub fn reason(&self) -> &'static str {
        match self.cause {
            Cause::Older => "NewerCopy",
            Cause::Invalid => "ValidCopy",
            Cause::WinnerGone => "WinnerGone",
        }
    }

    /// Says how to end the conflict.
    pub(crate) fn remedy(&self) -> String {
        let action = match self.cause {
            Cause::Older => "edit or recreate this copy to put it in force, or delete it",
            Cause::Invalid => "correct or delete this copy",
            Cause::WinnerGone => "edit this copy, or delete and recreate it; applying it unchanged has no effect",
        };
        format!("at site {}, {action}", self.site)
    }
}

impl fmt::Display for Conflict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { site, winner, cause } = self;
        match cause {
            Cause::Older => write!(f, "the copy at site {winner} is in force; the one at site {site} differs"),
            Cause::Invalid => write!(f, "the copy at site {winner} is in force; the one at site {site} is invalid"),
            Cause::WinnerGone => {
                write!(f, "no copy is in force: the one at site {site} has lost to one at site {winner}, which is gone")
            }
        }
    }
}

/// The last version that has lost at each site.
pub(super) type Tombstones = BTreeMap<SiteName, Stamp>;

fn order(stamp: &Stamp) -> (i64, &Arc<str>) {
    (stamp.version, &stamp.hash)
}

/// Unites tombstones. All servers must choose the same, or they would keep rewriting their reports.
pub(super) fn tombstones<'a>(statements: impl Iterator<Item = &'a Arc<ObjectStatement>>) -> Tombstones {
    let mut all: Vec<_> = statements.flat_map(|statement| &statement.defeats).collect();
    all.sort_by_key(|&(_, stamp)| (order(stamp), &stamp.lost_to));
    all.into_iter().map(|(site, stamp)| (site.clone(), stamp.clone())).collect()
}

/// Marks each copy as lost that is no newer than the tombstone of its site, as one from a backup is. A newer copy
/// replaces the tombstone if it has lost too, and else ends it.
pub(super) fn apply_defeats(copies: &mut Copies, defeats: &mut Tombstones) {
    for (site, SiteCopy { stamp, .. }) in copies {
        if let Some(defeat) = defeats.get(site).filter(|defeat| order(stamp) <= order(defeat)) {
            stamp.lost_to = stamp.lost_to.take().max(defeat.lost_to.clone());
        } else {
            super::set(defeats, site, stamp.lost_to.is_some().then(|| stamp.clone()));
        }
    }
}

/// Adds tombstones for the valid copies that differ from the winner, unless an earlier loss stands.
pub(super) fn add_defeats(copies: &Copies, (site, winner): (&SiteName, &SiteCopy), defeats: &mut Tombstones) {
    let losers = copies.iter().filter(|(_, copy)| copy.stamp.hash != winner.stamp.hash && copy.content.is_valid());
    for (loser, SiteCopy { stamp, .. }) in losers {
        let round = match &stamp.lost_to {
            None => None,
            Some(Winner { gone: Some(Departure::Undone), round, .. }) => Some(round.unwrap_or(0).saturating_add(1)),
            Some(_) => continue,
        };
        let lost_to = Some(Winner { round, gone: None, version: winner.stamp.version, site: site.clone() });
        defeats.entry(loser.clone()).or_insert_with(|| stamp.clone()).lost_to = lost_to;
    }
}

/// Voids the losses to a server in `read`, whose report is complete, that has no copy and reports no deletion.
///
/// That server was restored and has not learnt of the loss yet, or its copy is still on the way. The result must not be
/// stored, because a deletion may be on the way too.
pub(super) fn presume_undone(mut copies: Copies, read: &BTreeSet<SiteName>) -> Copies {
    let absent: Vec<_> = read.iter().filter(|site| !copies.contains_key(*site)).collect();
    let winners = copies.values_mut().filter_map(|copy| copy.stamp.lost_to.as_mut());
    for winner in winners.filter(|winner| absent.contains(&&winner.site)) {
        winner.gone.get_or_insert(Departure::Undone);
    }
    copies
}

/// Returns the copy in force. An invalid one wins only if no other can, so that the engine reports its mistake.
pub(super) fn winner(copies: &Copies) -> Option<(&SiteName, &SiteCopy)> {
    // A restore has undone the winning edit if its site is back at an older version.
    let is_undone = |edit: &Winner| {
        edit.gone == Some(Departure::Undone)
            || copies.get(&edit.site).is_some_and(|copy| copy.stamp.version < edit.version)
    };
    let candidates = copies.iter().filter(|(_, copy)| copy.stamp.lost_to.as_ref().is_none_or(is_undone));
    candidates
        .max_by_key(|&(site, copy)| (copy.content.is_valid(), copy.stamp.version, &copy.stamp.hash, Reverse(site)))
}

/// Returns the copies whose spec is not in force.
pub(super) fn conflicts(copies: &Copies) -> Vec<Conflict> {
    let winner = winner(copies);
    let conflicts = copies.iter().filter_map(|(site, copy)| {
        let (winner, cause) = match winner {
            Some((_, winner)) if winner.stamp.hash == copy.stamp.hash => return None,
            Some((winner, _)) => (winner, if copy.content.is_valid() { Cause::Older } else { Cause::Invalid }),
            None => (&copy.stamp.lost_to.as_ref()?.site, Cause::WinnerGone),
        };
        Some(Conflict { site: site.clone(), winner: winner.clone(), cause })
    });
    conflicts.collect()
}

/// Returns the objects that would go out of force without a site, given the reports of all servers.
pub fn sole_copies(leaving: &str, reports: &BTreeMap<SiteName, Arc<SiteReport>>) -> Vec<SiteCopy> {
    let read = reports.iter().filter(|(_, report)| report.site.as_ref().is_some_and(|header| header.is_complete));
    let read = read.map(|(site, _)| site.clone()).collect();
    by_object(reports).values().filter_map(|statements| sole_copy(leaving, statements, &read)).collect()
}

/// Returns the objects with a loss that would be forgotten without a site, given the reports of all servers.
pub fn sole_tombstones(leaving: &str, reports: &BTreeMap<SiteName, Arc<SiteReport>>) -> Vec<ObjectKey> {
    let objects = by_object(reports).into_iter();
    objects.filter(|(_, statements)| has_sole_tombstone(leaving, statements)).map(|(key, _)| key.clone()).collect()
}

fn by_object(reports: &BTreeMap<SiteName, Arc<SiteReport>>) -> BTreeMap<&ObjectKey, Statements> {
    let mut objects: BTreeMap<_, Statements> = BTreeMap::new();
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

pub(super) fn has_sole_tombstone(leaving: &str, statements: &Statements) -> bool {
    let mut defeats = tombstones(statements.values());
    apply_defeats(&mut stated_copies(statements), &mut defeats);
    let kept = tombstones(statements.iter().filter(|(site, _)| &***site != leaving).map(|(_, statement)| statement));
    defeats.iter().any(|(site, defeat)| kept.get(site).map(order) < Some(order(defeat)))
}

pub(super) fn sole_copy(leaving: &str, statements: &Statements, read: &BTreeSet<SiteName>) -> Option<SiteCopy> {
    let mut copies = stated_copies(statements);
    let mut defeats = tombstones(statements.values());
    apply_defeats(&mut copies, &mut defeats);
    let mut before = winner(&presume_undone(copies.clone(), read))?.1.clone();
    copies.remove(leaving);
    let stays = winner(&copies).is_some_and(|(_, after)| after.stamp.hash == before.stamp.hash);
    // No tombstone may cover it at its new site.
    let versions = defeats.values().map(|defeat| defeat.version.saturating_add(1));
    before.stamp.version = versions.fold(before.stamp.version, i64::max);
    before.stamp.lost_to = None;
    (!stays).then_some(before)
}

pub(super) fn stated_copies(statements: &Statements) -> Copies {
    statements.iter().filter_map(|(site, statement)| Some((site.clone(), statement.copy.clone()?))).collect()
}
