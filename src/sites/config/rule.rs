//! Which copy of an object is in force: the most recently changed valid one that has never lost.

use std::{cmp::Reverse, collections::BTreeMap, fmt, sync::Arc};

use mcdns_model::{
    ObjectKey,
    report::SiteReport,
    site::{
        self, SiteName, StatementKey,
        config::{Key, ObjectStatement, SiteCopy, Stamp, Statement},
    },
};

/// The copies of one object.
pub(super) type Copies = BTreeMap<SiteName, SiteCopy>;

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

/// Marks the copies that tombstones refer to as lost, and returns those tombstones.
pub(super) fn apply_defeats<'a>(
    copies: &mut Copies,
    statements: impl Iterator<Item = &'a Arc<ObjectStatement>>,
) -> BTreeMap<SiteName, Stamp> {
    let mut applied = BTreeMap::new();
    for (site, defeat) in statements.flat_map(|statement| &statement.defeats) {
        if let Some(SiteCopy { stamp, .. }) = copies.get_mut(site)
            && stamp.lost_to.is_none()
            && (&stamp.hash, stamp.version) == (&defeat.hash, defeat.version)
        {
            stamp.clone_from(defeat);
            applied.insert(site.clone(), defeat.clone());
        }
    }
    applied
}

/// Returns the copy in force. An invalid one wins only if no other can, so that the engine reports its mistake.
pub(super) fn winner(copies: &Copies) -> Option<(&SiteName, &SiteCopy)> {
    let candidates = copies.iter().filter(|(_, copy)| copy.stamp.lost_to.is_none());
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
    let mut objects: BTreeMap<&ObjectKey, BTreeMap<SiteName, Arc<ObjectStatement>>> = BTreeMap::new();
    for (site, report) in reports {
        for (key, statement) in report.statements.iter().flat_map(|shard| shard.iter()) {
            if let StatementKey::Config(Key::Object(key)) = key
                && let site::Statement::Config(Statement::Object(statement)) = &**statement
            {
                objects.entry(key).or_default().insert(site.clone(), statement.clone());
            }
        }
    }
    objects.values().filter_map(|statements| sole_copy(leaving, statements)).collect()
}

pub(super) fn sole_copy(leaving: &str, statements: &BTreeMap<SiteName, Arc<ObjectStatement>>) -> Option<SiteCopy> {
    let mut copies = stated_copies(statements);
    apply_defeats(&mut copies, statements.values());
    let before = winner(&copies)?.1.clone();
    copies.remove(leaving);
    let stays = winner(&copies).is_some_and(|(_, after)| after.stamp.hash == before.stamp.hash);
    (!stays).then_some(before)
}

pub(super) fn stated_copies(statements: &BTreeMap<SiteName, Arc<ObjectStatement>>) -> Copies {
    statements.iter().filter_map(|(site, statement)| Some((site.clone(), statement.copy.clone()?))).collect()
}
