//! Summarises each server's configuration, so that the holder of a publishing lease can tell whether it lacks a change.

use std::collections::BTreeMap;

use mcdns_model::{
    NamespacedName, ObjectKey, ResourceKind,
    site::{SiteName, Statement, StatementKey, config, operations, records},
};

/// The digests of the configuration objects, cordons and dynamic records that each server states.
#[derive(Debug, Default)]
pub struct Digests(BTreeMap<SiteName, Digest>);

#[derive(Debug, Default)]
struct Digest {
    /// The hash of each statement and, for a policy that has not lost, its version.
    parts: BTreeMap<StatementKey, (u32, i64)>,
    objects: u32,
    records: u32,
    newest_policy: i64,
}

impl Digests {
    /// The digest of a site's objects and cordons, the highest version that any of its policies has had, and the digest of
    /// its dynamic records.
    pub fn of(&self, site: &str) -> (u32, i64, u32) {
        self.0.get(site).map(|digest| (digest.objects, digest.newest_policy, digest.records)).unwrap_or_default()
    }

    /// The highest version of a policy at any site.
    pub fn policy_version(&self, policy: &NamespacedName) -> Option<i64> {
        let key = ObjectKey::host(ResourceKind::TrafficPolicy, &policy.namespace, &policy.name);
        let key = StatementKey::Config(config::Key::Object(key));
        self.0.values().filter_map(|digest| Some(digest.parts.get(&key)?.1)).max()
    }

    pub(crate) fn clear(&mut self, site: &str) {
        self.0.remove(site);
    }

    pub(crate) fn set(&mut self, site: &SiteName, key: &StatementKey, statement: Option<&Statement>) {
        let (digest, part) = (self.0.entry(site.clone()).or_default(), statement.and_then(|one| part(key, one)));
        let (before, (hash, version)) = (digest.parts.remove(key).unwrap_or_default().0, part.unwrap_or_default());
        let sum = if matches!(key, StatementKey::Record(_)) { &mut digest.records } else { &mut digest.objects };
        *sum = sum.wrapping_sub(before).wrapping_add(hash);
        digest.newest_policy = digest.newest_policy.max(version);
        digest.parts.extend(part.map(|part| (key.clone(), part)));
    }
}

/// `None` for acknowledgements and progress, which change without an operator.
fn part(key: &StatementKey, statement: &Statement) -> Option<(u32, i64)> {
    let (text, version) = match statement {
        Statement::Config(config::Statement::Object(object)) => {
            let config::SiteCopy { content, stamp, .. } = object.copy.as_ref()?;
            let counts = content.key.kind == ResourceKind::TrafficPolicy && stamp.lost_to.is_none();
            (serde_json::to_vec(&(key, &stamp.hash)), if counts { stamp.version } else { 0 })
        }
        Statement::Operation(operations::Statement::Order(order, _)) => (serde_json::to_vec(&(key, &order.reason)), 0),
        Statement::Operation(operations::Statement::Annotation(state)) if state.cordoned => {
            (serde_json::to_vec(key), 0)
        }
        Statement::Record(records::Statement::Entry(entry)) if entry.content.is_some() => (serde_json::to_vec(key), 0),
        _ => return None,
    };
    Some((stable_hash(&text.ok()?), version))
}

/// FNV-1a, because all releases must compute the same.
pub(crate) fn stable_hash(text: &[u8]) -> u32 {
    text.iter().fold(0x811c_9dc5, |hash, &octet| (hash ^ u32::from(octet)).wrapping_mul(0x0100_0193))
}
