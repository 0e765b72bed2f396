//! `mcdns run` publishes a directory to BIND.

use std::fs;

use rustix::process::Signal;
use serde_json::json;
use support::primary::{KEY_NAME, Kind, Options, Primary, SECOND_KEY, SECRET_BASE64};

use crate::program::{Program, Scratch, replace, run, site::DOMAIN, text, until_equal};

const APEX: &str = "example.com";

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
        until_equal("the new secret is used", &is_rejected, || program.page("/api/v1/plan").1.contains("BADSIG"));
    }
}

#[test]
fn two_views_are_published_only_to_two_views_of_bind() {
    for views in [true, false] {
        let bind = Primary::start_with(Kind::Bind, &[(APEX, "")], Options { views, ..Options::default() });
        let scratch = Scratch::new();
        let [directory, file] = ["federation", "settings.yaml"].map(|name| scratch.path(name));
        fs::create_dir_all(directory.join("host")).expect("created");
        replace(&directory.join("host/domain.yaml"), &DOMAIN.replace("kind:", "nameServer: 10.0.0.53, kind:"));
        let www = "{apiVersion: externaldns.k8s.io/v1alpha1, kind: DNSEndpoint, metadata: {name: www, namespace: shop}, \
                   spec: {endpoints: [{dnsName: www.example.com, recordType: A, targets: [10.0.0.1, 192.0.2.1]}]}}";
        replace(&directory.join("host/www.yaml"), www);
        let keys = [KEY_NAME, SECOND_KEY].map(|key| json!({"name": key, "secret": SECRET_BASE64}));
        let to = [("public", KEY_NAME), ("internal", SECOND_KEY)].map(|(view, key)| {
            json!({"name": view, "view": view, "zones": [APEX], "rfc2136": {"server": bind.address, "key": key}})
        });
        let settings = json!({"version": 1, "publish": {"manager": "prod", "to": to}, "serve": {"keys": keys, "views": [
            {"name": "internal", "clients": ["10.0.0.0/8"], "addresses": ["private"]},
            {"name": "public", "addresses": ["public"]},
        ]}});
        replace(&file, &settings.to_string());
        let addresses = || {
            [KEY_NAME, SECOND_KEY].map(|key| {
                let records = bind.records_for(key, APEX);
                let www = records.iter().filter(|line| line.starts_with("www."));
                www.filter_map(|line| Some(line.split_once(" A ")?.1)).collect::<String>()
            })
        };
        let arguments = [text(&directory), "--settings", text(&file)];
        run(&[&["plan"], &arguments[..]].concat()).expect_code(0);
        assert_eq!(bind.serial(APEX), 1);

        let program = Program::run_with(&arguments);
        if views {
            until_equal("each view has its address", &["192.0.2.1", "10.0.0.1"].map(String::from), addresses);
            assert!(!bind.records(APEX).concat().contains("10.0.0.53"), "the name server is private");
            program.stop().expect_code(0);
            let (serial, program) = (bind.serial(APEX), Program::run_with(&arguments));
            until_equal("both are compared", &2, || {
                program.api("GET publishers").to_string().matches("\"Published\"").count()
            });
            assert_eq!(bind.serial(APEX), serial);
        } else {
            for part in ["reach the same copy", "reserves the zone for another view"] {
                until_equal(part, &true, || program.log().contains(part));
            }
            assert_eq!(addresses(), ["", ""]);
        }
    }
}
