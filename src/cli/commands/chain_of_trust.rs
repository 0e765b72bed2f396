//! The part of `mcdns check --delegation` that follows the DS of the parent to the signatures of each server (RFC 4035
//! section 5). The parent's own signatures are not verified.

use std::net::SocketAddr;

use anyhow::{Result, ensure};
use hickory_proto::{
    dnssec::{
        DigestType, Verifier as _,
        rdata::{DNSKEY, DS, RRSIG},
    },
    op::ResponseCode,
    rr::{DNSClass, Name, Record, RecordData, RecordType},
};
use mcdns_admin::answer::mnemonic;
use mcdns_dns::OwnerName;
use mcdns_model::check::{Finding, FindingCode, Severity};

use super::dns_client;

/// The DNSKEY and SOA RRsets at a server, with their signatures.
pub(super) struct ApexRecords(Vec<Record>);

pub(super) async fn query_parent(server: SocketAddr, apex: Name) -> Result<Vec<DS>> {
    Ok(data(&records(server, &apex, RecordType::DS).await?).cloned().collect())
}

pub(super) async fn query_server(server: SocketAddr, apex: Name) -> Result<ApexRecords> {
    Ok(ApexRecords(
        [records(server, &apex, RecordType::DNSKEY).await?, records(server, &apex, RecordType::SOA).await?].concat(),
    ))
}

async fn records(server: SocketAddr, apex: &Name, record_type: RecordType) -> Result<Vec<Record>> {
    let answer = dns_client::query_signed(server, apex, record_type).await?;
    let code = answer.metadata.response_code;
    ensure!(code == ResponseCode::NoError, "it answers a query for {record_type} with {}", mnemonic(code));
    Ok(answer.answers.into_iter().filter(|record| record.name == *apex).collect())
}

fn data<'r, T: RecordData + 'r>(records: &'r [Record]) -> impl Iterator<Item = &'r T> {
    records.iter().filter_map(|record| T::try_borrow(&record.data))
}

/// Checks a signed zone: each set of DS records must validate each server.
pub(super) fn verify(
    apex: &OwnerName,
    name: &Name,
    parents: &[(String, Result<Vec<DS>>)],
    servers: &[(String, Result<ApexRecords>)],
) -> Vec<Finding> {
    let now = u32::try_from(mcdns_runtime::now().0 / 1000).unwrap_or(u32::MAX);
    let anchors: Vec<_> =
        parents.iter().filter_map(|(_, response)| response.as_ref().ok()).filter(|all| !all.is_empty()).collect();
    let mut findings = Vec::new();
    if anchors.is_empty() && parents.iter().any(|(_, response)| response.is_ok()) {
        let message = format!("{apex} is signed, but its parent has no DS, so resolvers do not validate it");
        let finding = Finding::new(FindingCode::DelegationChain, message);
        findings.push(Finding {
            severity: Severity::Warning,
            ..finding.help("give the parent what `mcdns dnssec ds` prints")
        });
    }
    for (server, response) in servers {
        let problem = match response {
            Ok(response) if anchors.is_empty() => response.problem(name, None, now),
            Ok(response) => anchors.iter().find_map(|anchor| response.problem(name, Some(anchor), now)),
            Err(error) => Some(format!("{error:#}")),
        };
        let help =
            "compare the DS at the parent with `mcdns dnssec ds`, and check the keys and the clock of this server";
        findings.extend(problem.map(|problem| {
            let finding = Finding::new(FindingCode::DelegationChain, format!("{apex} does not validate: {problem}"));
            finding.about(format!("server {server}")).help(help)
        }));
    }
    findings
}

/// Whether a DS refers to a key of the zone `name`.
pub(super) fn matches(name: &Name, ds: &DS, key: &DNSKEY) -> bool {
    !matches!(ds.digest_type(), DigestType::Unknown(_)) && ds.covers(name, key).unwrap_or(false)
}

impl ApexRecords {
    pub(super) fn keys(&self) -> impl Iterator<Item = &DNSKEY> {
        data(&self.0)
    }

    pub(super) fn has_keys(&self) -> bool {
        self.keys().next().is_some()
    }

    /// Describes where the chain of trust breaks, if it does. Without an `anchor`, any key may sign the DNSKEY RRset.
    fn problem(&self, name: &Name, anchor: Option<&[DS]>, now: u32) -> Option<String> {
        let keys: Vec<&DNSKEY> = data(&self.0).collect();
        let is_anchored = |key: &&DNSKEY| anchor.is_none_or(|anchor| anchor.iter().any(|ds| matches(name, ds, key)));
        let anchored: Vec<_> = keys.iter().copied().filter(is_anchored).collect();
        if keys.is_empty() {
            Some("it has no DNSKEY, unlike other servers".to_owned())
        } else if anchored.is_empty() {
            let tags: Vec<_> = anchor.into_iter().flatten().map(|ds| ds.key_tag().to_string()).collect();
            Some(format!("it has no key that matches the DS of the parent (key tag {})", tags.join(", ")))
        } else {
            self.signature_problem(name, RecordType::DNSKEY, &anchored, now)
                .or_else(|| self.signature_problem(name, RecordType::SOA, &keys, now))
        }
    }

    /// Describes the problem if an RRset has no currently valid signature from any of `keys`.
    fn signature_problem(&self, name: &Name, record_type: RecordType, keys: &[&DNSKEY], now: u32) -> Option<String> {
        let rrset = || self.0.iter().filter(|record| record.record_type() == record_type);
        let verifies = |signature: &&RRSIG| {
            signature.input().type_covered == record_type
                && keys.iter().any(|key| key.verify_rrsig(name, DNSClass::IN, signature, rrset()).is_ok())
        };
        let valid: Vec<&RRSIG> = data(&self.0).filter(verifies).collect();
        let is_current =
            |one: &&RRSIG| (one.input().sig_inception.get()..=one.input().sig_expiration.get()).contains(&now);
        let why = if valid.is_empty() {
            "no valid signature"
        } else {
            "only signatures that have expired or are not valid yet"
        };
        (!valid.iter().any(is_current)).then(|| format!("its {record_type} has {why}"))
    }
}
