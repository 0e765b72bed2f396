//! Validates the report of an agent.
//!
//! Servers trust each other, but an agent may report only the clusters and namespaces that its Site object lists, and
//! no configuration. A report that exceeds these limits, or the size limits below, is refused as a whole.
//!
//! An *entry* of a report describes one object in the site's clusters, and a *shard* is one of the pieces in which the
//! report is stored.

use std::sync::Arc;

use mcdns_model::{
    Scope,
    check::shorten,
    report::SiteReport,
    site::{Link, SiteRole, Statement, StatementKey, facts},
};

use crate::report::{ENTRIES_PER_SHARD, MAX_AGENT_EXPORTS, MAX_HISTORY, export_count, shard_limit};

/// The limit of entries that an agent's report may list as removed in a mass deletion.
const MAX_LOST: usize = 4 * MAX_AGENT_EXPORTS;

/// Checks a report against `link`, the contents of its author's Site object. The error is the reason for the refusal.
pub fn admit(link: &Link, report: &SiteReport) -> Result<(), String> {
    if link.role == SiteRole::Server {
        return Ok(());
    }
    let is_loss = |(key, statement): (&StatementKey, &Arc<Statement>)| {
        matches!(
            (key, &**statement),
            (StatementKey::Fact(facts::Key::Lost(_)), Statement::Fact(facts::Statement::LostAt(_)))
        )
    };
    if !report.statements.iter().all(|statements| statements.iter().all(is_loss)) {
        return Err("it has configuration, operations or records, which only a server may state".to_owned());
    }
    // When the agent is rebuilt, servers copy its history of versions and the keys of its lost entries into their own
    // reports, so both need a limit.
    let lost: usize = report.statements.iter().map(|statements| statements.len()).sum();
    if report.losses.history.len() > MAX_HISTORY || lost > MAX_LOST {
        return Err("its history of losses is too long; delete the SiteReport objects at that site".to_owned());
    }
    for scope in report.scopes.keys() {
        if let Scope::Member(cluster) = scope
            && !link.clusters.contains(cluster)
        {
            return Err(format!(
                "it speaks for cluster {}, which spec.clusters of the Site does not list",
                shorten(cluster)
            ));
        }
    }
    let mut exports = 0;
    for (key, entry) in report.shards.iter().flat_map(|shard| shard.iter()) {
        if let Some(violation) = entry.violation(key, link) {
            return Err(format!("its entry for {} {violation}", shorten(&key.to_string())));
        }
        exports += export_count(entry);
    }
    if exports > MAX_AGENT_EXPORTS {
        return Err(format!("it has {exports} names and objects, and an agent may have {MAX_AGENT_EXPORTS}"));
    }
    Ok(())
}

/// Names the size limit of which a report uses 80% or more, if any.
pub(crate) fn near_limit(role: SiteRole, report: &SiteReport) -> Option<String> {
    let check = |used: usize, limit: usize, unit| (used * 5 >= limit * 4).then(|| format!("{limit} {unit}"));
    let sizes = report.shards.iter().map(|shard| shard.len()).chain(report.statements.iter().map(|shard| shard.len()));
    let agent_shards = if role == SiteRole::Agent { &report.shards[..] } else { &[] };
    let agent_entries = agent_shards.iter().flat_map(|shard| shard.values());
    check(sizes.sum(), shard_limit(role) * ENTRIES_PER_SHARD, "entries")
        .or_else(|| check(agent_entries.map(|entry| export_count(entry)).sum(), MAX_AGENT_EXPORTS, "names and objects"))
}
