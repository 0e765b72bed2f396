//! Settings under `rfc2136` in an entry of `publish.to`.

use std::net::SocketAddr;

use mcdns_dns::OwnerName;
use mcdns_plan::ManagerId;
use mcdns_publish::{
    Overlap, SettingError,
    ownership::{OwnershipSettings, TxtRegistry},
    parse_section,
};
use serde::Deserialize;
use serde_json::Value;

use crate::{
    client::Client,
    tsig::{self, Keys},
};

const SERVER: &str = "the IP address of the primary, such as 192.0.2.53 or, with a port, \"[2001:db8::53]:5353\"";
const KEY: &str = "the name of a key in serve.keys";

/// The expected value of each key, for help texts.
pub const HELP: [(&str, &str); 3] = [
    ("server", SERVER),
    ("key", KEY),
    ("ownership", "a mapping of prefix, suffix, wildcardReplacement, formerOwners, encrypt and keyFile"),
];

#[derive(Default, Deserialize)]
#[serde(default)]
struct Section {
    server: Option<String>,
    key: Option<String>,
    ownership: OwnershipSettings,
}

impl Section {
    fn server(&self) -> Result<SocketAddr, SettingError> {
        let text = self
            .server
            .as_ref()
            .ok_or_else(|| SettingError::new("server", "is missing").with_help(format!("write {SERVER}")))?;
        let is_usable = |at: &SocketAddr| at.port() != 0 && !at.ip().is_unspecified() && !at.ip().is_multicast();
        let server = text
            .parse()
            .or_else(|_| text.trim_matches(['[', ']']).parse().map(|address| SocketAddr::new(address, 53)))
            .ok()
            .filter(is_usable);
        server.ok_or_else(|| {
            SettingError::new("server", format!("`{text}` is not the IP address of a server"))
                .with_help(format!("write {SERVER}"))
        })
    }

    /// Parses the name of the TSIG key. Errors do not quote the value, in case the user has entered the secret instead.
    fn key(&self) -> Result<OwnerName, SettingError> {
        let text = self
            .key
            .as_ref()
            .ok_or_else(|| SettingError::new("key", "is missing").with_help(format!("write {KEY}")))?;
        OwnerName::parse(text)
            .map_err(|_| SettingError::new("key", "is not a valid name").with_help(format!("write {KEY}")))
    }
}

/// Whether two publishers write to the same zones. With the same server but different TSIG keys this is unknown,
/// because the server may select a view by the key.
pub fn overlap(one: &Value, other: &Value) -> Overlap {
    let [one, other] = [one, other].map(|section| parse_section::<Section>(section, &HELP).0);
    match (one.server() == other.server(), one.key() == other.key()) {
        (true, true) => Overlap::All,
        (true, false) => Overlap::Perhaps,
        (false, _) => Overlap::Nothing,
    }
}

pub(crate) fn read(
    section: &Value,
    manager: &ManagerId,
    keys: Keys,
) -> Result<(Client, TxtRegistry), Vec<SettingError>> {
    let (section, mut errors): (Section, _) = parse_section(section, &HELP);
    let key = section.key().and_then(|key| tsig::signer(&keys, &key).map(|_| key));
    let registry = section.ownership.to_registry(manager.clone()).map_err(|error| error.within("ownership"));
    match (section.server(), key, registry) {
        (Ok(server), Ok(key), Ok(registry)) if errors.is_empty() => Ok((Client::new(server, key, keys), registry)),
        (server, key, registry) => {
            errors.extend([server.err(), key.err(), registry.err()].into_iter().flatten());
            Err(errors)
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;
    use support::primary::{KEY_NAME, SECRET, SECRET_BASE64};

    use crate::{Key, Keys};

    #[test]
    fn invalid_settings_are_reported_with_their_key() {
        for (section, algorithm, expected) in [
            (json!({"key": KEY_NAME}), "hmac-sha256", "server: is missing"),
            (json!({"server": "ns.example:53", "key": KEY_NAME}), "hmac-sha384", "server: `ns.example:53` is not"),
            (json!({"server": "0.0.0.0:53", "key": KEY_NAME}), "hmac-sha512", "server: `0.0.0.0:53` is not"),
            (json!({"server": "::1"}), "hmac-sha256", "key: is missing"),
            (json!({"server": "[::1]:53", "key": SECRET_BASE64}), "hmac-sha256", "key: serve.keys has no valid key"),
            (json!({"server": "[::1]:53", "key": KEY_NAME}), "hmac-sha1", "key: hmac-sha1 is not supported"),
        ] {
            let keys: Keys = Arc::new(move |name| {
                (name.to_string() == KEY_NAME).then(|| Key { algorithm: algorithm.to_owned(), secret: SECRET.to_vec() })
            });
            let errors = super::SettingError::texts(
                crate::publisher("a", &[], &"prod".parse().unwrap(), &section, keys, None).err().unwrap(),
            );
            assert!(
                matches!(&errors[..], [one] if one.starts_with(expected) && !one.contains(SECRET_BASE64)),
                "{errors:?}"
            );
        }
    }
}
