//! Builds the Kubernetes client of a member cluster from its *inventory entry* (the object that registers it, such as a
//! KubeFedCluster) and the Secret named there.
//!
//! Write access to that Secret must not give access to the machine that runs mcdns, so a kubeconfig in it may neither
//! run commands nor read files.

use std::{
    hash::{DefaultHasher, Hash, Hasher},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use http::{Request, Uri};
use k8s_openapi::{ByteString, api::core::v1::Secret};
use kube::{
    Client, Config,
    client::Body,
    config::{AuthInfo, ExecConfig},
};
use mcdns_config::TokenFile;
use mcdns_crds::{has_valid_port, token::Validity};
use mcdns_kube_client::{client_with, kubeconfig::parse, proxy, tls};
use mcdns_model::{Inventory, collections::SortedMap, discovery::InventoryOptions, text};
use tower::BoxError;

use super::{
    argocd,
    credentials::{authority, eks},
    kubeconfig,
    member_spec::ConnectionSettings,
    resource::escape,
};

/// Time limit for connecting, including TLS. It equals the default timeout of a health probe.
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// Keys of the Secret that may hold a kubeconfig, as other programs write them.
const KUBECONFIG_KEYS: [&str; 3] = ["kubeconfig", "value", "config"];

/// A client, with digests for detecting changes.
pub(super) struct BuiltClient {
    pub(super) client: Client,
    /// Digest of all settings and credentials.
    pub(super) digest: u64,
    /// Digest of the server's address and certificate authorities.
    pub(super) server: u64,
    /// If the token comes from a file: what to check if the server rejects it.
    pub(super) token_file_help: Option<Arc<str>>,
    /// The validity of the stored certificate authority, if the client verifies the server with one.
    pub(super) authority: Option<Validity>,
}

/// Where the credential of a member comes from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Authentication {
    /// The configuration has it already.
    Stored,
    Iam(eks::Request),
    File(PathBuf),
}

/// The connection settings of a member, before its client is made.
pub(super) struct ClientConfig {
    config: Config,
    disabled_checks: tls::DisabledChecks,
    pub(super) authentication: Authentication,
    pub(super) token_file_help: Option<Arc<str>>,
    pub(super) digest: u64,
    server: u64,
}

impl ClientConfig {
    /// Authenticates with this token alone.
    pub(super) fn set_token(&mut self, token: &str) {
        self.config.auth_info = AuthInfo { token: Some(token.to_owned().into()), ..AuthInfo::default() };
        self.digest = digest(&(self.digest, token));
    }
}

impl BuiltClient {
    /// Reuses the host's client, for a member that is the host.
    pub(super) fn of_host(host: &Client) -> Self {
        Self {
            client: host.clone(),
            digest: digest(&"host"),
            server: digest(&"host"),
            token_file_help: None,
            authority: None,
        }
    }

    /// Wraps the client of a kubeconfig context with this server.
    pub(super) fn of_context(client: Client, server: &str) -> Self {
        Self { client, digest: digest(&server), server: digest(&server), token_file_help: None, authority: None }
    }

    /// Creates a client that uses Karmada's cluster proxy.
    pub(super) fn through_karmada(karmada: &Client, name: &str) -> Self {
        let prefix = format!("/apis/cluster.karmada.io/v1alpha1/clusters/{}/proxy", escape(name));
        let (karmada, server) = (karmada.clone(), digest(&prefix));
        let service = tower::service_fn(move |mut request: Request<Body>| {
            let (karmada, uri) = (karmada.clone(), format!("{prefix}{}", request.uri()));
            async move {
                *request.uri_mut() = uri.parse()?;
                Ok::<_, BoxError>(karmada.send(request).await?)
            }
        });
        Self { client: Client::new(service, "default"), digest: server, server, token_file_help: None, authority: None }
    }
}

/// Makes the client of a member.
pub(super) fn build(prepared: ClientConfig) -> Result<BuiltClient, String> {
    let ClientConfig { config, disabled_checks, digest, server, token_file_help, .. } = prepared;
    let bundle = config.root_cert.as_deref().filter(|_| !config.accept_invalid_certs);
    let authority = bundle.and_then(authority::validity_of_bundle);
    let client = client_with(config, disabled_checks).map_err(|error| format!("no client can be made: {error}"))?;
    Ok(BuiltClient { client, digest, server, token_file_help, authority })
}

/// Builds the client configuration of a member. The error says what to correct.
pub(super) fn configure(
    settings: &ConnectionSettings,
    secret: &Secret,
    namespace: &str,
    options: &InventoryOptions,
    token_files: &[TokenFile],
) -> Result<ClientConfig, String> {
    let name = &settings.secret_ref.name;
    let data = secret.data.as_ref();
    let value = |key: &str| data.and_then(|data| data.get(key)).map(|ByteString(octets)| octets.as_slice());
    let text = |key: &str| {
        let decoded = value(key).map(text::decode).transpose();
        let decoded =
            decoded.map_err(|error| format!("`{key}` in Secret {namespace}/{name}: {error}; {}", error.help()))?;
        Ok::<_, String>(decoded.map(|text| text.trim().to_owned()))
    };
    let disabled_checks = tls::DisabledChecks::read(settings.disabled_tls_validations.as_deref().unwrap_or_default())?;
    let has_own_keys = value("token").is_some() || value("eks-cluster").is_some();
    let kubeconfig = KUBECONFIG_KEYS.iter().find_map(|key| value(key));
    let (mut config, request) = if settings.inventory == Some(Inventory::ArgoCd) {
        argocd::connection(&text("server")?.unwrap_or_default(), value("config").unwrap_or_default())?
    } else if !has_own_keys && let Some(bytes) = kubeconfig {
        let text = text::decode(bytes)
            .map_err(|error| format!("the kubeconfig in Secret {namespace}/{name}: {error}; {}", error.help()))?;
        parse_kubeconfig(&text).map_err(|why| format!("the kubeconfig in Secret {namespace}/{name} {why}"))?
    } else if has_own_keys || has_token_file(settings, token_files) {
        let mut config = Config::new(endpoint("spec.apiEndpoint", &settings.api_endpoint)?);
        config.auth_info = AuthInfo { token: text("token")?.map(Into::into), ..AuthInfo::default() };
        let of_secret = value("ca.crt").or_else(|| value("caBundle").filter(|_| settings.inventory.is_some()));
        config.root_cert = authorities("spec.caBundle", settings.ca_bundle.as_deref(), of_secret)?;
        let region = text("eks-region")?.unwrap_or_default();
        let role = text("eks-role-arn")?;
        (config, text("eks-cluster")?.map(|cluster| eks::Request { cluster, region, role }))
    } else if value("token-user").is_some() {
        return Err("the member was joined without a token, but no entry of sources.tokenFiles lists its server; add \
                    it there, or to the chart's memberTokens"
            .to_owned());
    } else {
        return Err(format!("Secret {namespace}/{name} has no `token`; {}", settings.advice().as_str()));
    };
    if let Some(url) = settings.proxy_url.as_deref().filter(|url| !url.is_empty()) {
        config.proxy_url = Some(proxy::parse("spec.proxyURL", url)?);
    }
    let authentication = if let Some(request) = request {
        refuse_interception("an IAM token", &config, disabled_checks)?;
        Authentication::Iam(eks::admit(request, &config, options)?)
    } else if !has_credential(&config.auth_info)
        && let Some(entry) = token_file_for(&config.cluster_url, token_files)
    {
        refuse_interception("a token from a file", &config, disabled_checks)?;
        Authentication::File(entry.file.clone())
    } else {
        Authentication::Stored
    };
    proxy::add_from_environment(&mut config)?;
    config.connect_timeout = Some(CONNECT_TIMEOUT);
    // Watches and probes wait and retry by themselves.
    config.default_retry = false;
    let server = digest(&(config.cluster_url.to_string(), &config.root_cert));
    let sorted: SortedMap<_, _> = data.into_iter().flatten().map(|(key, value)| (key, &value.0)).collect();
    let digest = digest(&(server, settings, sorted));
    Ok(ClientConfig { config, disabled_checks, authentication, token_file_help: None, digest, server })
}

/// Whether the server in an inventory entry may receive the token in one of these files.
pub(super) fn has_token_file(settings: &ConnectionSettings, token_files: &[TokenFile]) -> bool {
    let server = endpoint("spec.apiEndpoint", &settings.api_endpoint);
    server.is_ok_and(|server| token_file_for(&server, token_files).is_some())
}

fn token_file_for<'a>(server: &Uri, token_files: &'a [TokenFile]) -> Option<&'a TokenFile> {
    let host = server.host()?;
    token_files.iter().find(|entry| entry.admits(host, server.port_u16()))
}

fn has_credential(user: &AuthInfo) -> bool {
    user.token.is_some() || user.username.is_some() || user.client_certificate_data.is_some()
}

/// Fails if whoever wrote the inventory entry could read a credential that belongs to mcdns itself.
fn refuse_interception(credential: &str, config: &Config, disabled_checks: tls::DisabledChecks) -> Result<(), String> {
    let is_verified = !config.accept_invalid_certs && disabled_checks == tls::DisabledChecks::default();
    if is_verified && config.proxy_url.is_none() {
        return Ok(());
    }
    Err(format!(
        "{credential} is not sent through a proxy that the entry names, or without verifying the server; remove these \
         settings, and set HTTPS_PROXY for mcdns if it needs one"
    ))
}

fn digest(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// Parses the address in `field`: a URL, or a host with or without a port, which means HTTPS.
pub(super) fn endpoint(field: &str, text: &str) -> Result<Uri, String> {
    let invalid = || format!("{field} is missing or not a valid address; write for example https://192.0.2.1:6443");
    let text = text.trim();
    if text.is_empty() {
        return Err(invalid());
    }
    let with_scheme = if text.contains("://") { text.to_owned() } else { format!("https://{text}") };
    let uri: Uri = with_scheme.parse().map_err(|_| invalid())?;
    let has_port = uri.authority().is_some_and(|authority| has_valid_port(authority.as_str()));
    match (uri.scheme_str(), uri.host()) {
        // A bearer token must not be sent unencrypted.
        (Some("http"), _) => {
            Err(format!("{field} must not be http://, since the token would be sent in the clear; write https://"))
        }
        (Some("https"), Some(host)) if !host.is_empty() && has_port => Ok(uri),
        _ => Err(invalid()),
    }
}

/// The accepted certificate authorities, in DER; `None` for those of the system.
pub(super) fn authorities(
    field: &str,
    bundle: Option<&str>,
    of_secret: Option<&[u8]>,
) -> Result<Option<Vec<Vec<u8>>>, String> {
    let bundle = bundle.map(str::trim).filter(|bundle| !bundle.is_empty());
    let (field, pem) = match (bundle, of_secret.filter(|pem| !pem.is_empty())) {
        (Some(bundle), _) => {
            // Decodes the base64 through `ByteString`, as the data of Secrets is decoded.
            let quoted = serde_json::Value::String(bundle.split_ascii_whitespace().collect());
            let decoded: Result<ByteString, _> = serde_json::from_value(quoted);
            (field, decoded.map_err(|_| format!("{field} is not valid base64"))?.0)
        }
        (None, Some(pem)) => ("`ca.crt` in the Secret", pem.to_vec()),
        (None, None) => return Ok(None),
    };
    let certificates = tls::certificates(&pem);
    if certificates.is_empty() {
        return Err(format!("{field} contains no certificate; it must be PEM"));
    }
    Ok(Some(certificates))
}

/// Parses an untrusted kubeconfig from a Secret.
fn parse_kubeconfig(text: &str) -> Result<(Config, Option<eks::Request>), String> {
    // The parser's error is discarded, because its message could quote credentials.
    let config = parse(text).map_err(|_| "is not a valid kubeconfig".to_owned())?;
    for user in config.auth_infos.iter().filter_map(|user| user.auth_info.as_ref()) {
        let refused = [
            ("an exec plug-in", user.exec.as_ref().is_some_and(|exec| parse_exec(exec).is_none())),
            ("an auth-provider", user.auth_provider.is_some()),
            ("a tokenFile", user.token_file.is_some()),
            ("a client-certificate file", user.client_certificate.is_some()),
            ("a client-key file", user.client_key.is_some()),
        ];
        if let Some((what, _)) = refused.iter().find(|(_, is_set)| *is_set) {
            return Err(format!("has {what}, which is refused: it would run or read something here; use a token"));
        }
    }
    for cluster in config.clusters.iter().filter_map(|cluster| cluster.cluster.as_ref()) {
        if cluster.certificate_authority.is_some() {
            return Err("has a certificate-authority file, which is refused: it would be read here; use \
                        certificate-authority-data"
                .to_owned());
        }
    }
    let config = kubeconfig::config(&config, None);
    let mut config = config.map_err(|_| "has no usable context, cluster or user".to_owned())?;
    if config.cluster_url.scheme_str() == Some("http") {
        return Err("has a server without https://, which would send the token in the clear".to_owned());
    }
    let request = config.auth_info.exec.take().as_ref().and_then(parse_exec);
    Ok((config, request))
}

/// Translates an exec plug-in that prints an EKS token.
fn parse_exec(exec: &ExecConfig) -> Option<eks::Request> {
    let variables = exec.env.iter().flatten().map(|one| Some((one.get("name")?.clone(), one.get("value")?.clone())));
    let variables = variables.collect::<Option<_>>()?;
    eks::parse_command(exec.command.as_deref()?, exec.args.as_deref().unwrap_or_default(), &variables)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secret(pairs: &[(&str, &str)]) -> Secret {
        let data =
            pairs.iter().map(|(key, value)| ((*key).to_owned(), ByteString(value.as_bytes().to_vec()))).collect();
        Secret { data: Some(data), ..Secret::default() }
    }

    fn settings(api_endpoint: &str) -> ConnectionSettings {
        ConnectionSettings { api_endpoint: api_endpoint.to_owned(), ..ConnectionSettings::default() }
    }

    fn configure(settings: &ConnectionSettings, secret: &Secret, namespace: &str) -> Result<ClientConfig, String> {
        super::configure(settings, secret, namespace, &InventoryOptions::default(), &[])
    }

    fn why(result: Result<ClientConfig, String>) -> String {
        result.err().expect("it is refused")
    }

    #[test]
    fn a_token_and_an_address_suffice() {
        for address in
            ["https://a.example:6443", "a.example:6443", "a.example", "192.0.2.1", "https://[2001:db8::1]:6443"]
        {
            let prepared = configure(&settings(address), &secret(&[("token", "abc\n")]), "system");
            assert!(prepared.is_ok(), "{address}: {:?}", prepared.err());
        }
    }

    #[test]
    fn an_address_that_kubefed_refuses_is_refused() {
        for address in [
            "https://",
            "tcp://a.example",
            "https://a.example:port80",
            "a.example:-80",
            "a.example:",
            "https://a.example:0",
            "https://[2001:db8::1]:65536",
        ] {
            assert!(endpoint("spec.apiEndpoint", address).is_err(), "{address}");
        }
    }

    #[test]
    fn errors_name_the_missing_or_invalid_setting() {
        assert!(why(configure(&settings("a"), &secret(&[]), "system")).contains("no `token`"));
        assert!(why(configure(&settings(""), &secret(&[("token", "x")]), "system")).contains("spec.apiEndpoint"));
        assert!(why(configure(&settings("http://a"), &secret(&[("token", "x")]), "system")).contains("in the clear"));
        let odd = ConnectionSettings { ca_bundle: Some("%%%".to_owned()), ..settings("a") };
        assert!(why(configure(&odd, &secret(&[("token", "x")]), "system")).contains("base64"));
        let empty = ConnectionSettings { ca_bundle: Some("YWJj".to_owned()), ..settings("a") };
        assert!(why(configure(&empty, &secret(&[("token", "x")]), "system")).contains("no certificate"));
        let proxy = ConnectionSettings { proxy_url: Some("ftp://p".to_owned()), ..settings("a") };
        assert!(why(configure(&proxy, &secret(&[("token", "x")]), "system")).contains("spec.proxyURL"));
    }

    #[test]
    fn a_kubeconfig_with_commands_or_local_files_is_refused() {
        let kubeconfig = |user: &str, cluster: &str| {
            format!(
                "apiVersion: v1\nkind: Config\ncurrent-context: c\ncontexts: [{{name: c, context: {{cluster: c, user: u}}}}]\n\
                 clusters: [{{name: c, cluster: {{server: 'https://a:6443'{cluster}}}}}]\nusers: [{{name: u, user: {{{user}}}}}]\n"
            )
        };
        let read = |user: &str, cluster: &str| {
            let secret = secret(&[("kubeconfig", &kubeconfig(user, cluster))]);
            configure(&ConnectionSettings::default(), &secret, "system")
        };
        assert!(read("token: abc", "").is_ok());
        assert!(read("token: abc, tokenFile: '', exec: null", ", certificate-authority: ''").is_ok());
        assert!(why(read("token: abc", ", server: 'a:6443'")).contains("without https://"));
        for (user, cluster) in [
            ("exec: {apiVersion: client.authentication.k8s.io/v1, command: sh}", ""),
            ("auth-provider: {name: gcp, config: {}}", ""),
            ("tokenFile: /etc/passwd", ""),
            ("token: abc, tokenFile: '', tokenFile: /a", ""),
            ("token: '', exec: {command: /a, interactiveMode: ''}", ""),
            ("client-certificate: /a, client-key: /b", ""),
            ("token: abc", ", certificate-authority: /etc/passwd"),
        ] {
            assert!(why(read(user, cluster)).contains("refused"), "{user} {cluster}");
        }
    }

    #[test]
    fn an_iam_token_needs_a_connection_that_the_entry_cannot_intercept() {
        let server = "https://a.gr7.eu-west-1.eks.amazonaws.com";
        let kubeconfig = format!(
            "{{current-context: c, contexts: [{{name: c, context: {{cluster: c, user: u}}}}],
              clusters: [{{name: c, cluster: {{server: '{server}'}}}}],
              users: [{{name: u, user: {{exec: {{command: aws, args: [eks, get-token, --cluster-name, prod]}}}}}}]}}"
        );
        let argocd = ConnectionSettings { inventory: Some(Inventory::ArgoCd), ..ConnectionSettings::default() };
        for (settings, secret) in [
            (settings(server), secret(&[("eks-cluster", "prod")])),
            (ConnectionSettings::default(), secret(&[("kubeconfig", &kubeconfig)])),
            (argocd, secret(&[("server", server), ("config", r#"{"awsAuthConfig": {"clusterName": "prod"}}"#)])),
        ] {
            let prepared = configure(&settings, &secret, "system").expect("valid settings");
            let expected = eks::Request { cluster: "prod".to_owned(), region: "eu-west-1".to_owned(), role: None };
            assert_eq!(prepared.authentication, Authentication::Iam(expected));
            assert!(prepared.config.auth_info.exec.is_none());
            for intercepted in [
                ConnectionSettings { proxy_url: Some("http://proxy.example".to_owned()), ..settings.clone() },
                ConnectionSettings { disabled_tls_validations: Some(vec!["SubjectName".to_owned()]), ..settings },
            ] {
                assert!(why(configure(&intercepted, &secret, "system")).contains("an IAM token is not sent"));
            }
        }
    }

    #[test]
    fn a_token_file_is_used_only_for_a_listed_and_verified_server_without_a_credential() {
        let text = "{version: 1, sources: {tokenFiles: [{file: /run/token, servers: ['a.example:6443']}]}}";
        let installed = mcdns_config::Settings::installed(text, "settings.yaml", []).expect("valid settings");
        let configure = |settings: &ConnectionSettings, pairs: &[(&str, &str)]| {
            super::configure(settings, &secret(pairs), "system", &InventoryOptions::default(), installed.token_files())
        };
        let listed = settings("https://a.example:6443");
        let argocd = ConnectionSettings { inventory: Some(Inventory::ArgoCd), ..ConnectionSettings::default() };
        let file = Authentication::File("/run/token".into());
        assert_eq!(configure(&listed, &[]).unwrap().authentication, file);
        assert_eq!(configure(&argocd, &[("server", "a.example:6443"), ("config", "{}")]).unwrap().authentication, file);
        assert_eq!(configure(&listed, &[("token", "own")]).unwrap().authentication, Authentication::Stored);
        for other in ["https://a.example", "https://a.example:6443@b.example"] {
            assert!(why(configure(&settings(other), &[("token-user", "mcdns")])).contains("sources.tokenFiles"));
        }
        for intercepted in [
            ConnectionSettings { proxy_url: Some("http://proxy.example".to_owned()), ..listed.clone() },
            ConnectionSettings { disabled_tls_validations: Some(vec!["*".to_owned()]), ..listed },
        ] {
            assert!(why(configure(&intercepted, &[])).contains("a token from a file is not sent"));
        }
    }

    #[test]
    fn a_kubeconfig_in_utf16_is_read() {
        let text = "\u{feff}{current-context: c, contexts: [{name: c, context: {cluster: c}}], \
                    clusters: [{name: c, cluster: {server: 'https://a:6443'}}]}";
        let bytes = ByteString(text.encode_utf16().flat_map(u16::to_le_bytes).collect());
        let secret = Secret { data: Some([("kubeconfig".to_owned(), bytes)].into()), ..Secret::default() };
        let prepared = configure(&ConnectionSettings::default(), &secret, "system").expect("valid settings");
        assert_eq!(prepared.config.cluster_url.port_u16(), Some(6443));
    }

    #[test]
    fn a_new_token_changes_the_client_digest_but_not_the_server_digest() {
        let one = configure(&settings("a"), &secret(&[("token", "x")]), "system").expect("valid settings");
        let other = configure(&settings("a"), &secret(&[("token", "y")]), "system").expect("valid settings");
        assert_ne!(one.digest, other.digest);
        assert_eq!(one.server, other.server);
        let elsewhere = configure(&settings("b"), &secret(&[("token", "x")]), "system").expect("valid settings");
        assert_ne!(one.server, elsewhere.server);
    }
}
