//! What mcdns itself reads from an AWS profile: its CA bundle, and why it gives no credentials.

use std::collections::BTreeSet;

use aws_config::profile::ProfileSet;
use aws_credential_types::provider::{
    self, ProvideCredentials, SharedCredentialsProvider, error::CredentialsError, future,
};
use aws_runtime::env_config::file::EnvConfigFiles;
use aws_smithy_runtime_api::client::http::SharedHttpClient;

use crate::{error::SetupError, proxy::client_with, trust::Trust};

const NO_CREDENTIALS: &str = "no AWS credentials were found; on EKS, give mcdns a role with EKS Pod Identity or IRSA \
                              and restart its Pods; elsewhere, set AWS_PROFILE";
/// The keys of profiles for `aws sso login` and `aws login`, which the SDK is compiled without.
const LOGIN_KEYS: [&str; 2] = ["sso_account_id", "login_session"];
/// The keys that the SDK prefers to a login.
const PREFERRED_KEYS: [&str; 2] = ["credential_source", "web_identity_token_file"];

/// The selected profile of the shared AWS files. It has no `Debug`, because the files contain secrets.
pub struct Profile {
    /// `None` if the files cannot be read or parsed, which the SDK reports.
    all: Option<ProfileSet>,
}

/// Where the SDK looks for credentials.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lookup {
    /// In the usual order of AWS tools.
    Chain,
    /// Only in the profile or file that a publisher's settings name.
    ProfileOnly,
}

impl Profile {
    /// Reads the profile with this name, else that of `AWS_PROFILE`, else the default one.
    #[allow(clippy::default_trait_access, reason = "the SDK does not re-export these types")]
    pub async fn load(files: &EnvConfigFiles, name: Option<&str>) -> Self {
        let name = name.map(|name| name.to_owned().into());
        Self { all: aws_config::profile::load(&Default::default(), &Default::default(), files, name).await.ok() }
    }

    /// Like [`http_client`](crate::http_client), and also honours the profile's `ca_bundle`.
    pub fn http_client(&self) -> SharedHttpClient {
        client_with(Trust::choose(self.all.as_ref().and_then(|all| all.get("ca_bundle"))))
    }

    /// Wraps the SDK's source of credentials, so that its errors say what to do.
    pub fn with_advice(&self, source: Option<SharedCredentialsProvider>, lookup: Lookup) -> SharedCredentialsProvider {
        let advice = self.all.as_ref().map_or_else(Advice::general, |all| Advice::of(all, lookup));
        SharedCredentialsProvider::new(AdvisedCredentials { source, advice })
    }
}

/// The message that replaces an error of the SDK.
#[derive(Debug)]
enum Advice {
    /// Applies if no source has credentials.
    NotFound(String),
    /// Applies to every error: the SDK stops at a profile that needs a login, and gives only text as the reason.
    Login(String),
}

impl Advice {
    fn general() -> Self {
        Self::NotFound(NO_CREDENTIALS.to_owned())
    }

    fn of(all: &ProfileSet, lookup: Lookup) -> Self {
        let selected = all.selected_profile();
        let name = source_profile(all);
        let has_any = |keys: [&str; 2]| {
            all.get_profile(name).is_some_and(|profile| keys.iter().any(|key| profile.get(key).is_some()))
        };
        if has_any(LOGIN_KEYS) && !has_any(PREFERRED_KEYS) {
            let first = match lookup {
                Lookup::Chain => "",
                Lookup::ProfileOnly => "remove profile and credentialsFile from the publisher's settings, ",
            };
            return Self::Login(format!(
                "the AWS profile {selected} needs SSO or another login that mcdns does not support; {first}run \
                 `eval \"$(aws configure export-credentials --profile {selected} --format env)\"`, and start mcdns \
                 in that shell; for a server, use credential_process"
            ));
        }
        if name == "default" && lookup == Lookup::Chain {
            return Self::general();
        }
        let problem = if all.get_profile(name).is_some() { "has no credentials" } else { "does not exist" };
        let setting = match lookup {
            Lookup::Chain => "AWS_PROFILE",
            Lookup::ProfileOnly => "profile or credentialsFile in the publisher's settings",
        };
        Self::NotFound(format!("the AWS profile {name} {problem}; configure it, or correct {setting}"))
    }
}

/// Follows `source_profile` from the selected profile to the one that must provide the first credentials.
fn source_profile(all: &ProfileSet) -> &str {
    let mut name = all.selected_profile();
    let mut visited = BTreeSet::new();
    while let Some(profile) = all.get_profile(name)
        && profile.get("role_arn").is_some()
        && let Some(next) = profile.get("source_profile")
        && visited.insert(name)
    {
        name = next;
    }
    name
}

#[derive(Debug)]
struct AdvisedCredentials {
    source: Option<SharedCredentialsProvider>,
    advice: Advice,
}

impl AdvisedCredentials {
    async fn fetch(&self) -> provider::Result {
        let result = match &self.source {
            Some(source) => source.provide_credentials().await,
            None => Err(CredentialsError::not_loaded_no_source()),
        };
        result.map_err(|error| match (&self.advice, &error) {
            (Advice::Login(message), _) | (Advice::NotFound(message), CredentialsError::CredentialsNotLoaded(_)) => {
                CredentialsError::invalid_configuration(SetupError(message.clone()))
            }
            _ => error,
        })
    }
}

impl ProvideCredentials for AdvisedCredentials {
    fn provide_credentials<'a>(&'a self) -> future::ProvideCredentials<'a>
    where
        Self: 'a,
    {
        future::ProvideCredentials::new(self.fetch())
    }
}
