//! Reads kubeconfig files as kubectl does, and turns a context into connection settings.
//!
//! The loader of `kube` is not used: it matches `NO_PROXY` against the proxy instead of the server, fails on a trailing
//! comma in it, and panics on a truncated UTF-16 file.

use std::{
    env, fs,
    path::{MAIN_SEPARATOR, Path, PathBuf},
};

use http::Uri;
use kube::{
    Config,
    config::{AuthInfo, ExecAuthCluster, Kubeconfig, KubeconfigError},
};
use mcdns_kube_client::{kubeconfig::parse, tls};
use mcdns_model::text;

/// Reads the named file, else the files in `$KUBECONFIG`, else `~/.kube/config`.
///
/// # Errors
///
/// A file cannot be read or parsed. Missing files in `$KUBECONFIG` are skipped, unless all are missing.
pub fn read(named: Option<&Path>) -> Result<Kubeconfig, KubeconfigError> {
    read_merged(&paths(named))
}

/// Returns the files that [`read`] uses. There are none only if the user has no home directory.
pub(super) fn paths(named: Option<&Path>) -> Vec<PathBuf> {
    if let Some(path) = named {
        return vec![path.to_owned()];
    }
    let listed = paths_in_environment();
    if listed.is_empty() { env::home_dir().iter().map(|home| home.join(".kube/config")).collect() } else { listed }
}

/// Returns the files that `$KUBECONFIG` lists.
pub(super) fn paths_in_environment() -> Vec<PathBuf> {
    let list = env::var_os("KUBECONFIG").unwrap_or_default();
    env::split_paths(&list).filter(|path| !path.as_os_str().is_empty()).collect()
}

/// Whether a file is known not to exist.
pub(super) fn is_missing(path: &Path) -> bool {
    matches!(path.try_exists(), Ok(false))
}

/// Merges the files; earlier ones take precedence. Missing files are skipped, unless all are missing.
pub(super) fn read_merged(paths: &[PathBuf]) -> Result<Kubeconfig, KubeconfigError> {
    if paths.is_empty() {
        return Err(KubeconfigError::FindPath);
    }
    let all_missing = paths.iter().all(|path| is_missing(path));
    let mut paths = paths.iter().filter(|path| all_missing || !is_missing(path));
    paths.try_fold(Kubeconfig::default(), |merged, path| merged.merge(read_file(path)?))
}

fn read_file(path: &Path) -> Result<Kubeconfig, KubeconfigError> {
    let unreadable = |error| KubeconfigError::ReadConfig(error, path.to_owned());
    let bytes = fs::read(path).map_err(unreadable)?;
    let text = text::decode(&bytes).map_err(|error| unreadable(error.into()))?;
    let mut kubeconfig = parse(&text)?;
    // Paths in a kubeconfig are relative to its directory.
    for file in referenced_files(&mut kubeconfig) {
        *file = path.with_file_name(&*file).to_string_lossy().into_owned();
    }
    Ok(kubeconfig)
}

/// The paths of the certificates, keys, tokens and programs that a kubeconfig names.
pub(super) fn referenced_files(kubeconfig: &mut Kubeconfig) -> impl Iterator<Item = &mut String> {
    let clusters = kubeconfig.clusters.iter_mut().filter_map(|named| named.cluster.as_mut());
    let mut files: Vec<&mut Option<String>> = clusters.map(|cluster| &mut cluster.certificate_authority).collect();
    for user in kubeconfig.auth_infos.iter_mut().filter_map(|named| named.auth_info.as_mut()) {
        files.extend([&mut user.client_certificate, &mut user.client_key, &mut user.token_file]);
        // A command without a separator is looked up on the PATH.
        let command = user.exec.as_mut().map(|exec| &mut exec.command);
        files.extend(command.filter(|command| command.as_ref().is_some_and(|name| name.contains(MAIN_SEPARATOR))));
    }
    files.into_iter().flatten().filter(|file| !file.is_empty())
}

/// Returns the connection settings of the named or current context. The only proxy in them is its `proxy-url`.
///
/// # Errors
///
/// The context or its cluster is missing or invalid.
pub fn config(kubeconfig: &Kubeconfig, context: Option<&str>) -> Result<Config, KubeconfigError> {
    let name = context.or(kubeconfig.current_context.as_deref()).ok_or(KubeconfigError::CurrentContextNotSet)?;
    let context = kubeconfig.contexts.iter().find(|one| one.name == name).and_then(|one| one.context.as_ref());
    let context = context.ok_or_else(|| KubeconfigError::LoadContext(name.to_owned()))?;
    let cluster = kubeconfig.clusters.iter().find(|one| one.name == context.cluster);
    let cluster = cluster.and_then(|one| one.cluster.as_ref());
    let cluster = cluster.ok_or_else(|| KubeconfigError::LoadClusterOfContext(context.cluster.clone()))?;
    let user = kubeconfig.auth_infos.iter().find(|one| Some(&one.name) == context.user.as_ref());

    let server = cluster.server.as_deref().ok_or(KubeconfigError::MissingClusterUrl)?;
    // For kubectl, an address without a scheme means HTTP without credentials, as `kubectl proxy` serves it.
    let has_scheme = server.contains("://");
    let url = if has_scheme { server.to_owned() } else { format!("http://{server}") };
    let mut config = Config::new(url.parse().map_err(KubeconfigError::ParseClusterUrl)?);
    // This conversion loads the certificate authority, from its file or from base64.
    let loaded = ExecAuthCluster::try_from(cluster)?;
    config.root_cert = loaded.certificate_authority_data.as_deref().map(tls::certificates);
    config.auth_info = user.and_then(|one| one.auth_info.clone()).unwrap_or_default();
    if !has_scheme {
        config.auth_info = without_credentials(config.auth_info);
    }
    if let Some(exec) = config.auth_info.exec.as_mut().filter(|exec| exec.provide_cluster_info) {
        exec.cluster = Some(loaded);
    }
    if let Some(namespace) = &context.namespace {
        config.default_namespace.clone_from(namespace);
    }
    config.accept_invalid_certs = cluster.insecure_skip_tls_verify.unwrap_or_default();
    config.disable_compression = cluster.disable_compression.unwrap_or_default();
    config.tls_server_name.clone_from(&cluster.tls_server_name);
    let proxy = cluster.proxy_url.as_deref().filter(|url| !url.is_empty());
    config.proxy_url = proxy.map(str::parse::<Uri>).transpose().map_err(KubeconfigError::ParseProxyUrl)?;
    Ok(config)
}

fn without_credentials(user: AuthInfo) -> AuthInfo {
    let AuthInfo { impersonate, impersonate_uid, impersonate_groups, impersonate_user_extra, .. } = user;
    AuthInfo { impersonate, impersonate_uid, impersonate_groups, impersonate_user_extra, ..AuthInfo::default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "current-context: münchen\r\n\
        contexts: [{name: münchen, context: {cluster: c, user: u, namespace: shop}}]\r\n\
        clusters: [{name: c, cluster: {server: 'https://a.example', certificate-authority: pki/ca.crt, \
            tls-server-name: b.example, proxy-url: 'http://proxy.example:3128'}}]\r\n\
        users: [{name: u, user: {tokenFile: /run/token, exec: {command: bin/login, provideClusterInfo: true}}}, \
            {name: v, user: {client-key: key.pem, exec: {command: aws}}}]\r\n";

    fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(unit).collect()
    }

    #[test]
    fn a_syntax_error_has_its_line_but_not_the_token() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, "users:\n- name: a\n  user:\n\ttoken: hush\n").unwrap();
        let message = read(Some(file.path())).unwrap_err().to_string();
        assert!(message.contains("line 4") && !message.contains("hush"), "{message}");
    }

    #[test]
    fn a_file_is_read_in_every_encoding_with_paths_relative_to_its_directory() {
        let directory = tempfile::tempdir().unwrap();
        let inside = |name: &str| directory.path().join(name).to_str().map(str::to_owned);
        fs::create_dir(directory.path().join("pki")).unwrap();
        let pem = "-----BEGIN CERTIFICATE-----\nYWJj\n-----END CERTIFICATE-----";
        fs::write(directory.path().join("pki/ca.crt"), pem).unwrap();
        let file = directory.path().join("config");
        let marked = format!("\u{feff}{TEXT}");
        for bytes in [
            TEXT.into(),
            marked.clone().into_bytes(),
            utf16(&marked, u16::to_le_bytes),
            utf16(&marked, u16::to_be_bytes),
        ] {
            fs::write(&file, bytes).unwrap();
            let kubeconfig = read(Some(&file)).unwrap();
            let other = kubeconfig.auth_infos[1].auth_info.clone().unwrap();
            assert_eq!((other.client_key, other.exec.unwrap().command), (inside("key.pem"), Some("aws".into())));
            let config = config(&kubeconfig, None).unwrap();
            assert_eq!((config.root_cert, &*config.default_namespace), (Some(vec![b"abc".to_vec()]), "shop"));
            assert_eq!(config.proxy_url.unwrap().host(), Some("proxy.example"));
            assert_eq!(config.tls_server_name.as_deref(), Some("b.example"));
            assert_eq!(config.auth_info.token_file.as_deref(), Some("/run/token"));
            let exec = config.auth_info.exec.unwrap();
            assert_eq!(exec.command, inside("bin/login"));
            assert_eq!(exec.cluster.unwrap().server.as_deref(), Some("https://a.example"));
        }
    }

    #[test]
    fn a_truncated_utf16_file_is_an_error_that_names_the_encoding() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let bytes = utf16(&format!("\u{feff}{TEXT}"), u16::to_le_bytes);
        fs::write(&file, &bytes[..bytes.len() - 1]).unwrap();
        let error = read(Some(file.path())).unwrap_err().to_string();
        assert!(error.contains("UTF-16") && error.contains("save the file as UTF-8"), "{error}");
    }
}
