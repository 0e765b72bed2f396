//! The name and the content of the lease record.
//!
//! The record is `_mcdns-lease-HASH.ZONE`, where the hash depends on the publisher's `manager`. Its value is a
//! `LeaseRecord` in JSON. Webhook providers differ in how they treat quotes and long strings, so they get the JSON in
//! Base64, split into numbered TXT values (`00:…`, `01:…`).
//!
//! The lease names the one linked site that may publish the zone, the *holder*. Sites send each other *reports* of
//! their clusters and configuration. The lease lists the versions of the reports that have been published, so that the
//! next holder does not overwrite them with older data. Each link of a site has an *epoch*, a number that is higher for
//! later links. An *agent* is a site that only reports its clusters.

use std::collections::{BTreeMap, BTreeSet};

use data_encoding::{BASE64, HEXLOWER};
use mcdns_dns::{OwnerName, RecordType, Ttl};
use mcdns_model::{
    collections::{SortedMap, SortedSet},
    site::SiteName,
};
use mcdns_plan::{Content, ManagerId, RecordSet};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// Starts the label of every lease record.
const LABEL_PREFIX: &str = "_mcdns-lease-";
const TTL: Ttl = 10;
/// The octets in one record of [`to_txt_parts`].
const PART: usize = 180;

/// The digest of a server's configuration, the version of its most recently edited TrafficPolicy, and the digest of its
/// dynamic records.
pub type ConfigDigest = (u32, i64, u32);

/// The content of a lease, stored as JSON. The field names differ from those of SkyDNS records, so that CoreDNS serves
/// nothing for a lease in etcd.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LeaseRecord {
    /// The site that publishes.
    pub holder: SiteName,
    /// Rises with every write.
    pub counter: u64,
    /// Distinguishes the holder's processes, so that no two write the same value.
    pub writer: u32,
    /// At providers without conditional writes, only a designated site, the coordinator, publishes. This number
    /// increases with each change of coordinator, so that a former coordinator can detect its replacement.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub coordinator_term: Option<u64>,
    /// The number of servers that the holder is in contact with, including itself.
    pub hears: usize,
    /// Asks a healthy site to take over. Set if the holder's record changes fail, or if its data is incomplete because
    /// it is missing another site's link or report.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub failing: bool,
    /// The sites that may hold the lease, with the epochs of their links.
    pub sites: BTreeMap<SiteName, u64>,
    /// The highest epoch that `sites` ever had. A site with a higher one was linked later, and may hold the lease too.
    pub newest_epoch: u64,
    /// The newest reports that may have been published.
    pub reports: SortedMap<SiteName, ReportVersion>,
    /// The configuration digest of each server, as of `reports`.
    #[serde(default, skip_serializing_if = "SortedMap::is_empty")]
    pub configs: SortedMap<SiteName, ConfigDigest>,
    /// The sites that were restored from a backup older than their last published report. A site stays listed until it
    /// has read all its clusters again.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub restored: BTreeSet<SiteName>,
    /// A summary of the agents that are left out of `reports` to limit the size of the lease.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub other_agents: Option<OtherAgents>,
    /// The highest epoch of the servers and agents whose records may be published.
    #[serde(default)]
    pub linked_epoch: u64,
    /// IDs of the provider's health checks that a writer may be about to delete. No record may use them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub retired: BTreeSet<String>,
}

/// The epoch and the sequence number of a site report, and whether the site may have published changes that it has not
/// reported yet.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ReportVersion(pub u64, pub u64, pub bool);

/// Summarises the reports of many agents.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct OtherAgents {
    /// The highest sequence number among these reports.
    pub sequence: u64,
    /// The digest of all names and versions; `None` if the holder does not know them all.
    pub digest: Option<u32>,
}

impl OtherAgents {
    /// Summarises these report versions; `None` if there are none.
    pub(super) fn of(reports: &SortedMap<SiteName, ReportVersion>) -> Option<Self> {
        let sequence = reports.values().map(|version| version.1).max()?;
        let digest = Sha256::digest(serde_json::to_vec(reports).unwrap_or_default());
        Some(Self { sequence, digest: digest.first_chunk().copied().map(u32::from_be_bytes) })
    }
}

impl ReportVersion {
    /// The same version without the flag for unreported changes.
    pub(super) fn reported(self) -> Self {
        Self(self.0, self.1, false)
    }
}

impl LeaseRecord {
    /// Reads a stored value; `None` if it is damaged.
    pub fn parse(value: &[u8]) -> Option<Self> {
        serde_json::from_slice(value).ok()
    }

    pub(super) fn encode(&self) -> String {
        // Serialising these fields cannot fail.
        serde_json::to_string(self).unwrap_or_default()
    }

    pub(super) fn admits(&self, site: &str, epoch: u64) -> bool {
        epoch > self.newest_epoch || self.sites.get(site).is_some_and(|listed| epoch >= *listed)
    }

    /// Merges in an earlier value of the lease, in case the provider was restored from a backup.
    pub(super) fn merge(&mut self, earlier: Self) {
        if self.counter < earlier.counter {
            self.retired.extend(earlier.retired);
            self.restored.extend(earlier.restored);
            self.linked_epoch = self.linked_epoch.max(earlier.linked_epoch);
        }
        self.newest_epoch = self.newest_epoch.max(earlier.newest_epoch);
        for (site, version) in earlier.reports {
            if self.reports.get(&site).is_none_or(|read| *read < version.reported()) {
                self.configs.extend(earlier.configs.get(&site).map(|config| (site.clone(), *config)));
                self.reports.insert(site, version);
            }
        }
    }
}

/// The name of a manager's lease record in a zone; `None` if the apex is too long for another label.
pub fn record_name(manager: &ManagerId, apex: &OwnerName) -> Option<OwnerName> {
    let hash = HEXLOWER.encode(&Sha256::digest(manager.as_str())[..4]);
    apex.child(format!("{LABEL_PREFIX}{hash}").as_bytes()).ok()
}

/// Whether this may be the label of any manager's lease record.
pub fn is_lease_label(label: &[u8]) -> bool {
    label.starts_with(LABEL_PREFIX.as_bytes())
}

/// A value as one TXT record.
pub fn to_txt(value: &[u8]) -> RecordSet {
    let string = |chunk: &[u8]| [&[u8::try_from(chunk.len()).unwrap_or(u8::MAX)], chunk].concat();
    RecordSet::data(RecordType::TXT, TTL, [value.chunks(u8::MAX.into()).flat_map(string).collect()])
}

/// The inverse of [`to_txt`]. If the set has several records, they are concatenated, and the result fails to parse as a
/// lease.
pub fn from_txt(set: &RecordSet) -> Vec<u8> {
    let mut value = Vec::new();
    let Content::Data(records) = &set.content else { return value };
    for record in records {
        let mut rest = &**record;
        while let Some((string, next)) =
            rest.split_first().and_then(|(length, rest)| rest.split_at_checked(usize::from(*length)))
        {
            value.extend_from_slice(string);
            rest = next;
        }
    }
    value
}

/// A value as numbered TXT records, for providers that may not preserve quotes or records of several strings.
pub fn to_txt_parts(value: &[u8]) -> RecordSet {
    let parts = value.chunks(PART).enumerate().map(|(index, part)| {
        let text = format!("{index:02}:{}", BASE64.encode(part));
        [u8::try_from(text.len()).unwrap_or(u8::MAX)].into_iter().chain(text.into_bytes()).collect()
    });
    RecordSet::data(RecordType::TXT, TTL, parts)
}

/// The inverse of [`to_txt_parts`]. A TXT value that cannot be decoded is copied unchanged, so that the result fails to
/// parse as a lease.
pub fn from_txt_parts(set: &RecordSet) -> Vec<u8> {
    let Content::Data(records) = &set.content else { return Vec::new() };
    let parts: SortedSet<&[u8]> = records.iter().filter_map(|record| record.get(1..)).collect();
    let decode = |part: &[u8]| BASE64.decode(part.get("00:".len()..)?).ok();
    parts.into_iter().flat_map(|part| decode(part).unwrap_or_else(|| part.to_vec())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_format_is_stable_and_may_grow() {
        let text = r#"{"holder":"a","counter":7,"writer":1,"hears":2,"sites":{"a":3},"newestEpoch":4,"reports":{"a":[3,9,true]},"configs":{"a":[5,6,2]},"otherAgents":{"sequence":8,"digest":1},"linkedEpoch":3}"#;
        let newer = text.replacen('{', r#"{"more":[],"#, 1);
        assert_eq!(LeaseRecord::parse(newer.as_bytes()).unwrap().encode(), text);
        let name = record_name(&"prod".parse().unwrap(), &"example.com".parse().unwrap()).unwrap();
        assert_eq!(name.to_string(), "_mcdns-lease-6754af96.example.com");
        let long = text.repeat(9);
        assert_eq!(from_txt(&to_txt(long.as_bytes())), long.as_bytes());
        assert_eq!(from_txt_parts(&to_txt_parts(long.as_bytes())), long.as_bytes());
        assert_eq!(from_txt(&to_txt_parts(b"{}")), b"00:e30=");
    }
}
