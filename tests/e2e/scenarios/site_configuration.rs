//! Copies of one object at two linked sites: stamps, conditions and DNSEndpoints on real API servers.

use e2e::{
    api::{Kind, kinds},
    objects::{ingress_record, traffic_policy},
    sites::{Site, Sites},
    until_equal,
};
use serde_json::{Value, json};

const WEB: &str = "shop/web";
const REMOTE_ENDPOINT: &str = "kube-federation-system/mcdns.ingressdnsrecord.shop.web";
const NAME: &str = "web.shop.galactic.svc.example.com";

fn apply(site: &Site, ttl: u32) {
    let policy = traffic_policy(WEB, &json!({"targetRefs": [{"kind": "Service", "name": "web"}], "ttl": ttl}));
    site.api().apply(kinds::TRAFFIC_POLICY, &policy);
    site.api().apply(kinds::INGRESS_RECORD, &ingress_record(WEB, &["www.example.com"], ttl));
}

fn until_ttl(sites: &Sites, ttl: u32) {
    for site in sites.servers() {
        until_equal("the TTL", &Some(ttl), || site.mcdns.ask(&format!("{NAME} A")).ok()?.ttl);
    }
}

/// Waits until both objects are stamped, with this reason of `Superseded` and this winner in the stamp.
fn until_loss(site: &Site, expected: &Value) {
    let loss = |kind: Kind| {
        let object = site.api().read(kind, WEB).ok()?;
        let stamp: Value =
            serde_json::from_str(object["metadata"]["annotations"]["mcdns.io/version"].as_str()?).ok()?;
        let condition = object["status"]["conditions"].as_array()?.iter().find(|one| one["type"] == "Superseded");
        Some(json!([condition.map(|one| &one["reason"]), stamp["lostTo"]["site"]]))
    };
    for kind in [kinds::TRAFFIC_POLICY, kinds::INGRESS_RECORD] {
        until_equal("condition and stamp", &Some(expected.clone()), || loss(kind));
    }
}

#[test]
fn the_newest_copy_applies_everywhere_and_a_loser_waits_for_an_edit() {
    let mut sites = Sites::linked(&["ohio", "tokyo"], &[], &json!({}));
    let (ohio, tokyo) = (&sites["ohio"], &sites["tokyo"]);
    ohio.deploy(WEB, &ohio.address(1));
    apply(ohio, 11);
    until_ttl(&sites, 11);
    until_loss(ohio, &json!([null, null]));
    let explanation = sites.run(&format!("explain {NAME} --context tokyo"));
    assert!(explanation.contains("TrafficPolicy shop/web (site ohio)"), "{explanation}");
    assert!(tokyo.api().read(kinds::DNS_ENDPOINT, "shop/ingress-web").is_err());
    let has_remote_endpoint = || tokyo.api().read(kinds::DNS_ENDPOINT, REMOTE_ENDPOINT).is_ok();
    until_equal("a DNSEndpoint in the system namespace", &true, has_remote_endpoint);
    let endpoint = tokyo.api().read(kinds::DNS_ENDPOINT, REMOTE_ENDPOINT).expect("an object");
    assert_eq!(endpoint["metadata"]["labels"]["mcdns.io/remote-record"], "true");

    apply(tokyo, 22);
    until_ttl(&sites, 22);
    until_loss(ohio, &json!(["NewerCopy", "tokyo"]));
    until_equal("its removal", &false, has_remote_endpoint);
    let read = |kind, name| ohio.api().read(kind, name).expect("an object");
    assert_eq!(read(kinds::TRAFFIC_POLICY, WEB)["status"]["lastValid"]["spec"]["ttl"], 11);
    let endpoint = read(kinds::DNS_ENDPOINT, "shop/ingress-web");
    assert_eq!(endpoint["metadata"]["ownerReferences"][0]["uid"], read(kinds::INGRESS_RECORD, WEB)["metadata"]["uid"]);

    tokyo.api().delete(kinds::TRAFFIC_POLICY, WEB);
    tokyo.api().delete(kinds::INGRESS_RECORD, WEB);
    sites["ohio"].replace_pod();
    until_loss(&sites["ohio"], &json!(["WinnerGone", "tokyo"]));
    let records = sites.run("records --context ohio");
    assert!(records.contains(NAME) && !records.contains("www.example.com"), "{records}");
    for source in ["--context ohio".to_owned(), format!("--admin {}", sites["tokyo"].mcdns.admin)] {
        let hint = "TrafficPolicy shop/web: no copy is in force: the one at site ohio";
        until_equal("the hint", &true, || sites.run(&format!("explain {NAME} {source}")).contains(hint));
    }

    apply(&sites["ohio"], 12);
    until_ttl(&sites, 12);
    until_loss(&sites["ohio"], &json!([null, null]));

    // Without a local Domain, the serial goes through the report.
    let (ohio, tokyo) = (&sites["ohio"], &sites["tokyo"]);
    tokyo.api().delete(kinds::DOMAIN, "kube-federation-system/galactic");
    for number in [2, 3] {
        let soa = || tokyo.mcdns.ask("example.com SOA").expect("an answer").data;
        let before = soa();
        ohio.deploy(WEB, &ohio.address(number));
        until_equal("a new serial", &true, || soa() > before);
    }
}
