//! Decides whether an object that is missing from another site's report was deleted normally, or lost in a mass
//! deletion.
//!
//! Each version of a report has one *entry* per object. A server that has missed versions sees many entries vanish at
//! once, and cannot tell why from the difference alone. Normally the report answers the question, because it lists the
//! entries that it lost in a mass deletion. A rebuilt or restored site has forgotten that history. Each server that
//! observes this reports the keys in the last forgotten version. An entry that was already missing from that version
//! was deleted.

use std::sync::Arc;

use mcdns_model::{
    ObjectKey,
    collections::{SortedMap, SortedSet},
    report::SiteReport,
    site::{
        self, SiteName, StatementKey,
        facts::{Key, Statement},
    },
};

use super::hash;
use crate::Roster;

/// The summary of a forgotten version is split into this many parts, so that each fits into one SiteReport object.
const PARTS: u32 = 8;

/// Why an entry is missing from a report.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RemovalCause {
    /// It was deleted normally.
    Deleted,
    /// It disappeared with many others, in the version with this sequence number.
    Lost(u64),
    /// No report shows what happened.
    Unknown,
}

/// The information in all reports about the missing entries of one site.
pub(super) struct LossEvidence<'a> {
    pub(super) roster: &'a Roster,
    pub(super) site: &'a SiteName,
    pub(super) report: &'a SiteReport,
}

impl<'a> LossEvidence<'a> {
    /// Returns why an entry is missing. `seen` is the last version in which this server saw it.
    pub(super) fn removal_cause(&self, key: &ObjectKey, seen: Option<u64>) -> RemovalCause {
        let Some(seen) = seen else { return RemovalCause::Unknown };
        if self.report.losses.descends_from(seen) {
            return match fact_statement(self.report, &StatementKey::Fact(Key::Lost(key.clone()))) {
                Some(Statement::LostAt(sequence)) => RemovalCause::Lost(*sequence),
                _ => RemovalCause::Deleted,
            };
        }
        let hash = hash(key);
        let was_gone = self.statements(Key::Forgotten(self.site.clone(), hash % PARTS)).any(|statement| {
            matches!(statement, Statement::Forgotten { losses, keys } if losses.descends_from(seen) && !keys.contains(&hash))
        });
        if was_gone { RemovalCause::Deleted } else { RemovalCause::Unknown }
    }

    /// Returns the checksum of each server's hold that contains an entry, if that server last saw the entry in the
    /// version `known` or later.
    pub(super) fn holds(&self, key: &ObjectKey, known: Option<u64>) -> impl Iterator<Item = &'a str> {
        self.statements(Key::Held(self.site.clone(), key.clone())).filter_map(move |statement| match statement {
            Statement::Held { checksum, seen, .. } if *seen >= known => Some(checksum.as_str()),
            _ => None,
        })
    }

    /// Returns the value of this key in each server's report, including this site's.
    fn statements(&self, key: Key) -> impl Iterator<Item = &'a Statement> {
        let reports = self.roster.servers().filter_map(|(_, peer)| peer.report.as_ref());
        let key = StatementKey::Fact(key);
        reports.chain(self.roster.own_report()).filter_map(move |report| fact_statement(report, &key))
    }
}

/// Summarises a version that its site has forgotten: its history, and the hashes of its keys.
pub(super) fn summarize_forgotten(report: &SiteReport) -> SortedMap<u32, Statement> {
    let lost = report.statements.iter().flat_map(|shard| shard.keys()).filter_map(|key| match key {
        StatementKey::Fact(Key::Lost(key)) => Some(key),
        _ => None,
    });
    let all: SortedSet<u32> = report.shards.iter().flat_map(|shard| shard.keys()).chain(lost).map(hash).collect();
    let part = |part| {
        let keys = Arc::new(all.iter().copied().filter(|hash| hash % PARTS == part).collect());
        (part, Statement::Forgotten { losses: report.losses.clone(), keys })
    };
    (0..PARTS).map(part).collect()
}

fn fact_statement<'a>(report: &'a SiteReport, key: &StatementKey) -> Option<&'a Statement> {
    match &**report.statement(key)? {
        site::Statement::Fact(statement) => Some(statement),
        _ => None,
    }
}
