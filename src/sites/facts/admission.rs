//! What an agent may report. Servers trust each other.

use mcdns_model::{
    Scope,
    check::shorten,
    report::{Entry, SiteReport},
    site::{Link, SiteRole},
};

/// The most exports of an agent. Every server states the age of each in its own report.
const MAX_EXPORTS: usize = 50_000;
/// The longest digest of a registry, which servers repeat too.
const MAX_DIGEST: usize = 64;

/// Checks a report against the link of its site, and says why it is refused.
pub fn admit(link: &Link, report: &SiteReport) -> Result<(), String> {
    if link.role == SiteRole::Server {
        return Ok(());
    }
    if report.statements.iter().any(|statements| !statements.is_empty()) {
        return Err("it has configuration, operations or records, which only a server may state".to_owned());
    }
    if report.site.iter().flat_map(|header| &header.registries).any(|one| one.servers.len() > MAX_DIGEST) {
        return Err("it has an invalid digest of Nacos servers".to_owned());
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
        exports += if let Entry::Exporter(exporter) = &**entry { exporter.exports.len().max(1) } else { 1 };
    }
    if exports > MAX_EXPORTS {
        return Err(format!("it has {exports} names and objects, and an agent may have {MAX_EXPORTS}"));
    }
    Ok(())
}
