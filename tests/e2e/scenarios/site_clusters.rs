//! Names whose targets are in the cluster of another site.

use e2e::{
    api::kinds,
    objects::ingress_record,
    sites::{Site, Sites},
    until_equal,
};
use serde_json::json;

use crate::site_configuration::NAME;

const WEB: &str = "shop/web";
const HOST: &str = "www.example.com";

#[track_caller]
fn until_published(site: &Site, targets: &[&String]) {
    until_equal("the owner and the targets", &Some(json!(["web", targets])), || {
        let endpoint = site.api().read(kinds::DNS_ENDPOINT, "shop/ingress-web").ok()?;
        Some(json!([endpoint["metadata"]["ownerReferences"][0]["name"], endpoint["spec"]["endpoints"][0]["targets"]]))
    });
}

#[test]
fn a_dnsendpoint_follows_known_addresses_and_keeps_those_of_a_missing_report() {
    let mut sites = Sites::linked(&["ohio"], &["factory"], &json!({}));
    let (old, new, remote) = (sites["ohio"].address(1), sites["ohio"].address(2), sites["factory"].address(1));
    for site in sites.all() {
        site.api().ingress(WEB, HOST, &[&site.address(1)]);
    }
    sites["ohio"].api().apply(kinds::INGRESS_RECORD, &ingress_record(WEB, &[HOST], 30));
    until_published(&sites["ohio"], &[&old, &remote]);
    until_equal("a counting site", &true, || {
        let all = sites["ohio"].api().list(kinds::SITE).unwrap_or_default();
        all.iter().any(|site| site["metadata"]["name"] == "factory" && !site["status"]["firstReportTime"].is_null())
    });

    sites["factory"].kill();
    let ohio = &mut sites["ohio"];
    ohio.api().delete(kinds::SITE_REPORT, "mcdns-site-factory/report");
    ohio.replace_pod();
    ohio.mcdns.until_code("other.example.com A", "SERVFAIL");
    ohio.mcdns.until_data(&format!("{HOST} A"), &[&old]);
    ohio.api().balance(kinds::INGRESS, WEB, &[&new]);
    until_published(ohio, &[&new, &remote]);
}

#[test]
fn the_names_of_a_site_that_turns_discovery_off_stay_at_every_site_until_they_are_released() {
    let mut sites = Sites::linked(&["ohio", "tokyo"], &[], &json!({}));
    let address = sites["ohio"].address(1);
    sites["ohio"].deploy(WEB, &address);
    sites["tokyo"].mcdns.until_data(NAME, &[&address]);

    let ohio = &mut sites["ohio"];
    ohio.mcdns.configure(&json!({"sources": {"discovery": {"from": []}}}));
    ohio.replace_pod();
    ohio.mcdns.until_ready();
    let findings = ohio.mcdns.until_page("/api/v1/findings", |_, findings| findings.contains("discovery-off"));
    // A later change shows that Tokyo has the report of the new Pod.
    ohio.api().ingress(WEB, HOST, &[&address]);
    ohio.api().apply(kinds::INGRESS_RECORD, &ingress_record(WEB, &[HOST], 30));
    for site in sites.all() {
        site.mcdns.until_data(HOST, &[&address]);
        assert_eq!(site.mcdns.ask(NAME).expect("an answer").data, [address.as_str()]);
    }

    let (_, advice) = findings.split_once("`mcdns ").expect("a command");
    let (release, _) = advice.split_once('`').expect("its end");
    sites.run(&format!("{release} --admin {}", sites["ohio"].mcdns.admin));
    for site in sites.all() {
        site.mcdns.until_code(NAME, "NXDOMAIN");
    }
}
