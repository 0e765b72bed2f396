//! The setting `sources.tokenFiles`: files with bearer tokens, each with the API servers that may receive it.

use std::path::PathBuf;

use super::{
    Settings, discovery,
    field::{Field, List},
    layers::{Layers, Origin, Setting, join},
    parse::ParseError,
    schema,
};

/// An entry of `sources.tokenFiles`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TokenFile {
    /// `file`.
    pub file: PathBuf,
    /// `servers`, in lower case: patterns of host names, each with or without a port.
    pub servers: Vec<String>,
}

impl TokenFile {
    /// Whether the API server at this host and HTTPS port may receive the token.
    pub fn admits(&self, host: &str, port: Option<u16>) -> bool {
        let host = host.to_ascii_lowercase();
        let with_port = format!("{host}:{}", port.unwrap_or(443));
        self.servers.iter().any(|pattern| matches_pattern(pattern, &host) || matches_pattern(pattern, &with_port))
    }
}

impl Settings {
    /// `sources.tokenFiles`.
    pub fn token_files(&self) -> &[TokenFile] {
        &self.token_files.value
    }
}

/// Whether a text matches a pattern in which each `*` stands for any text.
pub fn matches_pattern(pattern: &str, text: &str) -> bool {
    let Some((first, rest)) = pattern.split_once('*') else { return pattern == text };
    let (middle, last) = rest.rsplit_once('*').unwrap_or(("", rest));
    let inner = text.strip_prefix(first).and_then(|text| text.strip_suffix(last));
    inner.and_then(|inner| middle.split('*').try_fold(inner, |inner, part| Some(inner.split_once(part)?.1))).is_some()
}

pub(super) fn read(layers: &mut Layers<'_>, list: &Field<List<schema::TokenFile>>) -> Setting<Vec<TokenFile>> {
    let mut entries = Vec::new();
    for entry in list.iter() {
        if !layers.has(&entry.file) {
            layers.refuse(&entry.file, "is missing", "write the path of the file that has the token");
        }
        let file = layers.file_value(&entry.file);
        let servers = layers.parse_list(&entry.servers, server_pattern).unwrap_or_default();
        if !entry.servers.items().iter().any(|item| layers.has(item)) {
            layers.refuse(&entry.servers, "is missing", "list the API servers that may receive the token");
        }
        layers.row(&entry.servers, join(&servers, ToString::to_string));
        entries.extend(file.map(|file| TokenFile { file, servers }));
    }
    let origin = discovery::origin_in(&layers.rows, layers.path(list)).unwrap_or(Origin::Default);
    Setting { value: entries, origin }
}

fn server_pattern(text: &str) -> Result<String, ParseError> {
    let help = "write a host name or an address, with or without a port, such as api.ohio-1.example.com:6443";
    if !text.chars().all(|character| character.is_ascii_alphanumeric() || "-._:[]*".contains(character)) {
        // The text is not quoted, because it may be a URL with a password.
        return Err(ParseError::new("is not a host name", help));
    }
    // Anyone who can register a cluster could otherwise have the token sent to a server of their own.
    let host = text.rsplit_once(':').map_or(text, |(host, _)| host);
    if !host.contains(|character: char| character.is_ascii_alphanumeric() || character == ':') {
        return Err(ParseError::new(format!("`{text}` does not limit the servers"), help));
    }
    Ok(text.to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use rstest::rstest;

    use super::*;

    #[rstest]
    #[case("api.example.com", "API.example.com", Some(6443), true)]
    #[case("api.example.com:443", "api.example.com", None, true)]
    #[case("api.example.com:6443", "api.example.com", Some(6444), false)]
    #[case("*.example.com", "a.example.com.example.net", None, false)]
    #[case("[2001:db8::1]:6443", "[2001:db8::1]", Some(6443), true)]
    fn a_pattern_matches_the_host_with_or_without_its_port(
        #[case] pattern: &str,
        #[case] host: &str,
        #[case] port: Option<u16>,
        #[case] expected: bool,
    ) {
        let entry = TokenFile { file: PathBuf::new(), servers: vec![server_pattern(pattern).unwrap()] };
        assert_eq!(entry.admits(host, port), expected);
    }

    #[rstest]
    fn a_url_or_a_pattern_for_all_servers_is_refused(#[values("https://a.example", "*", "*.*:443", "")] text: &str
    ) {
        assert!(server_pattern(text).is_err());
    }
}
