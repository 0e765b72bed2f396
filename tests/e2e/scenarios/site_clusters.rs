//! A record object whose targets are in the cluster of another site.

use e2e::{
    api::kinds,
    objects::ingress_record,
    sites::{Site, Sites},
    until_equal,
};
use serde_json::json;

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
