//! `mcdns run` with views, asked from several loopback addresses.

use std::fs;

use serde_json::json;
use support::free_address;

use crate::program::{
    Program, Scratch,
    certificate::certify,
    dnssec::{Security, delv},
    edit, finish, replace,
    site::{APEX, SECRET, master_file, transfer},
    text, tool,
};

/// Options of `dig` that select a source address.
const INSIDE: &str = "-b 127.0.0.2";
const OUTSIDE: &str = "-b 127.0.0.1";
const STRANGER: &str = "-b 127.0.0.9";
const VIEWS: &str = "[{name: internal, clients: 127.0.0.2, addresses: private}, \
                     {name: public, clients: 127.0.0.0/30, addresses: public}]";
const SERVICES: &str = "federation/members/ohio/services.yaml";
const TRANSFERS: &str = "transfer: {allow: 127.0.0.0/8}";

/// `app` has an internal and a public Service, and `vault` only an internal one.
fn federation() -> Scratch {
    let scratch = Scratch::new();
    scratch.copy_of("deploy/demo/sources/annotations");
    let services = [
        ("app", "app", ["203.0.113.1", "2001:db8::1"]),
        ("app-internal", "app", ["10.0.0.1", "fd00::1"]),
        ("vault", "vault", ["10.0.0.2", "fd00::2"]),
    ];
    let documents = services.map(|(name, host, addresses)| {
        let annotations = json!({"external-dns.kubernetes.io/hostname": format!("{host}.{APEX}")});
        let service = json!({
            "apiVersion": "v1", "kind": "Service", "spec": {"type": "LoadBalancer"},
            "metadata": {"name": name, "namespace": "shop", "annotations": annotations},
            "status": {"loadBalancer": {"ingress": addresses.map(|ip| json!({"ip": ip}))}},
        });
        let endpoints = json!({
            "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
            "metadata": {"name": name, "namespace": "shop", "labels": {"kubernetes.io/service-name": name}},
            "endpoints": [{"addresses": ["10.9.0.1"]}],
        });
        format!("---\n{service}\n---\n{endpoints}\n")
    });
    replace(&scratch.path(SERVICES), &documents.concat());
    replace(&scratch.path("static"), &master_file(APEX, 1, "alias CNAME vault\n@ MX 1 vault\n"));
    scratch
}

/// Starts with these views, further keys of the zone, and further listeners.
fn start(scratch: &Scratch, views: &str, zone: &str, listeners: &str) -> Program {
    let (folder, file) = (scratch.path(""), scratch.path("settings.yaml"));
    let folder = text(&folder);
    let settings = format!(
        "version: 1\nstateDir: {folder}state\nadmin: {{listen: '127.0.0.1:0'}}\n\
         sources: {{directory: {folder}federation, discovery: {{from: annotations}}}}\n\
         serve:\n  views: {views}\n  listen: ['127.0.0.1:0', {listeners}]\n  \
         zones: [{{apex: {APEX}, file: {folder}static, {zone}}}]\n"
    );
    fs::write(&file, settings).expect("settings");
    Program::start(&["run", "--settings", text(&file)])
}

#[test]
fn the_source_address_selects_the_view_on_every_transport() {
    let (scratch, tls, https) = (federation(), free_address(), free_address());
    let (certificate, key) = certify(&scratch.path(""));
    let files = format!("certificate: {}, key: {}", text(&certificate), text(&key));
    let listeners = format!(
        "{{address: '{tls}', transports: [dot, doq], {files}}}, {{address: '{https}', transports: doh, {files}}}"
    );
    let program = start(&scratch, VIEWS, TRANSFERS, &listeners);
    let plain = program.server;
    for (server, transport) in [(plain, "+notcp"), (plain, "+tcp"), (tls, "+tls"), (tls, "+quic"), (https, "+https")] {
        let expected = [(INSIDE, "10.0.0.1"), (OUTSIDE, "203.0.113.1"), (STRANGER, "REFUSED")];
        for (source, _) in expected {
            let arguments =
                format!("@127.0.0.1 -p {} {source} {transport} +timeout=15 +subnet=127.0.0.2/32", server.port());
            let reply = finish(tool("kdig").args(arguments.split(' ')).arg("app.example.com")).expect_code(0).stdout;
            assert!(expected.iter().all(|(whose, part)| reply.contains(part) == (*whose == source)), "{reply}");
        }
    }
    for query in ["alias.example.com A", "example.com MX", "example.com AXFR"] {
        let shows_vault = |source| program.dig(&format!("{query} {source}")).text.contains("10.0.0.2");
        assert_eq!([INSIDE, OUTSIDE, STRANGER].map(shows_vault), [true, false, false], "{query}");
    }
    assert_eq!(program.dig(&format!("vault.example.com TXT {OUTSIDE}")).status, "NXDOMAIN");
    assert!(transfer(plain, APEX, &format!("AXFR {STRANGER}")).is_empty());
    assert_eq!(program.page("/readyz").0, 200);
}

#[test]
fn answers_and_denials_validate_in_each_view() {
    let scratch = federation();
    let program = start(&scratch, VIEWS, "dnssec: {enabled: true, parentServers: ['127.0.0.1:9']}", "");
    let anchor = program.ds(APEX);
    for (source, address) in [(INSIDE, "fd00::1"), (OUTSIDE, "2001:db8::1")] {
        let validate = |query| {
            let (security, records) = delv(program.server, &anchor, &format!("{source} {query}")).expect("valid");
            assert_eq!(security, Security::Secure, "{query}");
            records.concat()
        };
        assert!(validate("app.example.com AAAA").contains(address));
        assert_eq!(validate("alias.example.com AAAA").contains("fd00::2"), source == INSIDE);
        let denial = program.dig(&format!("vault.example.com TXT +dnssec {source}")).authority.concat();
        assert!(denial.contains("NSEC") && denial.contains(" AAAA ") == (source == INSIDE), "{denial}");
    }
}

#[test]
fn a_secondary_gets_no_difference_for_other_content_when_views_change() {
    let (scratch, mut ambiguous, mut last) = (federation(), Vec::new(), 0);
    let moved = VIEWS
        .replace("127.0.0.2", "127.0.0.0/30")
        .replace("127.0.0.0/30, addresses: public", "public, addresses: public");
    for (round, views) in (2..).zip(["null", VIEWS, &moved, "null"]) {
        let program = start(&scratch, views, TRANSFERS, "");
        let first = program.serial(APEX);
        assert!(first > last, "{views}");
        let address = format!("10.0.0.{}", round + 1);
        edit(&scratch.path(SERVICES), &format!("10.0.0.{round}"), &address);
        program.until_data(&format!("vault.example.com A {INSIDE}"), &[&address]);
        for source in [INSIDE, OUTSIDE] {
            let fetch = |kind: &str| transfer(program.server, APEX, &format!("{kind} {source}"));
            let whole = fetch("AXFR");
            assert_eq!(whole.concat().contains(&address), source == INSIDE || views != VIEWS, "{whole:?}");
            assert_eq!(fetch(&format!("IXFR={first}")) == whole, views != "null");
            assert!(ambiguous.iter().all(|serial| fetch(&format!("IXFR={serial}")) == whole), "{views}");
        }
        last = program.serial(APEX);
        ambiguous.extend([first, last]);
        program.stop().expect_code(0);
    }
}

#[test]
fn a_change_in_one_view_raises_the_serial_and_a_restart_does_not() {
    let scratch = federation();
    let program = start(&scratch, VIEWS, TRANSFERS, "");
    let before = program.serial(APEX);
    edit(&scratch.path(SERVICES), r#""vault.example.com""#, r#""vault.example.com","mcdns.io/view":"public""#);
    program.until_data(&format!("vault.example.com A {INSIDE}"), &[]);
    let after = program.serial(APEX);
    assert!(after > before);
    assert!(program.page("/api/v1/history?name=vault.example.com").1.contains("(view internal)"));
    program.stop().expect_code(0);
    assert_eq!(start(&scratch, VIEWS, TRANSFERS, "").serial(APEX), after);
}

#[test]
fn master_files_alone_are_served_to_the_clients_of_any_view() {
    let scratch = Scratch::new();
    let [zone, settings] = ["zone", "settings.yaml"].map(|name| scratch.path(name));
    replace(&zone, &master_file(APEX, 1, ""));
    replace(&settings, &format!("version: 1\nserve: {{views: {VIEWS}}}"));
    let program = Program::serve(&[&zone, "--settings".as_ref(), &settings]);
    let status = |source| program.dig(&format!("ns1.example.com A {source}")).status;
    assert_eq!([INSIDE, OUTSIDE, STRANGER].map(status), ["NOERROR", "NOERROR", "REFUSED"]);
}

#[test]
fn a_prerequisite_sees_only_the_view_of_its_client() {
    let scratch = federation();
    let file = scratch.path("settings.yaml");
    let mut settings = json!({"serve": {
        "keys": [{"name": "admin", "algorithm": "hmac-sha256", "secret": SECRET}],
        "zones": [{"apex": APEX, "update": [{"key": "admin", "names": ["*"], "types": ["ANY"]}]}],
    }});
    settings["serve"]["views"] = json!([
        {"name": "internal", "clients": ["127.0.0.2"], "addresses": ["private"]},
        {"name": "public", "addresses": ["public"]},
    ]);
    settings["serve"]["listen"] = json!(["127.0.0.1:0"]);
    settings["admin"] = json!({"listen": "127.0.0.1:0"});
    settings["sources"] = json!({"directory": scratch.path("federation"), "discovery": {"from": ["annotations"]}});
    (settings["version"], settings["stateDir"]) = (json!(1), json!(scratch.path("state")));
    replace(&file, &settings.to_string());
    let program = Program::start(&["run", "--settings", text(&file)]);
    program.until_data(&format!("vault.example.com A {INSIDE}"), &["10.0.0.2"]);
    for (source, expected) in [("127.0.0.2", "YXDOMAIN"), ("127.0.0.1", "NOERROR")] {
        let lines = format!("local {source}\nprereq nxdomain vault.example.com");
        assert_eq!(program.update_with("nsupdate", Some(("admin", SECRET)), &lines), expected);
    }
}

#[test]
fn the_soa_names_a_server_of_the_view() {
    let scratch = federation();
    let servers =
        "nameServers: [{name: ns1.example.com, addresses: 10.0.0.53}, {name: ns2.example.com, addresses: 192.0.2.53}]";
    replace(&scratch.path("static"), "$TTL 60\n@ SOA ns1 admin 1 1h 1h 1w 60\n@ NS ns.test.\n");
    let program = start(&scratch, VIEWS, servers, "");
    edit(&scratch.path(SERVICES), "10.0.0.2", "10.0.0.3");
    program.until_data(&format!("vault.example.com A {INSIDE}"), &["10.0.0.3"]);
    for (source, expected) in [(INSIDE, "ns1.example.com"), (OUTSIDE, "ns2.example.com")] {
        let reply = program.dig(&format!("missing.example.com A {source}")).text;
        assert!(reply.contains(expected), "{reply}");
    }
}

#[test]
fn an_annotation_prefix_replaces_those_of_external_dns() {
    let scratch = federation();
    let (directory, file) = (scratch.path("federation"), scratch.path("settings.yaml"));
    edit(
        &scratch.path(SERVICES),
        r#"external-dns.kubernetes.io/hostname":"vault"#,
        r#"dns.example.org/hostname":"vault"#,
    );
    for (prefix, help) in
        [("null", "annotationPrefix: dns.example.org/"), ("dns.example.org/", "write dns.example.org/hostname")]
    {
        replace(
            &file,
            &format!("version: 1\nsources: {{discovery: {{from: annotations, annotationPrefix: {prefix}}}}}"),
        );
        let output = crate::program::run(&["records", text(&directory), "--settings", text(&file)]);
        let names = ["app.example.com", "vault.example.com"].map(|name| output.stdout.contains(name));
        assert_eq!(names, [prefix == "null", prefix != "null"], "{}", output.stdout);
        assert!(output.stderr.contains(help), "{}", output.stderr);
    }
}
