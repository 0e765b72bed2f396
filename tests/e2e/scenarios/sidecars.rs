//! A sidecar such as Istio's forwards other clients from 127.0.0.6 to the Pod's address. They are not local.

use std::{fs, net::Ipv4Addr};

use e2e::{mcdns::Wanted, network, programs};
use serde_json::json;
use support::process::tool;

const POD: &str = "10.244.1.5";
const SIDECAR: &str = "127.0.0.6";
const LOOPBACK: &str = "127.0.0.1";
const ZONE: &str = "$ORIGIN example.com.\n@ 60 SOA ns hostmaster 1 60 60 60 60\n@ 60 NS ns\nns 60 A 192.0.2.53\n";

#[test]
fn only_a_connection_between_loopback_addresses_is_local() {
    network::isolated(0, |_| {
        for address in [POD, SIDECAR] {
            programs::output(tool("ip").args(["address", "add", address, "dev", "lo"]));
        }
        let folder = tempfile::tempdir().expect("a folder");
        let zone = folder.path().join("example.com.zone");
        fs::write(&zone, ZONE).expect("a writable file");
        let written = json!({"serve": {"transfer": {"allow": ["127.0.0.0/8"]}}});
        for (name, settings, transfers_to_sidecar) in [("default", json!({}), false), ("written", written, true)] {
            let wanted = Wanted::master_file(folder.path().join(name), &zone).settings(&settings);
            let mut mcdns = wanted.start_at(Ipv4Addr::UNSPECIFIED);
            mcdns.until_ready();
            let transfers = |destination: &str| {
                let mut dig = tool("dig");
                dig.args(["-b", SIDECAR, "-p", &mcdns.server.port().to_string(), &format!("@{destination}")]);
                programs::output(dig.args(["example.com", "AXFR"])).contains("192.0.2.53")
            };
            assert!(transfers(LOOPBACK), "{name}");
            assert_eq!(transfers(POD), transfers_to_sidecar, "{name}");

            let release = |destination: &str| {
                let url = format!("http://{destination}:{}/api/v1/holds/none/release", mcdns.admin.port());
                let mut curl = tool("curl");
                curl.args(["--silent", "--noproxy", "*", "--interface", SIDECAR, "--request", "POST", &url]);
                programs::output(curl.args(["--output", "/dev/null", "--write-out", "%{http_code}"]))
            };
            assert_eq!(release(LOOPBACK), "404");
            assert_eq!(release(POD), "401");
        }
    });
}
