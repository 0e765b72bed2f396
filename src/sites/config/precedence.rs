//! The rule for copies of an object that differ: the most recently changed valid copy wins.
//!
//! A copy that loses gets a *tombstone* in every server's report. It then stays superseded until someone edits it, even
//! if the winner is deleted. The exception is a restore that undoes the winning edit.
//!
//! `mcdns unlink` uses the same rule to find the copies and tombstones that only the leaving site has.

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

/// Each server's statement about one object.
pub(super) type Statements = BTreeMap<SiteName, Arc<ObjectStatement>>;

/// A superseded copy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Conflict {
    /// The site of the copy.
    pub site: SiteName,
    /// The site of the winning copy, which may have been deleted since.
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

/// The newest superseded version at each site.
pub(super) type Tombstones = BTreeMap<SiteName, Stamp>;

fn stamp_order(stamp: &Stamp) -> (i64, &Arc<str>) {
    (stamp.version, &stamp.hash)
}

/// Merges the tombstones of several statements. All servers must get the same result, or they would keep rewriting
/// their reports.
pub(super) fn merge_tombstones<'a>(statements: impl Iterator<Item = &'a Arc<ObjectStatement>>) -> Tombstones {
    let mut all: Vec<_> = statements.flat_map(|statement| &statement.defeats).collect();
    all.sort_by_key(|&(_, stamp)| (stamp_order(stamp), &stamp.lost_to));
    all.into_iter().map(|(site, stamp)| (site.clone(), stamp.clone())).collect()
}

/// Marks a copy as superseded if it is not newer than its site's tombstone, as after a restore. A newer copy removes
/// the tombstone, or replaces it if that copy is superseded too.
pub(super) fn apply_tombstones(copies: &mut Copies, tombstones: &mut Tombstones) {
    for (site, SiteCopy { stamp, .. }) in copies {
        if let Some(tombstone) = tombstones.get(site).filter(|tombstone| stamp_order(stamp) <= stamp_order(tombstone)) {
            stamp.lost_to = stamp.lost_to.take().max(tombstone.lost_to.clone());
        } else {
            super::set(tombstones, site, stamp.lost_to.is_some().then(|| stamp.clone()));
        }
    }
}

/// Adds tombstones for the valid copies that differ from the winner. An existing tombstone changes only if a restore
/// has undone its winner.
pub(super) fn add_tombstones(copies: &Copies, (site, winner): (&SiteName, &SiteCopy), tombstones: &mut Tombstones) {
    let losers = copies.iter().filter(|(_, copy)| copy.stamp.hash != winner.stamp.hash && copy.content.is_valid());
    for (loser, SiteCopy { stamp, .. }) in losers {
        let round = match &stamp.lost_to {
            None => None,
            Some(Winner { gone: Some(Departure::Undone), round, .. }) => Some(round.unwrap_or(0).saturating_add(1)),
            Some(_) => continue,
        };
        let lost_to = Some(Winner { round, gone: None, version: winner.stamp.version, site: site.clone() });
        tombstones.entry(loser.clone()).or_insert_with(|| stamp.clone()).lost_to = lost_to;
    }
}

/// Treats a winner as undone if its server is in `read` (has a complete report), but reports neither a copy nor a
/// deletion.
///
/// Either that server was restored and has not seen the tombstone yet, or its copy has not arrived here. The result
/// must not be stored, because a deletion may still arrive too.
pub(super) fn assume_missing_winners_undone(mut copies: Copies, read: &BTreeSet<SiteName>) -> Copies {
    let absent: Vec<_> = read.iter().filter(|site| !copies.contains_key(*site)).collect();
    let winners = copies.values_mut().filter_map(|copy| copy.stamp.lost_to.as_mut());
    for winner in winners.filter(|winner| absent.contains(&&winner.site)) {
        winner.gone.get_or_insert(Departure::Undone);
    }
    copies
}

/// Returns the copy that applies. An invalid copy wins only if no other can, so that the engine reports its error.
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

/// Returns the copies whose spec does not apply.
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

/// Returns the winning copies that only the `leaving` site has, given the reports of all servers.
pub fn sole_copies(leaving: &str, reports: &BTreeMap<SiteName, Arc<SiteReport>>) -> Vec<SiteCopy> {
    let read = reports.iter().filter(|(_, report)| report.site.as_ref().is_some_and(|header| header.is_complete));
    let read = read.map(|(site, _)| site.clone()).collect();
    by_object(reports).values().filter_map(|statements| sole_copy(leaving, statements, &read)).collect()
}

/// Returns the objects with a tombstone that only the `leaving` site has, given the reports of all servers.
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
    let mut tombstones = merge_tombstones(statements.values());
    apply_tombstones(&mut reported_copies(statements), &mut tombstones);
    let kept =
        merge_tombstones(statements.iter().filter(|(site, _)| &***site != leaving).map(|(_, statement)| statement));
    tombstones.iter().any(|(site, tombstone)| kept.get(site).map(stamp_order) < Some(stamp_order(tombstone)))
}

pub(super) fn sole_copy(leaving: &str, statements: &Statements, read: &BTreeSet<SiteName>) -> Option<SiteCopy> {
    let mut copies = reported_copies(statements);
    let mut tombstones = merge_tombstones(statements.values());
    apply_tombstones(&mut copies, &mut tombstones);
    let mut before = winner(&assume_missing_winners_undone(copies.clone(), read))?.1.clone();
    copies.remove(leaving);
    let stays = winner(&copies).is_some_and(|(_, after)| after.stamp.hash == before.stamp.hash);
    // The version must exceed all tombstones, so that the copy also wins at its new site.
    let versions = tombstones.values().map(|tombstone| tombstone.version.saturating_add(1));
    before.stamp.version = versions.fold(before.stamp.version, i64::max);
    before.stamp.lost_to = None;
    (!stays).then_some(before)
}

pub(super) fn reported_copies(statements: &Statements) -> Copies {
    statements.iter().filter_map(|(site, statement)| Some((site.clone(), statement.copy.clone()?))).collect()
}
