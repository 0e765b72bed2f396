//! Computes a digest of each server's configuration.
//!
//! The publishing lease lets one linked site at a time write to a provider. A site that takes it over may lack the last
//! report of another site. The lease records these digests, so the new holder can tell whether it has missed a change
//! of configuration. A digest is the sum of the hashes of a report's *statements*, the keyed items that each carry one
//! object, cordon or dynamic record.

use mcdns_model::{
    NamespacedName, ObjectKey, ResourceKind,
    collections::SortedMap,
    site::{SiteName, Statement, StatementKey, config, operations, records},
};

/// The digests of the configuration objects, cordons and dynamic records in each server's report.
#[derive(Debug, Default)]
pub struct Digests(SortedMap<SiteName, Digest>);

#[derive(Debug, Default)]
struct Digest {
    /// The hash and the policy version of each statement, from [`hash_and_version`].
    parts: SortedMap<StatementKey, (u32, i64)>,
    /// The wrapping sum of the hashes of objects and cordons. A sum can be updated one statement at a time.
    objects: u32,
    /// The same sum for dynamic records.
    records: u32,
    newest_policy: i64,
}

impl Digests {
    /// Returns a site's values for the publishing lease: the digest of its objects and cordons, the highest version
    /// that any of its policies has had, and the digest of its dynamic records.
    pub fn of(&self, site: &str) -> (u32, i64, u32) {
        self.0.get(site).map_or_default(|digest| (digest.objects, digest.newest_policy, digest.records))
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
        let digest = self.0.entry(site.clone()).or_default();
        let part = statement.and_then(|statement| hash_and_version(key, statement));
        let before = digest.parts.remove(key).unwrap_or_default().0;
        let (hash, version) = part.unwrap_or_default();
        let sum = if matches!(key, StatementKey::Record(_)) { &mut digest.records } else { &mut digest.objects };
        *sum = sum.wrapping_sub(before).wrapping_add(hash);
        digest.newest_policy = digest.newest_policy.max(version);
        digest.parts.extend(part.map(|part| (key.clone(), part)));
    }
}

/// Returns the hash of a statement and, for a policy, its version (otherwise 0). Returns `None`
/// for acknowledgements and progress, which change without any action by an operator.
fn hash_and_version(key: &StatementKey, statement: &Statement) -> Option<(u32, i64)> {
    let (text, version) = match statement {
        Statement::Config(config::Statement::Object(object)) => {
            let config::SiteCopy { content, stamp, .. } = object.copy.as_ref()?;
            let is_policy = content.key.kind == ResourceKind::TrafficPolicy;
            (serde_json::to_vec(&(key, &stamp.hash)), if is_policy { stamp.version } else { 0 })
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

/// 32-bit FNV-1a. Sites compare the results, so the algorithm must be the same in all releases.
pub(crate) fn stable_hash(text: &[u8]) -> u32 {
    text.iter().fold(0x811c_9dc5, |hash, &octet| (hash ^ u32::from(octet)).wrapping_mul(0x0100_0193))
}
