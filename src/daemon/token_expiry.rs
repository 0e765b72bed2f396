//! Reports the tokens and the certificate authorities of members that will expire soon.

use std::{sync::Arc, time::Duration};

use mcdns_model::{
    ClusterName, ObjectKey, ResourceKind,
    check::{Finding, Reason, Severity},
    command, help,
};
use mcdns_runtime::{RuntimeHandle, SourceId, SourceStatus};
use mcdns_sources::kubernetes::{Handle, Validity};

const SOURCE: SourceId = SourceId("member tokens");
const INTERVAL: Duration = Duration::from_secs(15);
/// The earliest warning, in seconds before the expiry. The alert `McdnsMemberTokenExpiring` has the same thresholds.
const EARLIEST_WARNING: i64 = 7 * 86_400;
/// The earliest warning about a certificate authority, in seconds before its expiry. EKS switches to a new one six months
/// before that.
const EARLIEST_CA_WARNING: i64 = 365 * 86_400;

/// Reports expiring credentials until the runtime stops. `namespace` is the namespace of the KubeFedClusters.
pub(super) async fn watch(members: Arc<Handle>, runtime: RuntimeHandle, namespace: String) {
    let mut reported = Vec::new();
    while runtime.is_running() {
        let now = jiff::Timestamp::now();
        let tokens = members.member_tokens();
        let mut findings: Vec<_> =
            tokens.iter().filter_map(|(name, token)| finding(name, *token, &namespace, now)).collect();
        let authorities = members.member_authorities();
        findings.extend(authorities.iter().filter_map(|(name, ca)| authority_finding(name, *ca, &namespace, now)));
        if findings != reported {
            runtime.report_status(SOURCE, SourceStatus::with_findings(findings.clone()));
            reported = findings;
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

/// A token is normally renewed after a tenth of its lifetime, so one with less than half left has missed its renewal.
fn finding(cluster: &ClusterName, token: Validity, namespace: &str, now: jiff::Timestamp) -> Option<Finding> {
    let remaining = token.expires.as_second() - now.as_second();
    if remaining >= (token.lifetime / 2).min(EARLIEST_WARNING) {
        return None;
    }
    let message = format!("the token in its Secret was not renewed, and is valid only until {}", token.expires);
    let finding = Finding::new(Reason::TokenRenewalFailed, message)
        .with_severity(Severity::Warning)
        .with_subject(ObjectKey::host(ResourceKind::Cluster, namespace, cluster))
        .help(help!("restore access to the member, or run {} again", command!("mcdns join {}", cluster)));
    Some(finding)
}

/// A short-lived authority is reported only in the last fifth of its life, so that a new one ends the warning.
fn authority_finding(cluster: &ClusterName, ca: Validity, namespace: &str, now: jiff::Timestamp) -> Option<Finding> {
    let remaining = ca.expires.as_second() - now.as_second();
    if remaining >= (ca.lifetime / 5).min(EARLIEST_CA_WARNING) {
        return None;
    }
    let message = format!(
        "its stored CA is valid only until {}, and mcdns cannot read the cluster once that is rotated",
        ca.expires
    );
    let help = help!(
        "start the rotation, update your kubeconfig and run {} again; if Argo CD or Karmada lists it, update it there",
        command!("mcdns join {}", cluster)
    );
    let finding = Finding::new(Reason::MemberCaExpiring, message).with_severity(Severity::Warning).help(help);
    Some(finding.with_subject(ObjectKey::host(ResourceKind::Cluster, namespace, cluster)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_reported_in_the_second_half_of_its_life_or_in_its_last_week() {
        const DAY: i64 = 86_400;
        for (lifetime, remaining, is_reported) in
            [(DAY, 50_000, false), (DAY, 43_000, true), (365 * DAY, 8 * DAY, false), (365 * DAY, 6 * DAY, true)]
        {
            let token = Validity { expires: jiff::Timestamp::from_second(remaining).unwrap(), lifetime };
            let found = finding(&"c1".into(), token, "fed", jiff::Timestamp::UNIX_EPOCH);
            assert_eq!(found.is_some(), is_reported, "{lifetime} {remaining}");
        }
    }

    #[test]
    fn an_authority_is_reported_in_its_last_year_or_the_last_fifth_of_its_life() {
        const DAY: i64 = 86_400;
        for (days, remaining, is_reported) in [(3650, 366, false), (3650, 364, true), (365, 74, false), (365, 72, true)]
        {
            let ca = Validity { expires: jiff::Timestamp::from_second(remaining * DAY).unwrap(), lifetime: days * DAY };
            let help = authority_finding(&"c1".into(), ca, "fed", jiff::Timestamp::UNIX_EPOCH).and_then(|one| one.help);
            assert_eq!(
                help.is_some_and(|help| help.as_str().contains("`mcdns join c1`")),
                is_reported,
                "{days} {remaining}"
            );
        }
    }
}
