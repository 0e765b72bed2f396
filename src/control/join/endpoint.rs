//! Reads the URL and TLS settings of a member's API server from the operator's kubeconfig.
//!
//! The kubeconfig's user credentials are never used: the host gets a token that the member issues.

use std::{fs, io, path::PathBuf};

use data_encoding::{BASE64, BASE64_MIME_PERMISSIVE};
use kube::config::Kubeconfig;
use mcdns_crds::has_valid_port;
use mcdns_model::{
    check::{HasHelp, Help},
    help,
};
use thiserror::Error;

/// How a member is reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberEndpoint {
    /// URL of the API server. Its host name is lower-cased, because KubeFed's admission webhook rejects the upper-case
    /// names of EKS.
    pub url: String,
    /// The CA certificates in PEM format; `None` if the kubeconfig relies on the system's roots.
    pub authority: Option<String>,
    /// True if the certificate of the server is not checked.
    pub insecure: bool,
    /// The proxy through which the operator reaches the server.
    pub proxy: Option<String>,
}

/// Why the endpoint of a member cannot be read from a kubeconfig. An operator has to correct it.
#[derive(Debug, Error)]
pub enum EndpointError {
    /// No such context.
    #[error("the kubeconfig has no context `{context}`")]
    NoContext {
        /// The requested name.
        context: String,
        /// All existing contexts.
        known: String,
    },
    /// The context refers to an unknown cluster.
    #[error("context `{context}` names the cluster `{cluster}`, which the kubeconfig does not have")]
    NoCluster {
        /// The context.
        context: String,
        /// The cluster that it names.
        cluster: String,
    },
    /// No usable URL.
    #[error(
        "cluster `{cluster}` of the kubeconfig has the server `{server}`, which is not an https URL with a valid host and port"
    )]
    Server {
        /// The cluster.
        cluster: String,
        /// The URL in the kubeconfig.
        server: String,
    },
    /// The URL is plain HTTP, over which mcdns sends no token.
    #[error(
        "cluster `{cluster}` of the kubeconfig has the server `{server}`, where the token would be sent in the clear, \
         so mcdns refuses to use it"
    )]
    Clear {
        /// The cluster.
        cluster: String,
        /// The URL in the kubeconfig.
        server: String,
    },
    /// The CA file cannot be read.
    #[error("the certificate authority {} cannot be read", path.display())]
    AuthorityFile {
        /// The file.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// The inline CA certificate is not valid.
    #[error("certificate-authority-data of cluster `{cluster}` is not base64-encoded PEM")]
    AuthorityData {
        /// The cluster.
        cluster: String,
    },
}

impl HasHelp for EndpointError {
    fn helps(&self) -> Vec<Help> {
        match self {
            Self::NoContext { known, .. } => vec![help!("its contexts are {known}")],
            Self::Clear { .. } => vec!["name an https address of the API server".into()],
            _ => Vec::new(),
        }
    }
}

impl MemberEndpoint {
    /// Returns the API server of a context, and warnings about it. Reads the CA file, if any.
    ///
    /// # Errors
    ///
    /// The context, its cluster, its URL or its CA is missing or invalid.
    pub fn of(kubeconfig: &Kubeconfig, context: &str) -> Result<(Self, Vec<String>), EndpointError> {
        Self::for_kind(kubeconfig, context, "KubeFedCluster")
    }

    /// As [`Self::of`], with the kind of object that the warnings name.
    pub fn for_kind(kubeconfig: &Kubeconfig, context: &str, kind: &str) -> Result<(Self, Vec<String>), EndpointError> {
        let named = kubeconfig.contexts.iter().find(|entry| entry.name == context);
        let Some(named) = named.and_then(|entry| entry.context.as_ref()) else {
            let known: Vec<&str> = kubeconfig.contexts.iter().map(|entry| entry.name.as_str()).collect();
            let known = if known.is_empty() { "none at all".to_owned() } else { known.join(", ") };
            return Err(EndpointError::NoContext { context: context.to_owned(), known });
        };
        let name = &named.cluster;
        let cluster =
            kubeconfig.clusters.iter().find(|entry| entry.name == *name).and_then(|entry| entry.cluster.as_ref());
        let Some(cluster) = cluster else {
            return Err(EndpointError::NoCluster { context: context.to_owned(), cluster: name.clone() });
        };
        let server = cluster.server.clone().unwrap_or_default();
        let Some(url) = lower_case_host(&server) else {
            return Err(EndpointError::Server { cluster: name.clone(), server });
        };
        if url.starts_with("http:") {
            return Err(EndpointError::Clear { cluster: name.clone(), server });
        }
        let mut warnings = Vec::new();
        let insecure = cluster.insecure_skip_tls_verify == Some(true);
        let authority = match (&cluster.certificate_authority_data, &cluster.certificate_authority) {
            // Like kubectl, ignore the CA with `insecure-skip-tls-verify`.
            _ if insecure => None,
            (Some(data), _) if !data.is_empty() => {
                let octets = BASE64_MIME_PERMISSIVE.decode(data.as_bytes()).ok();
                let text = octets.and_then(|octets| String::from_utf8(octets).ok());
                let pem = text.filter(|text| text.contains("-----BEGIN CERTIFICATE-----"));
                Some(pem.ok_or_else(|| EndpointError::AuthorityData { cluster: name.clone() })?)
            }
            (_, Some(file)) if !file.is_empty() => {
                let path = PathBuf::from(file);
                let read = fs::read_to_string(&path);
                Some(read.map_err(|source| EndpointError::AuthorityFile { path, source })?)
            }
            _ => None,
        };
        if insecure {
            warnings.push(format!(
                "cluster `{name}` of the kubeconfig has insecure-skip-tls-verify, so mcdns will not check the \
                 certificate of {url} either: anyone on the network path can read the token"
            ));
        } else if authority.is_none() {
            warnings.push(format!(
                "cluster `{name}` of the kubeconfig has no certificate authority, so the certificate of {url} must \
                 come from a publicly trusted authority"
            ));
        }
        if let Some(server_name) = cluster.tls_server_name.as_ref().filter(|name| !name.is_empty()) {
            warnings.push(format!(
                "tls-server-name {server_name} of the kubeconfig has no counterpart in a {kind}; the \
                 certificate must name the host of {url}"
            ));
        }
        if is_loopback(&url) {
            warnings.push(format!(
                "{url} is this machine: change apiEndpoint of the {kind} to an address that mcdns can reach \
                 from the host cluster"
            ));
        }
        let proxy = cluster.proxy_url.clone().filter(|proxy| !proxy.is_empty());
        if proxy.as_deref().is_some_and(is_loopback) {
            warnings.push(format!(
                "proxy-url of cluster `{name}` is this machine, so only this command uses it: if mcdns cannot reach \
                 {url} directly, set proxyURL in the {kind}"
            ));
        }
        Ok((Self { url, authority, insecure, proxy }, warnings))
    }

    /// `spec.proxyURL`. A proxy on the operator's machine is left out, because in a Pod its address means the Pod.
    pub(crate) fn stored_proxy(&self) -> Option<&str> {
        self.proxy.as_deref().filter(|proxy| !is_loopback(proxy))
    }

    /// `spec.caBundle`: the CA certificates in base64.
    pub(crate) fn ca_bundle(&self) -> Option<String> {
        self.authority.as_ref().map(|pem| BASE64.encode(pem.as_bytes()))
    }
}

/// The URL with its host name in lower case and without a final slash; `None` if it is not a valid URL.
fn lower_case_host(server: &str) -> Option<String> {
    let (scheme, rest) = server.split_once("://")?;
    let scheme = scheme.to_ascii_lowercase();
    if !matches!(scheme.as_str(), "http" | "https") {
        return None;
    }
    let (host, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let url = format!("{scheme}://{}{}", host.to_ascii_lowercase(), path.trim_end_matches('/'));
    let uri: http::Uri = url.parse().ok()?;
    uri.host().filter(|host| !host.is_empty())?;
    uri.authority().filter(|authority| has_valid_port(authority.as_str()))?;
    Some(url)
}

fn is_loopback(url: &str) -> bool {
    let uri: Option<http::Uri> = url.parse().ok();
    let host = uri.as_ref().and_then(http::Uri::host).unwrap_or_default();
    let address: Option<std::net::IpAddr> = host.trim_matches(['[', ']']).parse().ok();
    let address = address.map(|address| address.to_canonical());
    let last_label = host.trim_end_matches('.').rsplit('.').next().unwrap_or_default();
    last_label.eq_ignore_ascii_case("localhost")
        || address.is_some_and(|address| address.is_loopback() || address.is_unspecified())
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEM: &str = "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n";

    fn kubeconfig(cluster: &str) -> Kubeconfig {
        let data = BASE64.encode(PEM.as_bytes());
        let text = format!(
            "{{apiVersion: v1, kind: Config, contexts: [{{name: 'me@Prod.eksctl.io', context: {{cluster: Prod, user: u}}}}, \
             {{name: 'arn:aws:eks:r:1:cluster/x', context: {{cluster: gone, user: u}}}}], \
             clusters: [{{name: Prod, cluster: {{{}}}}}]}}",
            cluster.replace("DATA", &data)
        );
        Kubeconfig::from_yaml(&text).expect("a kubeconfig")
    }

    fn of(cluster: &str) -> (MemberEndpoint, Vec<String>) {
        MemberEndpoint::of(&kubeconfig(cluster), "me@Prod.eksctl.io").expect("an endpoint")
    }

    #[test]
    fn an_eks_host_is_lower_cased_and_its_ca_is_kept() {
        let (endpoint, warnings) =
            of("server: 'https://0A1B2C.GR7.eu-west-1.EKS.amazonaws.com', certificate-authority-data: DATA");
        assert_eq!(endpoint.url, "https://0a1b2c.gr7.eu-west-1.eks.amazonaws.com");
        assert_eq!(endpoint.authority.as_deref(), Some(PEM));
        assert_eq!((endpoint.insecure, endpoint.proxy, warnings), (false, None, Vec::new()));
    }

    #[test]
    fn the_path_keeps_its_case() {
        let (endpoint, _) = of("server: 'https://Rancher.example/k8s/clusters/C-1/', proxy-url: 'http://proxy:3128'");
        assert_eq!(endpoint.url, "https://rancher.example/k8s/clusters/C-1");
        assert_eq!(endpoint.proxy.as_deref(), Some("http://proxy:3128"));
    }

    #[test]
    fn a_proxy_on_this_machine_is_used_but_not_stored() {
        for (proxy, is_stored) in [
            ("socks5://localhost:1234", false),
            ("http://user:hush@LocalHost.:3128", false),
            ("http://127.0.0.2:3128", false),
            ("socks5://[::1]:1234", false),
            ("socks5://[::ffff:127.0.0.1]:1234", false),
            ("http://localhost.example:3128", true),
        ] {
            let (endpoint, warnings) =
                of(&format!("server: 'https://a.example', certificate-authority-data: DATA, proxy-url: '{proxy}'"));
            assert_eq!(endpoint.proxy.as_deref(), Some(proxy));
            assert_eq!(endpoint.stored_proxy().is_some(), is_stored, "{proxy}");
            assert_eq!(warnings.is_empty(), is_stored, "{proxy}");
            assert!(!warnings.concat().contains("hush"));
        }
    }

    #[test]
    fn an_authority_in_a_file_is_read() {
        let file = std::env::temp_dir().join(format!("mcdns-authority-{}.pem", std::process::id()));
        fs::write(&file, PEM).expect("written");
        let (endpoint, _) = of(&format!("server: 'https://a.example', certificate-authority: '{}'", file.display()));
        fs::remove_file(&file).expect("removed");
        assert_eq!(endpoint.authority.as_deref(), Some(PEM));
    }

    #[test]
    fn risky_settings_get_a_warning() {
        for (cluster, expected) in [
            (
                "server: 'https://a.example', insecure-skip-tls-verify: true, certificate-authority-data: DATA",
                "insecure",
            ),
            ("server: 'https://a.example'", "no certificate authority"),
            ("server: 'https://127.0.0.1:6443', certificate-authority-data: DATA", "is this machine"),
            ("server: 'https://[::1]:6443', certificate-authority-data: DATA", "is this machine"),
            ("server: 'https://a.example', certificate-authority-data: DATA, tls-server-name: b.example", "b.example"),
        ] {
            let (endpoint, warnings) = of(cluster);
            assert_eq!(warnings.len(), 1, "{warnings:?}");
            assert!(warnings[0].contains(expected), "{warnings:?}");
            assert_eq!(endpoint.authority.is_some(), cluster.contains("DATA") && !endpoint.insecure);
        }
    }

    #[test]
    fn errors_name_the_missing_or_invalid_part() {
        let valid = kubeconfig("server: 'https://a.example'");
        for (kubeconfig, context, expected) in [
            (&valid, "nope", "its contexts are me@Prod.eksctl.io, arn:aws:eks:r:1:cluster/x"),
            (&valid, "arn:aws:eks:r:1:cluster/x", "names the cluster `gone`"),
            (&kubeconfig("server: a.example"), "me@Prod.eksctl.io", "not an https URL"),
            (&kubeconfig("server: 'HTTP://a.example'"), "me@Prod.eksctl.io", "in the clear"),
            (&kubeconfig("server: 'https://'"), "me@Prod.eksctl.io", "not an https URL"),
            (
                &kubeconfig("server: 'https://a', certificate-authority: /nowhere/ca.crt"),
                "me@Prod.eksctl.io",
                "/nowhere/ca.crt cannot be read",
            ),
            (
                &kubeconfig("server: 'https://a', certificate-authority-data: '%%'"),
                "me@Prod.eksctl.io",
                "not base64-encoded PEM",
            ),
        ] {
            let error = MemberEndpoint::of(kubeconfig, context).expect_err(expected);
            assert!(error.to_string_with_help().contains(expected), "{error}");
        }
    }
}
