//! Tells a server that has missed versions how an entry left a report.
//!
//! The report itself names its sudden losses, for the versions that it descends from. A rebuilt or restored site has
//! forgotten some versions, so each server that sees this happen states the keys in the last of them.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_model::{
    ObjectKey,
    report::SiteReport,
    site::{
        self, SiteName, StatementKey,
        facts::{Key, Statement},
    },
};

use super::hash;
use crate::Roster;

/// The number of statements about a forgotten version. One might not fit into a shard.
const PARTS: u32 = 8;

/// How an entry left a report.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Fate {
    Deleted,
    /// With many others, in this version.
    Lost(u64),
    Unknown,
}

/// What all reports say about the losses of one site.
pub(super) struct Witnesses<'a> {
    pub(super) roster: &'a Roster,
    pub(super) site: &'a SiteName,
    pub(super) report: &'a SiteReport,
}

impl<'a> Witnesses<'a> {
    /// Returns the fate of an entry that the report lacks, and had in the version `seen`.
    pub(super) fn fate(&self, key: &ObjectKey, seen: Option<u64>) -> Fate {
        let Some(seen) = seen else { return Fate::Unknown };
        if self.report.losses.descends_from(seen) {
            return match stated(self.report, &StatementKey::Fact(Key::Lost(key.clone()))) {
                Some(Statement::LostAt(sequence)) => Fate::Lost(*sequence),
                _ => Fate::Deleted,
            };
        }
        let hash = hash(key);
        let was_gone = self.statements(Key::Forgotten(self.site.clone(), hash % PARTS)).any(|statement| {
            matches!(statement, Statement::Forgotten { losses, keys } if losses.descends_from(seen) && !keys.contains(&hash))
        });
        if was_gone { Fate::Deleted } else { Fate::Unknown }
    }

    /// Returns the checksums under which servers hold an entry that they saw no earlier than in the version `known`.
    pub(super) fn holds(&self, key: &ObjectKey, known: Option<u64>) -> impl Iterator<Item = &'a str> {
        self.statements(Key::Held(self.site.clone(), key.clone())).filter_map(move |statement| match statement {
            Statement::Held { checksum, seen, .. } if *seen >= known => Some(checksum.as_str()),
            _ => None,
        })
    }

    fn statements(&self, key: Key) -> impl Iterator<Item = &'a Statement> {
        let reports = self.roster.servers().filter_map(|(_, peer)| peer.report.as_ref());
        let key = StatementKey::Fact(key);
        reports.chain(self.roster.own_report()).filter_map(move |report| stated(report, &key))
    }
}

/// Returns the statements about a version that its site has forgotten.
pub(super) fn describe(report: &SiteReport) -> BTreeMap<u32, Statement> {
    let lost = report.statements.iter().flat_map(|shard| shard.keys()).filter_map(|key| match key {
        StatementKey::Fact(Key::Lost(key)) => Some(key),
        _ => None,
    });
    let all: BTreeSet<u32> = report.shards.iter().flat_map(|shard| shard.keys()).chain(lost).map(hash).collect();
    let part = |part| {
        let keys = Arc::new(all.iter().copied().filter(|hash| hash % PARTS == part).collect());
        (part, Statement::Forgotten { losses: report.losses.clone(), keys })
    };
    (0..PARTS).map(part).collect()
}

fn stated<'a>(report: &'a SiteReport, key: &StatementKey) -> Option<&'a Statement> {
    match &**report.statement(key)? {
        site::Statement::Fact(statement) => Some(statement),
        _ => None,
    }
}
