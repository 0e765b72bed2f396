//! Copies of one object at two linked sites: stamps, conditions and DNSEndpoints on real API servers.

use e2e::{
    api::{Kind, kinds},
    objects::{ingress_record, traffic_policy},
    sites::{Site, Sites},
    until_equal,
};
use serde_json::json;

pub(crate) const WEB: &str = "shop/web";
const REMOTE_ENDPOINT: &str = "kube-federation-system/mcdns.ingressdnsrecord.shop.web";
pub(crate) const NAME: &str = "web.shop.galactic.svc.example.com";

pub(crate) fn apply(site: &Site, ttl: u32) {
    let policy = traffic_policy(WEB, &json!({"targetRefs": [{"kind": "Service", "name": "web"}], "ttl": ttl}));
    site.api().apply(kinds::TRAFFIC_POLICY, &policy);
    site.api().apply(kinds::INGRESS_RECORD, &ingress_record(WEB, &["www.example.com"], ttl));
}

pub(crate) fn until_ttl(sites: &Sites, ttl: u32) {
    for site in sites.servers() {
        until_equal("the TTL", &Some(ttl), || site.mcdns.ask(&format!("{NAME} A")).ok()?.ttl);
    }
}

/// Waits until both objects are stamped, with this reason of `Superseded`.
pub(crate) fn until_loss(site: &Site, expected: Option<&str>) {
    let loss = |kind: Kind| {
        let object = site.api().read(kind, WEB).ok()?;
        object["metadata"]["annotations"].get("mcdns.io/version")?;
        let condition = object["status"]["conditions"].as_array()?.iter().find(|one| one["type"] == "Superseded");
        Some(json!(condition.map(|one| &one["reason"])))
    };
    for kind in [kinds::TRAFFIC_POLICY, kinds::INGRESS_RECORD] {
        until_equal("condition and stamp", &Some(json!(expected)), || loss(kind));
    }
}

/// Waits until a command prints these words, whatever its exit code.
pub(crate) fn until_printed(sites: &Sites, command: &str, words: &str) {
    until_equal(words, &Ok(()), || {
        let (Ok(output) | Err(output)) = sites.try_run(command);
        if output.contains(words) { Ok(()) } else { Err(output) }
    });
}

#[test]
fn the_newest_copy_applies_everywhere_and_the_remaining_one_after_its_deletion() {
    let mut sites = Sites::linked(&["ohio", "tokyo"], &[], &json!({}));
    let (ohio, tokyo) = (&sites["ohio"], &sites["tokyo"]);
    ohio.deploy(WEB, &ohio.address(1));
    apply(ohio, 11);
    until_ttl(&sites, 11);
    until_loss(ohio, None);
    let explanation = sites.run(&format!("explain {NAME} --context tokyo"));
    assert!(explanation.contains("TrafficPolicy shop/web (site ohio)"), "{explanation}");
    assert!(tokyo.api().read(kinds::DNS_ENDPOINT, "shop/ingress-web").is_err());
    let has_remote_endpoint = || tokyo.api().read(kinds::DNS_ENDPOINT, REMOTE_ENDPOINT).is_ok();
    until_equal("a DNSEndpoint in the system namespace", &true, has_remote_endpoint);
    let endpoint = tokyo.api().read(kinds::DNS_ENDPOINT, REMOTE_ENDPOINT).expect("an object");
    assert_eq!(endpoint["metadata"]["labels"]["mcdns.io/remote-record"], "true");

    apply(tokyo, 22);
    until_ttl(&sites, 22);
    until_loss(ohio, Some("NewerCopy"));
    until_equal("its removal", &false, has_remote_endpoint);
    let read = |kind, name| ohio.api().read(kind, name).expect("an object");
    assert_eq!(read(kinds::TRAFFIC_POLICY, WEB)["status"]["lastValid"]["spec"]["ttl"], 11);
    let endpoint = read(kinds::DNS_ENDPOINT, "shop/ingress-web");
    assert_eq!(endpoint["metadata"]["ownerReferences"][0]["uid"], read(kinds::INGRESS_RECORD, WEB)["metadata"]["uid"]);

    let hint = "TrafficPolicy shop/web: the copy at site tokyo is in force; the one at site ohio is superseded";
    until_printed(&sites, &format!("explain {NAME} --context ohio"), hint);
    for site in [ohio, tokyo] {
        until_printed(&sites, &format!("status -n shop --admin {}", site.mcdns.admin), hint);
    }
    assert!(read(kinds::TRAFFIC_POLICY, WEB)["status"].to_string().contains("edit or recreate this copy"));

    tokyo.api().delete(kinds::TRAFFIC_POLICY, WEB);
    tokyo.api().delete(kinds::INGRESS_RECORD, WEB);
    until_ttl(&sites, 11);
    until_loss(ohio, None);
    for site in [ohio, tokyo] {
        until_printed(&sites, &format!("findings --admin {}", site.mcdns.admin), "the copy at site tokyo is gone");
        until_equal("an Event for each object", &2, || {
            site.api().list(kinds::EVENT).iter().flatten().filter(|event| event["reason"] == "CopyFallback").count()
        });
    }
    sites["ohio"].replace_pod();
    until_ttl(&sites, 11);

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
