//! `mcdns run` publishes a directory to BIND.

use std::fs;

use rustix::process::Signal;
use serde_json::json;
use support::primary::{KEY_NAME, Kind, Primary, SECRET_BASE64};

use crate::program::{Program, Scratch, replace, run, text, until_equal};

const APEX: &str = "example.com";
const DOMAIN: &str = "{apiVersion: multiclusterdns.kubefed.io/v1alpha1, kind: Domain, domain: example.com, \
                      metadata: {name: fed, namespace: kube-federation-system}}";

#[test]
fn changes_reach_bind_and_a_restart_writes_nothing() {
    let (scratch, bind) = (Scratch::new(), Primary::start(Kind::Bind, &[(APEX, "www TXT theirs")]));
    let [directory, file, secret] = ["federation", "settings.yaml", "secret"].map(|name| scratch.path(name));
    fs::create_dir_all(directory.join("host")).expect("created");
    replace(&directory.join("hosts"), "");
    replace(&directory.join("host/domain.yaml"), DOMAIN);
    replace(&secret, SECRET_BASE64);
    let settings = json!({
        "version": 1, "serve": {"keys": [{"name": KEY_NAME, "secretFile": secret}]},
        "publish": {"manager": "prod", "to": [{"name": "corporate", "zones": [APEX], "rfc2136": bind.section()}]},
    });
    replace(&file, &settings.to_string());
    let set = |address: &str| {
        let object = json!({
            "apiVersion": "externaldns.k8s.io/v1alpha1", "kind": "DNSEndpoint",
            "metadata": {"name": "www", "namespace": "shop"},
            "spec": {"endpoints": [{"dnsName": "www.example.com", "recordType": "A", "targets": [address]}]},
        });
        replace(&directory.join("host/www.json"), &object.to_string());
    };
    let publish = |address: &str| {
        set(address);
        until_equal("BIND has the address", &vec![address.to_owned()], || bind.data(APEX, "www.example.com", "A"));
    };
    let arguments = [text(&directory), "--settings", text(&file)];

    set("192.0.2.1");
    let plan = run(&[&["plan"], &arguments[..]].concat()).expect_code(0).stdout;
    assert!(plan.contains("corporate") && plan.contains(" A 192.0.2.1") && bind.serial(APEX) == 1, "{plan}");
    let program = Program::run_with(&arguments);
    publish("192.0.2.1");
    publish("192.0.2.2");
    let table = run(&["settings", "--settings", text(&file)]).expect_code(0).stdout;
    let explained = run(&["explain", "www.example.com", "--admin", &program.admin.to_string()]).expect_code(0).stdout;
    for shown in [table, explained, program.page("/ui/publishers").1, program.log()] {
        assert!(shown.contains("corporate") && !shown.contains(SECRET_BASE64), "{shown}");
    }
    program.stop().expect_code(0);

    let (serial, program) = (bind.serial(APEX), Program::run_with(&arguments));
    until_equal("the zone is compared", &true, || program.api("GET publishers").to_string().contains("\"Published\""));
    publish("192.0.2.3");
    assert_eq!(bind.serial(APEX), serial + 1);
    assert_eq!(bind.data(APEX, "www.example.com", "TXT"), ["\"theirs\""]);

    for (value, is_rejected) in [(SECRET_BASE64.replace('M', "N"), true), (SECRET_BASE64.to_owned(), false)] {
        replace(&secret, &value);
        program.signal(Signal::HUP);
        until_equal("the new secret is used", &is_rejected, || program.page("/plan").1.contains("BADSIG"));
    }
}
