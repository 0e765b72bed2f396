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
use mcdns_model::{
    check::{Finding, FindingCode, Severity},
    command, help,
};

use crate::dns_client;

/// The DNSKEY and SOA RRsets at a server, with their signatures.
pub struct ApexRecords(Vec<Record>);

/// Why a server's records were not found to be valid.
enum Problem {
    /// The chain of trust is broken. The text says where.
    Broken(String),
    /// Resolvers may be able to validate the records, but mcdns cannot. The text names what it does not support.
    Unsupported(String),
}

/// Asks a server of the parent zone for the DS records.
pub async fn query_parent(server: SocketAddr, apex: Name) -> Result<Vec<DS>> {
    Ok(data(&records(server, &apex, RecordType::DS).await?).cloned().collect())
}

/// Asks a server of the zone for its keys and signatures.
pub async fn query_server(server: SocketAddr, apex: Name) -> Result<ApexRecords> {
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

/// Checks a signed zone: each set of DS records must validate each server. A finding with the severity `Info` says
/// what could not be checked.
pub fn verify(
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
            ..finding.help(help!("give the parent what {} prints", command!("mcdns dnssec ds")))
        });
    }
    for (server, response) in servers {
        let problem = match response {
            Ok(response) if anchors.is_empty() => response.problem(name, None, now),
            Ok(response) => worst(anchors.iter().filter_map(|anchor| response.problem(name, Some(anchor), now))),
            Err(error) => Some(Problem::Broken(format!("{error:#}"))),
        };
        findings.extend(problem.map(|problem| problem.into_finding(apex).about(format!("server {server}"))));
    }
    findings
}

/// The first break in the chain of trust, or else the first other problem.
fn worst(problems: impl Iterator<Item = Problem>) -> Option<Problem> {
    problems.min_by_key(|problem| matches!(problem, Problem::Unsupported(_)))
}

impl Problem {
    fn into_finding(self, apex: &OwnerName) -> Finding {
        match self {
            Self::Broken(place) => {
                let help = help!(
                    "compare the DS at the parent with {}, and check the keys and the clock of this server",
                    command!("mcdns dnssec ds")
                );
                Finding::new(FindingCode::DelegationChain, format!("{apex} does not validate: {place}")).help(help)
            }
            Self::Unsupported(what) => {
                let message = format!("not checked: the signatures of {apex}: mcdns does not support {what}");
                let finding = Finding::new(FindingCode::DelegationChain, message);
                Finding { severity: Severity::Info, ..finding.help(format!("validate them with `delv {apex} SOA`")) }
            }
        }
    }
}

/// Whether a DS refers to a key of the zone `name`.
pub(crate) fn matches(name: &Name, ds: &DS, key: &DNSKEY) -> bool {
    !matches!(ds.digest_type(), DigestType::Unknown(_)) && ds.covers(name, key).unwrap_or(false)
}

impl ApexRecords {
    pub(crate) fn keys(&self) -> impl Iterator<Item = &DNSKEY> {
        data(&self.0)
    }

    /// Whether the server has returned a key.
    pub fn has_keys(&self) -> bool {
        self.keys().next().is_some()
    }

    /// Describes where the chain of trust breaks, if it does. Without an `anchor`, any key may sign the DNSKEY RRset.
    fn problem(&self, name: &Name, anchor: Option<&[DS]>, now: u32) -> Option<Problem> {
        let keys: Vec<&DNSKEY> = data(&self.0).collect();
        if keys.is_empty() {
            return Some(Problem::Broken("it has no DNSKEY, unlike other servers".to_owned()));
        }
        let is_anchored = |key: &&DNSKEY| anchor.is_none_or(|anchor| anchor.iter().any(|ds| matches(name, ds, key)));
        let anchored: Vec<_> = keys.iter().copied().filter(is_anchored).collect();
        if anchored.is_empty() {
            return Some(unmatched_anchor(anchor.unwrap_or_default()));
        }
        let problems = [
            self.signature_problem(name, RecordType::DNSKEY, &anchored, now),
            self.signature_problem(name, RecordType::SOA, &keys, now),
        ];
        worst(problems.into_iter().flatten())
    }

    /// Describes the problem if an RRset has no currently valid signature from any of `keys`.
    fn signature_problem(&self, name: &Name, record_type: RecordType, keys: &[&DNSKEY], now: u32) -> Option<Problem> {
        let rrset = || self.0.iter().filter(|record| record.record_type() == record_type);
        // With an unsupported algorithm, only the key tag and the validity period can be checked.
        let is_made_by = |signature: &RRSIG, key: &DNSKEY| {
            if key.algorithm().is_supported() {
                key.verify_rrsig(name, DNSClass::IN, signature, rrset()).is_ok()
            } else {
                signature.input().algorithm == key.algorithm()
                    && key.calculate_key_tag().is_ok_and(|tag| tag == signature.input().key_tag)
            }
        };
        let mut signatures: Vec<&RRSIG> = data(&self.0).collect();
        signatures.retain(|one| one.input().type_covered == record_type && keys.iter().any(|key| is_made_by(one, key)));
        if signatures.is_empty() {
            return Some(Problem::Broken(format!("its {record_type} has no valid signature")));
        }
        signatures.retain(|one| (one.input().sig_inception.get()..=one.input().sig_expiration.get()).contains(&now));
        if signatures.iter().any(|one| one.input().algorithm.is_supported()) {
            return None;
        }
        Some(match signatures.first() {
            Some(one) => Problem::Unsupported(format!("DNSSEC algorithm {}", u8::from(one.input().algorithm))),
            None => {
                Problem::Broken(format!("its {record_type} has only signatures that have expired or are not valid yet"))
            }
        })
    }
}

/// The problem of a server whose keys match none of these DS records.
fn unmatched_anchor(anchor: &[DS]) -> Problem {
    if anchor.iter().all(|ds| !ds.digest_type().is_supported()) {
        return Problem::Unsupported("the digest type of the parent's DS".to_owned());
    }
    let tags: Vec<_> = anchor.iter().map(|ds| ds.key_tag().to_string()).collect();
    Problem::Broken(format!("it has no key that matches the DS of the parent (key tag {})", tags.join(", ")))
}
