//! Connection settings from the key `config` of an Argo CD cluster Secret.

use std::collections::BTreeMap;

use kube::{Config, config::AuthInfo};
use serde::{Deserialize, de::IgnoredAny};

use super::{eks, member_client, proxy};

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Settings {
    username: Option<String>,
    password: Option<String>,
    bearer_token: Option<String>,
    bearer_token_file: Option<IgnoredAny>,
    tls_client_config: Option<Tls>,
    aws_auth_config: Option<Aws>,
    exec_provider_config: Option<Exec>,
    proxy_url: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Tls {
    insecure: Option<bool>,
    server_name: Option<String>,
    ca_data: Option<String>,
    cert_data: Option<String>,
    key_data: Option<String>,
    ca_file: Option<IgnoredAny>,
    cert_file: Option<IgnoredAny>,
    key_file: Option<IgnoredAny>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Aws {
    cluster_name: Option<String>,
    #[serde(rename = "roleARN")]
    role_arn: Option<String>,
    profile: Option<String>,
}

#[derive(Deserialize)]
struct Exec {
    command: Option<String>,
    args: Option<Vec<String>>,
    env: Option<BTreeMap<String, String>>,
}

/// Reads `server` and `config`. The error completes a sentence about the Secret, and quotes nothing of it.
pub(super) fn connection(server: &str, config: &[u8]) -> Result<(Config, Option<eks::Request>), String> {
    let written: Settings =
        serde_json::from_slice(config).map_err(|_| "`config` is missing or is not the JSON that Argo CD expects")?;
    let (tls, some) =
        (written.tls_client_config.unwrap_or_default(), |text: Option<String>| text.filter(|text| !text.is_empty()));
    if [tls.ca_file, tls.cert_file, tls.key_file, written.bearer_token_file].iter().any(Option::is_some) {
        return Err("`config` names a file, which is refused because it would be read here; embed the data".to_owned());
    }
    let request = match (written.aws_auth_config, written.exec_provider_config) {
        (Some(aws), _) if aws.profile.as_ref().is_some_and(|profile| !profile.is_empty()) => {
            return Err("awsAuthConfig.profile is refused because it would be read here; use roleARN".to_owned());
        }
        (Some(aws), _) => {
            let cluster = aws.cluster_name.unwrap_or_default();
            Some(eks::Request { cluster, region: String::new(), role: aws.role_arn })
        }
        (None, Some(Exec { command, args, env })) => Some(
            eks::of_command(&command.unwrap_or_default(), &args.unwrap_or_default(), &env.unwrap_or_default())
                .ok_or("execProviderConfig is refused because it would run here; use a token or awsAuthConfig")?,
        ),
        (None, None) => None,
    };
    let mut config = Config::new(member_client::endpoint("`server`", server)?);
    config.root_cert = member_client::authorities("tlsClientConfig.caData", tls.ca_data.as_deref(), None)?;
    config.accept_invalid_certs = tls.insecure.unwrap_or(false);
    config.tls_server_name = some(tls.server_name);
    config.proxy_url = some(written.proxy_url).map(|url| proxy::parse("proxyUrl", &url)).transpose()?;
    config.auth_info = AuthInfo {
        username: some(written.username),
        password: some(written.password).map(Into::into),
        token: some(written.bearer_token).map(|token| token.trim().to_owned().into()),
        client_certificate_data: some(tls.cert_data),
        client_key_data: some(tls.key_data).map(Into::into),
        ..AuthInfo::default()
    };
    Ok((config, request))
}
