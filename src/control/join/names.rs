//! Names of members, and of the objects that join creates for them.
//!
//! Contexts in a kubeconfig can have any name: eksctl writes `admin@Prod.eu-west-1.eksctl.io`, the AWS command line
//! `arn:aws:eks:eu-west-1:111122223333:cluster/Prod`. Object names in Kubernetes must follow RFC 1123 (lower-case
//! letters, digits, hyphens and dots), so they are derived from the context's name.

use std::{fmt, str::FromStr};

use mcdns_model::check::{ErrorWithHelp, shell_word, with_help};

/// Longest name of an object (Kubernetes: DNS-1123 subdomain).
const MAX_NAME: usize = 253;
/// Longest label in such a name.
const MAX_LABEL: usize = 63;
/// Longest name of a member, such that `NAME-mcdns` and `mcdns:NAME-…` are valid names too.
const MAX_MEMBER_NAME: usize = 200;

/// Name of a member: that of its KubeFedCluster, a DNS-1123 subdomain.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct MemberName(String);

impl MemberName {
    /// As text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for MemberName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl FromStr for MemberName {
    type Err = ErrorWithHelp;

    fn from_str(text: &str) -> Result<Self, ErrorWithHelp> {
        let suggestion = sanitize(text, MAX_MEMBER_NAME);
        if suggestion == text {
            return Ok(Self(suggestion));
        }
        Err(with_help(
            format!(
                "`{text}` cannot be the name of a KubeFedCluster, which may contain only lower-case letters, digits, \
                 hyphens and dots"
            ),
            format!("call it {suggestion}, and name the context with --cluster-context {}", shell_word(text)),
        ))
    }
}

/// Name of the `ServiceAccount` in the member, as kubefedctl has it (`CLUSTER-HOST`), made valid.
pub(crate) fn service_account_name(member: &MemberName, host: &str) -> String {
    sanitize(&format!("{member}-{host}"), MAX_NAME)
}

/// Name of the Secret in the member that holds the non-expiring token of a `ServiceAccount`.
pub(super) fn token_secret_name(service_account: &str) -> String {
    sanitize(&format!("mcdns-token.{service_account}"), MAX_NAME)
}

/// Validates an object name.
///
/// # Errors
///
/// The name is invalid. The message suggests a valid name.
pub fn object_name(text: &str) -> Result<String, String> {
    let nearest = sanitize(text, MAX_NAME);
    if nearest == text { Ok(nearest) } else { Err(format!("invalid object name; try {nearest}")) }
}

/// The nearest DNS-1123 subdomain of at most `longest` octets.
fn sanitize(text: &str, longest: usize) -> String {
    let plain: String = text
        .chars()
        .map(|character| match character.to_ascii_lowercase() {
            character @ ('a'..='z' | '0'..='9' | '.' | '-') => character,
            _ => '-',
        })
        .collect();
    let labels = plain.split('.').map(|label| truncate(label.trim_matches('-'), MAX_LABEL));
    let joined = labels.filter(|label| !label.is_empty()).collect::<Vec<_>>().join(".");
    let name = truncate(&joined, longest);
    if name.is_empty() { "cluster".to_owned() } else { name.to_owned() }
}

/// At most `longest` octets of an ASCII text, with a letter or digit at the end.
fn truncate(text: &str, longest: usize) -> &str {
    text[..text.len().min(longest)].trim_end_matches(['-', '.'])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_names_get_a_suggestion() {
        for (given, suggested) in [
            ("Prod", "prod"),
            ("admin@Prod.eu-west-1.eksctl.io", "admin-prod.eu-west-1.eksctl.io"),
            ("arn:aws:eks:eu-west-1:111122223333:cluster/Prod", "arn-aws-eks-eu-west-1-111122223333-cluster-prod"),
            ("-a-", "a"),
            ("a..b", "a.b"),
            ("grün", "gr-n"),
            ("@", "cluster"),
            ("", "cluster"),
        ] {
            let error = given.parse::<MemberName>().expect_err(given);
            assert!(error.help.starts_with(&format!("call it {suggested}, ")), "{given}: {error:?}");

            assert!(suggested.parse::<MemberName>().is_ok(), "{suggested}");
        }
    }

    #[test]
    fn valid_names_are_accepted() {
        for name in ["c1", "eu-west-1.prod", "0"] {
            assert_eq!(name.parse::<MemberName>().expect(name).as_str(), name);
        }
    }

    #[test]
    fn the_name_of_a_service_account_is_valid_whatever_the_host_is_called() {
        let member: MemberName = "c1".parse().expect("a name");
        for (host, expected) in [
            ("host", "c1-host"),
            ("admin@Host.eu-west-1.eksctl.io", "c1-admin-host.eu-west-1.eksctl.io"),
            ("arn:aws:eks:eu-west-1:1:cluster/Host", "c1-arn-aws-eks-eu-west-1-1-cluster-host"),
            ("host/", "c1-host"),
        ] {
            assert_eq!(service_account_name(&member, host), expected);
        }
        let long = service_account_name(&member, &"x.".repeat(400));
        assert!(long.len() <= 253 && long.ends_with('x'), "{long}");
    }
}
