//! Connection settings from the key `config` of an Argo CD cluster Secret.

use std::collections::BTreeMap;

use kube::{Config, config::AuthInfo};
use mcdns_kube_client::proxy;
use mcdns_model::collections::SortedMap;
use serde::{
    Deserialize, Deserializer,
    de::{DeserializeOwned, Error as _, IgnoredAny},
};
use serde_json::value::RawValue;

use super::{credentials::eks, member_client};

/// Deserializes a struct as Go does: keys are case-insensitive, and the last duplicate wins. `T` must use lower-case
/// keys.
#[derive(Default)]
struct AnyCase<T>(T);

#[derive(PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(from = "String")]
struct LowerCase(String);

impl From<String> for LowerCase {
    fn from(key: String) -> Self {
        Self(key.to_lowercase())
    }
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for AnyCase<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let fields = SortedMap::<LowerCase, Box<RawValue>>::deserialize(deserializer)?;
        let fields: SortedMap<_, _> = fields.into_iter().map(|(key, value)| (key.0, value)).collect();
        serde_json::to_string(&fields).and_then(|json| serde_json::from_str(&json)).map(Self).map_err(D::Error::custom)
    }
}

#[derive(Deserialize)]
struct Settings {
    username: Option<String>,
    password: Option<String>,
    #[serde(rename = "bearertoken")]
    bearer_token: Option<String>,
    #[serde(rename = "bearertokenfile")]
    bearer_token_file: Option<IgnoredAny>,
    #[serde(rename = "tlsclientconfig")]
    tls_client_config: Option<AnyCase<Tls>>,
    #[serde(rename = "awsauthconfig")]
    aws_auth_config: Option<AnyCase<Aws>>,
    #[serde(rename = "execproviderconfig")]
    exec_provider_config: Option<AnyCase<Exec>>,
    #[serde(rename = "proxyurl")]
    proxy_url: Option<String>,
}

#[derive(Default, Deserialize)]
struct Tls {
    insecure: Option<bool>,
    #[serde(rename = "servername")]
    server_name: Option<String>,
    #[serde(rename = "cadata")]
    ca_data: Option<String>,
    #[serde(rename = "certdata")]
    cert_data: Option<String>,
    #[serde(rename = "keydata")]
    key_data: Option<String>,
    #[serde(rename = "cafile")]
    ca_file: Option<IgnoredAny>,
    #[serde(rename = "certfile")]
    cert_file: Option<IgnoredAny>,
    #[serde(rename = "keyfile")]
    key_file: Option<IgnoredAny>,
}

#[derive(Deserialize)]
struct Aws {
    #[serde(rename = "clustername")]
    cluster_name: Option<String>,
    #[serde(rename = "rolearn")]
    role_arn: Option<String>,
    profile: Option<String>,
}

#[derive(Deserialize)]
struct Exec {
    command: Option<String>,
    args: Option<Vec<String>>,
    env: Option<BTreeMap<String, String>>,
}

/// Parses the Secret's `server` and `config`. Errors never quote its content.
pub(super) fn connection(server: &str, config: &[u8]) -> Result<(Config, Option<eks::Request>), String> {
    let AnyCase::<Settings>(written) =
        serde_json::from_slice(config).map_err(|_| "`config` is missing or is not the JSON that Argo CD expects")?;
    let (tls, some) =
        (written.tls_client_config.unwrap_or_default().0, |text: Option<String>| text.filter(|text| !text.is_empty()));
    if [tls.ca_file, tls.cert_file, tls.key_file, written.bearer_token_file].iter().any(Option::is_some) {
        return Err("`config` names a file, which is refused because it would be read here; embed the data".to_owned());
    }
    let request = match (written.aws_auth_config, written.exec_provider_config) {
        (Some(AnyCase(aws)), _) if aws.profile.as_ref().is_some_and(|profile| !profile.is_empty()) => {
            return Err("awsAuthConfig.profile is refused because it would be read here; use roleARN".to_owned());
        }
        (Some(AnyCase(aws)), _) => {
            let cluster = aws.cluster_name.unwrap_or_default();
            Some(eks::Request { cluster, region: String::new(), role: aws.role_arn })
        }
        (None, Some(AnyCase(Exec { command, args, env }))) => Some(
            eks::parse_command(&command.unwrap_or_default(), &args.unwrap_or_default(), &env.unwrap_or_default())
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_match_in_any_case_but_variables_do_not() {
        let read = |config: &str| connection("https://member.example", config.as_bytes());
        for role in [r#""roleARN": "R""#, r#""roleArn": "R""#, r#""roleArn": "", "ROLEARN": "R""#] {
            let request =
                read(&format!(r#"{{"AWSAuthConfig": {{"clustername": "Prod", {role}}}}}"#)).unwrap().1.unwrap();
            assert_eq!((&*request.cluster, request.role.as_deref()), ("Prod", Some("R")));
        }
        let (config, _) = read(r#"{"BearerToken": "t", "TLSClientConfig": {"ServerName": "api"}}"#).unwrap();
        assert_eq!((config.auth_info.token.is_some(), config.tls_server_name.as_deref()), (true, Some("api")));
        let exec =
            r#"{"execProviderConfig": {"Command": "argocd-k8s-auth", "Args": ["aws"], "Env": {"AWS_REGION": "r"}}}"#;
        assert_eq!(read(exec).unwrap().1.unwrap().region, "r");
        assert!(read(r#"{"tlsClientConfig": {"CAFile": "ca.crt"}}"#).is_err_and(|why| why.contains("names a file")));
    }
}
