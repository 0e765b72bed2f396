//! Checks a presigned master file for expired signatures, and for a conflict with online signing.

use std::{
    collections::BTreeMap,
    time::{Duration, SystemTime},
};

use mcdns_config::DnssecSettings;
use mcdns_dns::OwnerName;
use mcdns_model::check::{Finding, Reason};
use mcdns_zone::assembly::ZoneContents;

use super::Reading;
use crate::inputs::{OpenError, context};

/// The zones that are signed online.
pub(crate) type Signing = BTreeMap<OwnerName, DnssecSettings>;

impl Reading {
    /// Rejects a presigned zone if online signing is also enabled for it, and otherwise reports expired signatures.
    pub(super) fn check_signatures(mut self, is_signed_online: bool, now: SystemTime) -> Self {
        let Some((seconds, record)) = self.zone.as_ref().and_then(ZoneContents::first_expiry) else { return self };
        let expiry = SystemTime::UNIX_EPOCH + Duration::from_secs(seconds.into());
        if is_signed_online {
            let message = "the file is already signed, and online signing would replace its signatures";
            let finding = Finding::new(Reason::AlreadySigned, message).field("serve.zones[].dnssec.enabled");
            let help = "remove dnssec from the settings of the zone, or use the file as it was before it was signed";
            self.signatures = Some(finding.at(record.file, 0, 0).help(help));
            self.zone = None;
        } else if expiry < now {
            let time = jiff::Timestamp::from_second(seconds.into()).unwrap_or_default();
            let message = format!("signatures have expired, first at {} on {time}", record.owner);
            let finding = Finding::new(Reason::SignaturesExpired, message);
            let help = "sign the file again; until then, validating resolvers reject these answers";
            self.signatures = Some(finding.at(record.file, record.line, record.column).help(help));
        } else {
            self.expiry = Some(expiry);
        }
        self
    }
}

/// Fails if online signing is enabled for a presigned file. mcdns cannot choose between the two sets of keys, because
/// it does not know which the parent zone trusts.
pub(crate) fn ensure_signable(findings: &[Finding]) -> Result<(), OpenError> {
    let Some(finding) = findings.iter().find(|one| one.reason == Reason::AlreadySigned) else { return Ok(()) };
    Err(std::io::Error::other(finding.to_string())).map_err(context("a zone cannot be signed online"))
}
