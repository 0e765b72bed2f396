//! A server that has never read a source neither denies names nor transfers a zone without them.

use std::{fs, net::TcpListener};

use crate::program::{
    Program,
    site::{APEX, Site, master_file, transfer},
    until_equal,
};

const RECORDS: &str = "federation/host/shop.yaml";
const UNPARSABLE: &str = "kind: [";
const WEB: &str = "web.shop.galactic.svc.example.com";

/// Returns the response code for a name that no source has, and whether the zone is transferred.
fn outputs(program: &Program) -> (String, bool) {
    (program.dig("missing.example.com").status, !transfer(program.server, APEX, "AXFR").is_empty())
}

#[track_caller]
fn assert_incomplete(program: &Program) {
    assert_eq!(outputs(program), ("SERVFAIL".to_owned(), false));
    let codes = ["example.com A", "example.com SOA"].map(|question| program.dig(question).status);
    assert_eq!(codes, ["SERVFAIL", "NOERROR"]);
    let (_, explained) = program.page("/api/v1/explain?name=missing.example.com");
    assert!(explained.contains("SERVFAIL") && explained.contains("this server has not read"), "{explained}");
}

#[track_caller]
fn until_complete(program: &Program) {
    until_equal("names are denied and the zone is transferred", &("NXDOMAIN".to_owned(), true), || outputs(program));
}

#[test]
fn a_file_of_objects_is_unknown_until_it_is_read_once() {
    let site = Site::new(&[]);
    let intact = fs::read_to_string(site.path(RECORDS)).expect("a file");
    site.write(RECORDS, UNPARSABLE);
    let program = site.start();
    assert_incomplete(&program);
    assert_eq!(program.page("/readyz").0, 503);
    site.write(RECORDS, &intact);
    until_complete(&program);
    until_equal("the server is ready", &200, || program.page("/readyz").0);
    program.stop().expect_code(0);

    site.write(RECORDS, UNPARSABLE);
    let program = site.start();
    until_complete(&program);
    assert_eq!(program.data(WEB).len(), 4);
}

#[test]
fn a_new_or_removed_file_hides_no_names() {
    let site = Site::new(&[]);
    let file = site.write("federation/host/old.yaml", UNPARSABLE);
    let program = site.start();
    assert_incomplete(&program);
    site.write("federation/host/new.yaml", UNPARSABLE);
    program.until_log_has("new.yaml");
    fs::remove_file(file).expect("a file");
    until_complete(&program);
}

#[test]
fn the_zone_of_a_domain_is_incomplete_without_its_master_file() {
    let site = Site::new(&["{apex: example.com, file: DIR/static}"]);
    let program = site.start();
    assert_incomplete(&program);
    assert_eq!(program.data(WEB).len(), 4);
    site.write("static", &master_file(APEX, 1, ""));
    until_complete(&program);
}

#[test]
fn zones_are_incomplete_while_nacos_has_never_answered() {
    let silent = TcpListener::bind("127.0.0.1:0").expect("a port");
    // The gRPC port is 1000 above the configured one.
    let port = silent.local_addr().expect("an address").port() - 1000;
    let sources = format!("discovery: {{domain: galactic}}, nacos: [{{servers: ['127.0.0.1:{port}']}}]");
    let site = Site::new(&[]);
    site.write("settings.yaml", &format!("version: 1\nsources: {{{sources}}}\n"));
    let program = site.start();
    assert_incomplete(&program);
    assert_eq!(program.data(WEB).len(), 4);
}

#[test]
fn publishers_wait_for_a_file_that_was_never_read() {
    let site = Site::new(&[]);
    site.write("settings.yaml", "version: 1\npublish: {manager: m, to: [{name: p, zones: [example.com], memory: {}}]}");
    let file = site.write("federation/host/policy.yaml", UNPARSABLE);
    let program = site.start();
    assert_eq!((program.data(WEB).len(), program.page("/api/v1/plan").0), (4, 503));
    fs::remove_file(file).expect("a file");
    until_equal("the publisher starts", &200, || program.page("/api/v1/plan").0);
}
