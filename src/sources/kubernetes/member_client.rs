//! Makes the client of a member from its KubeFedCluster and the Secret named there.
//!
//! Whoever can write that Secret must not gain more than a connection to some server: a kubeconfig in it is accepted
//! only if it runs nothing and reads no file here.

use std::{
    collections::BTreeMap,
    hash::{DefaultHasher, Hash, Hasher},
    time::Duration,
};

use http::Uri;
use k8s_openapi::{ByteString, api::core::v1::Secret};
use kube::{
    Client, Config,
    config::{AuthInfo, Kubeconfig},
};
use mcdns_api::has_valid_port;
use mcdns_core::text;

use super::{kubeconfig, member_spec::Reach, proxy, tls};

/// Time limit for connecting, including TLS. A member that takes longer is not reached by its probes (3 s) either.
pub(super) const CONNECT_TIME: Duration = Duration::from_secs(3);

/// Keys of the Secret that may hold a kubeconfig, as other programs write them.
const KUBECONFIG_KEYS: [&str; 3] = ["kubeconfig", "value", "config"];

/// A client and what identifies it.
pub(super) struct Access {
    pub(super) client: Client,
    /// Equal as long as the client would be the same.
    pub(super) digest: u64,
    /// Equal as long as it is the same server.
    pub(super) server: u64,
}

/// The connection settings of a member, before its client is made.
pub(super) struct Plan {
    config: Config,
    unchecked: tls::Unchecked,
    pub(super) digest: u64,
    server: u64,
}

/// Makes the client of a member.
pub(super) fn make(plan: Plan) -> Result<Access, String> {
    let Plan { config, unchecked, digest, server } = plan;
    let client = tls::client(config, unchecked)?;
    Ok(Access { client, digest, server })
}

/// Works out how to reach a member; the error says what to correct.
pub(super) fn plan(reach: &Reach, secret: &Secret, namespace: &str) -> Result<Plan, String> {
    let name = &reach.secret_ref.name;
    let data = secret.data.as_ref();
    let value = |key: &str| data.and_then(|data| data.get(key)).map(|ByteString(octets)| octets.as_slice());
    let unchecked = tls::Unchecked::read(reach.disabled_tls_validations.as_deref().unwrap_or_default())?;
    let mut config = if let Some(token) = value("token") {
        let token = text::decode(token).map_err(|error| format!("`token` in Secret {namespace}/{name}: {error}"))?;
        let mut config = Config::new(endpoint(&reach.api_endpoint)?);
        config.auth_info = AuthInfo { token: Some(token.trim().to_owned().into()), ..AuthInfo::default() };
        config.root_cert = authorities(reach.ca_bundle.as_deref(), value("ca.crt"))?;
        config
    } else if let Some(bytes) = KUBECONFIG_KEYS.iter().find_map(|key| value(key)) {
        let text =
            text::decode(bytes).map_err(|error| format!("the kubeconfig in Secret {namespace}/{name}: {error}"))?;
        of_kubeconfig(&text).map_err(|why| format!("the kubeconfig in Secret {namespace}/{name} {why}"))?
    } else {
        return Err(format!("Secret {namespace}/{name} has no `token`; join the cluster again with `mcdns join`"));
    };
    if let Some(url) = reach.proxy_url.as_deref().filter(|url| !url.is_empty()) {
        config.proxy_url = Some(proxy::parse("spec.proxyURL", url)?);
    }
    proxy::add_from_environment(&mut config)?;
    config.connect_timeout = Some(CONNECT_TIME);
    // Watches and probes wait and retry by themselves.
    config.default_retry = false;
    let mut hasher = DefaultHasher::new();
    (config.cluster_url.to_string(), &config.root_cert).hash(&mut hasher);
    let server = hasher.finish();
    let sorted: BTreeMap<_, _> = data.into_iter().flatten().map(|(key, value)| (key, &value.0)).collect();
    (reach, sorted).hash(&mut hasher);
    Ok(Plan { config, unchecked, digest: hasher.finish(), server })
}

/// Parses `spec.apiEndpoint`: a URL, or a host with or without a port, which means HTTPS.
fn endpoint(text: &str) -> Result<Uri, String> {
    let wrong =
        || "spec.apiEndpoint is missing or not a valid address; write for example https://192.0.2.1:6443".to_owned();
    let text = text.trim();
    if text.is_empty() {
        return Err(wrong());
    }
    let with_scheme = if text.contains("://") { text.to_owned() } else { format!("https://{text}") };
    let uri: Uri = with_scheme.parse().map_err(|_| wrong())?;
    let has_port = uri.authority().is_some_and(|authority| has_valid_port(authority.as_str()));
    match (uri.scheme_str(), uri.host()) {
        // A bearer token is worth as much as a password.
        (Some("http"), _) => Err("spec.apiEndpoint must not be http://, since the token would be sent in the clear; \
                                  write https://"
            .to_owned()),
        (Some("https"), Some(host)) if !host.is_empty() && has_port => Ok(uri),
        _ => Err(wrong()),
    }
}

/// The accepted certificate authorities, in DER; `None` for those of the system.
fn authorities(bundle: Option<&str>, of_secret: Option<&[u8]>) -> Result<Option<Vec<Vec<u8>>>, String> {
    let bundle = bundle.map(str::trim).filter(|bundle| !bundle.is_empty());
    let (field, pem) = match (bundle, of_secret.filter(|pem| !pem.is_empty())) {
        (Some(bundle), _) => {
            // The same decoder that reads Secrets.
            let quoted = serde_json::Value::String(bundle.split_ascii_whitespace().collect());
            let decoded: Result<ByteString, _> = serde_json::from_value(quoted);
            ("spec.caBundle", decoded.map_err(|_| "spec.caBundle is not valid base64".to_owned())?.0)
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

/// Reads a kubeconfig written by somebody who may write Secrets, who need not be the operator of mcdns.
fn of_kubeconfig(text: &str) -> Result<Config, String> {
    // The parser's error message may quote what it read, which is secret.
    let config = Kubeconfig::from_yaml(text).map_err(|_| "is not a valid kubeconfig".to_owned())?;
    for user in config.auth_infos.iter().filter_map(|user| user.auth_info.as_ref()) {
        let refused = [
            ("an exec plug-in", user.exec.is_some()),
            ("an auth-provider", user.auth_provider.is_some()),
            ("a tokenFile", user.token_file.is_some()),
            ("a client-certificate file", user.client_certificate.is_some()),
            ("a client-key file", user.client_key.is_some()),
        ];
        if let Some((what, _)) = refused.iter().find(|(_, there)| *there) {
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
    let config = config.map_err(|_| "has no usable context, cluster or user".to_owned())?;
    if config.cluster_url.scheme_str() == Some("http") {
        return Err("has a server with http://, which would send the token in the clear".to_owned());
    }
    Ok(config)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secret(pairs: &[(&str, &str)]) -> Secret {
        let data =
            pairs.iter().map(|(key, value)| ((*key).to_owned(), ByteString(value.as_bytes().to_vec()))).collect();
        Secret { data: Some(data), ..Secret::default() }
    }

    fn reach(api_endpoint: &str) -> Reach {
        Reach { api_endpoint: api_endpoint.to_owned(), ..Reach::default() }
    }

    fn why(result: Result<Plan, String>) -> String {
        result.err().expect("it is refused")
    }

    #[test]
    fn a_token_and_an_address_suffice() {
        for address in
            ["https://a.example:6443", "a.example:6443", "a.example", "192.0.2.1", "https://[2001:db8::1]:6443"]
        {
            let plan = plan(&reach(address), &secret(&[("token", "abc\n")]), "system");
            assert!(plan.is_ok(), "{address}: {:?}", plan.err());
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
            assert!(endpoint(address).is_err(), "{address}");
        }
    }

    #[test]
    fn what_is_missing_is_named() {
        assert!(why(plan(&reach("a"), &secret(&[]), "system")).contains("no `token`"));
        assert!(why(plan(&reach(""), &secret(&[("token", "x")]), "system")).contains("spec.apiEndpoint"));
        assert!(why(plan(&reach("http://a"), &secret(&[("token", "x")]), "system")).contains("in the clear"));
        let odd = Reach { ca_bundle: Some("%%%".to_owned()), ..reach("a") };
        assert!(why(plan(&odd, &secret(&[("token", "x")]), "system")).contains("base64"));
        let empty = Reach { ca_bundle: Some("YWJj".to_owned()), ..reach("a") };
        assert!(why(plan(&empty, &secret(&[("token", "x")]), "system")).contains("no certificate"));
        let proxy = Reach { proxy_url: Some("ftp://p".to_owned()), ..reach("a") };
        assert!(why(plan(&proxy, &secret(&[("token", "x")]), "system")).contains("spec.proxyURL"));
    }

    #[test]
    fn a_kubeconfig_that_runs_or_reads_something_here_is_refused() {
        let kubeconfig = |user: &str, cluster: &str| {
            format!(
                "apiVersion: v1\nkind: Config\ncurrent-context: c\ncontexts: [{{name: c, context: {{cluster: c, user: u}}}}]\n\
                 clusters: [{{name: c, cluster: {{server: 'https://a:6443'{cluster}}}}}]\nusers: [{{name: u, user: {{{user}}}}}]\n"
            )
        };
        let read = |user: &str, cluster: &str| {
            let secret = secret(&[("kubeconfig", &kubeconfig(user, cluster))]);
            plan(&Reach::default(), &secret, "system")
        };
        assert!(read("token: abc", "").is_ok());
        for (user, cluster) in [
            ("exec: {apiVersion: client.authentication.k8s.io/v1, command: sh}", ""),
            ("auth-provider: {name: gcp, config: {}}", ""),
            ("tokenFile: /etc/passwd", ""),
            ("client-certificate: /a, client-key: /b", ""),
            ("token: abc", ", certificate-authority: /etc/passwd"),
        ] {
            assert!(why(read(user, cluster)).contains("refused"), "{user} {cluster}");
        }
    }

    #[test]
    fn a_kubeconfig_in_utf16_is_read() {
        let text = "\u{feff}{current-context: c, contexts: [{name: c, context: {cluster: c}}], \
                    clusters: [{name: c, cluster: {server: 'https://a:6443'}}]}";
        let bytes = ByteString(text.encode_utf16().flat_map(u16::to_le_bytes).collect());
        let secret = Secret { data: Some([("kubeconfig".to_owned(), bytes)].into()), ..Secret::default() };
        let plan = plan(&Reach::default(), &secret, "system").expect("a plan");
        assert_eq!(plan.config.cluster_url.port_u16(), Some(6443));
    }

    #[test]
    fn a_new_token_is_another_client_and_the_same_server() {
        let one = plan(&reach("a"), &secret(&[("token", "x")]), "system").expect("a plan");
        let other = plan(&reach("a"), &secret(&[("token", "y")]), "system").expect("a plan");
        assert_ne!(one.digest, other.digest);
        assert_eq!(one.server, other.server);
        let elsewhere = plan(&reach("b"), &secret(&[("token", "x")]), "system").expect("a plan");
        assert_ne!(one.server, elsewhere.server);
    }
}
