//! The publisher against real servers.

mod battery;
mod failures;
mod other_writers;
mod proxy;
mod records;

use std::{net::SocketAddr, sync::Arc};

use mcdns_dns::OwnerName;
use mcdns_plan::ManagerId;
use mcdns_publish::Publisher;
use serde_json::json;
use support::primary::{KEY_NAME, SECRET};

use crate::{Key, Keys};

const APEX: &str = "example.com";

fn name(text: &str) -> OwnerName {
    text.parse().expect("a name")
}

fn manager() -> ManagerId {
    "prod".parse().expect("a manager")
}

fn keys(algorithm: &'static str, secret: &'static [u8]) -> Keys {
    Arc::new(move |key| {
        (*key == name(KEY_NAME)).then(|| Key { algorithm: algorithm.to_owned(), secret: secret.to_vec() })
    })
}

fn open(server: SocketAddr, manager: &ManagerId) -> Arc<dyn Publisher> {
    let section = json!({"server": server, "key": KEY_NAME});
    crate::publisher("primary", &[], manager, &section, keys("hmac-sha256", SECRET), None).expect("a publisher")
}
