//! Builds the status that `mcdns dnssec status` shows.

use jiff::Timestamp;
use mcdns_config::KeyType;
use mcdns_dns::{RecordType, display_rdata};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Phase, SignedZone, signer::encode};
use crate::{lock, store::Storage as _};

/// The keys of a zone that is signed online.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct DnssecStatus {
    /// The apex.
    pub zone: String,
    /// The Secret or file with the keys.
    pub storage: String,
    /// The current key, then the new one of a rollover. Empty if they could not be read.
    pub keys: Vec<KeyStatus>,
    /// The record that the parent zone should have now, as a line of a master file.
    pub ds: Option<String>,
    /// The rollover in progress.
    pub rollover: Option<RolloverStatus>,
    /// What happens next, or what an operator has to do.
    pub summary: String,
    /// Why the keys cannot be read, written or used, or the parent cannot be asked.
    pub problem: Option<String>,
}

/// The public part of a key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct KeyStatus {
    /// Its key tag.
    pub tag: u16,
    /// As in the settings.
    #[schema(value_type = String)]
    pub algorithm: KeyType,
    /// RFC 3339.
    pub created: String,
    /// The RDATA of its DNSKEY record.
    pub dnskey: String,
    /// The RDATA of its DS record, with SHA-256.
    pub ds: String,
}

/// A rollover in progress.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RolloverStatus {
    /// What it waits for.
    pub phase: Phase,
    /// Unix time.
    pub started: u64,
    /// When the wait ends, as Unix time; absent while it depends on the parent.
    pub until: Option<u64>,
}

impl SignedZone {
    /// The state of its keys, as this replica last read them.
    pub fn status(&self) -> DnssecStatus {
        let mut status = DnssecStatus {
            zone: self.store().apex.to_string(),
            storage: self.store().to_string(),
            keys: Vec::new(),
            ds: None,
            rollover: None,
            summary: "there are no keys, so validating resolvers get SERVFAIL".to_owned(),
            problem: self.store().problem().or_else(|| lock(&self.parent_problem).clone()),
        };
        status.problem = status.problem.or_else(|| Some(self.exchange.findings().pop()?.message.clone()));
        let Some((keys, signer)) = self.loaded() else { return status };
        status.keys.extend(keys.all().zip(&signer.keys).map(|(key, loaded)| KeyStatus {
            tag: loaded.ds.key_tag(),
            algorithm: key.algorithm,
            created: show(key.created),
            dnskey: display_rdata(RecordType::DNSKEY, &encode(&loaded.dnskey)),
            ds: display_rdata(RecordType::DS, &encode(&loaded.ds)),
        }));
        let wanted = &status.keys[usize::from(keys.wants_new_ds())];
        status.ds = Some(format!("{} IN DS {}", self.store().apex.fqdn(), wanted.ds));
        status.rollover = keys.rollover.as_ref().map(|rollover| RolloverStatus {
            phase: rollover.phase,
            started: rollover.key.created,
            until: (rollover.phase != Phase::AwaitingDs && !keys.suspended).then_some(rollover.until),
        });
        let peers = self.keeper.peers();
        let lagging = if self.store().may_write() { peers.lagging(&keys).join(", ") } else { String::new() };
        status.summary = match keys.rollover.as_ref().map(|rollover| (rollover.phase, show(rollover.until))) {
            Some(_) if !lagging.is_empty() => {
                format!("rollover: waiting for the new key to reach site {lagging}; do not change the DS")
            }
            Some(_) if keys.suspended => "rollover: waiting for the coordinator; do not change the DS".to_owned(),
            None if !keys.additional.is_empty() => {
                "signed with the keys of several sites; a rollover replaces them with one".to_owned()
            }
            None if keys.key.algorithm == self.settings.algorithm => "signed".to_owned(),
            None => format!("signed; a rollover would change the algorithm to {}", self.settings.algorithm.as_str()),
            Some((Phase::Publishing, until)) => {
                format!("rollover: caches learn the new key until {until}; keep the old DS")
            }
            Some((Phase::AwaitingDs, _)) => {
                format!("rollover: replace the DS at the parent with that of key {}", wanted.tag)
            }
            Some((Phase::Retiring, until)) => {
                format!("rollover: the parent has the new DS; the old key is removed at {until}")
            }
        };
        status
    }
}

fn show(unix: u64) -> String {
    let time = i64::try_from(unix).ok().and_then(|seconds| Timestamp::from_second(seconds).ok());
    time.unwrap_or(Timestamp::MAX).to_string()
}
