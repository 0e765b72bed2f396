//! An API server with an unusable certificate.

use std::fs;

use serde_json::json;

use crate::program::{Process, Program, Scratch, certificate::certify_for, eventually, run, text, tool};

#[test]
fn a_ca_certificate_at_the_api_server_is_explained() {
    let scratch = Scratch::new();
    let settings = scratch.path("settings.json");
    fs::write(&settings, json!({"version": 1, "admin": {"listen": support::free_address()}}).to_string())
        .expect("a file");
    // `openssl req -x509` sets CA:TRUE.
    let (certificate, key) = certify_for(&scratch.path(""), "IP:127.0.0.1");
    let address = support::free_address();
    let mut openssl = tool("openssl");
    openssl.args(["s_server", "-quiet", "-www", "-accept", &address.to_string()]);
    let _server = Process::spawn(openssl.args(["-cert", text(&certificate), "-key", text(&key)]));
    eventually("the server listens", || std::net::TcpStream::connect(address));
    let cluster = json!({"server": format!("https://{address}"), "certificate-authority": certificate});
    let kubeconfig = json!({"current-context": "c", "contexts": [{"name": "c", "context": {"cluster": "c"}}],
        "clusters": [{"name": "c", "cluster": cluster}]});
    let file = scratch.path("kubeconfig");
    fs::write(&file, kubeconfig.to_string()).expect("a file");
    let advice = "give the server a certificate with CA:FALSE";
    for command in ["clusters", "status", "cordon c", "join c"] {
        let flags = ["--kubeconfig", text(&file), "--settings", text(&settings)];
        let output = run(&command.split(' ').chain(flags).collect::<Vec<_>>()).summary();
        assert!(output.contains(advice) && !output.contains("CaUsedAsEndEntity"), "{output}");
    }
    Program::run_with(&["--kubeconfig", text(&file)]).until_log_has(advice);
}
