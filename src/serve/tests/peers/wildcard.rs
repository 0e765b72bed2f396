//! dig against a server on a wildcard address.

use std::net::Ipv4Addr;

use support::process::{run, tool};

use crate::fixtures::wildcard::server;

/// If the source is not the queried address, dig reports a "reply from unexpected source".
#[test]
fn dig_accepts_answers_from_every_address() {
    let (_server, port) = server(Ipv4Addr::UNSPECIFIED.into());
    for address in ["127.0.0.2", "127.0.0.3"] {
        let server = format!("@{address}");
        let port = port.to_string();
        let arguments = [&server, "-p", &port, "+short", "+time=20", "+tries=1", "www.example.com", "A"];
        assert_eq!(run(tool("dig").args(arguments)).expect_code(0).stdout, "192.0.2.1\n");
    }
}
