//! Settings for servers that exchange probe results.

use std::{fs, path::Path};

use serde_json::{Value, json};
use support::free_address;

use crate::authority::Authority;

/// The metric that counts the peers whose results are recent enough to vote.
pub const HEARD: &str = "mcdns_probe_peer_up";

/// Returns the `probes` section of each vantage point, with all others as its peers. The files go into `folder`.
#[track_caller]
pub fn settings(folder: &Path, vantage_points: &[&str]) -> Vec<Value> {
    let write = |name: &str, text: &str| {
        fs::write(folder.join(name), text).expect("a file that can be written");
        folder.join(name)
    };
    let authority = Authority::new("peers of a test");
    let identity = authority.server();
    let (certificate, key) =
        (write("tls.crt", &identity.certificate.pem()), write("tls.key", &identity.key.serialize_pem()));
    let (ca, token) = (write("ca.crt", &authority.pem()), write("token", "the-token-of-all-peers\n"));
    let listeners: Vec<_> = vantage_points.iter().map(|_| free_address()).collect();
    let section = |(name, own)| {
        let peers: Vec<_> =
            listeners.iter().filter(|other| *other != own).map(|peer| format!("https://{peer}")).collect();
        json!({"vantagePoint": name, "listen": own, "peers": peers, "tokenFile": token,
            "certificate": certificate, "key": key, "ca": ca})
    };
    vantage_points.iter().zip(&listeners).map(section).collect()
}
