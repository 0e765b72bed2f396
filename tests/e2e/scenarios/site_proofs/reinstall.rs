//! A site that is upgraded without its values, or rebuilt without `site.join`, is not ready with invalid answers.

use e2e::{
    api::kinds, dnssec::assert_delv_validates, manifests::Manifests, objects::SYSTEM, sites::Sites, until_equal,
};
use serde_json::{Value, json};
use support::etcd::Etcd;

const NAME: &str = "web.shop.galactic.svc.example.com";
const ONLY_IN_OHIO: &str = "cart.shop.galactic.svc.example.com";

fn signing(enabled: bool) -> Value {
    json!({"zones": [{"apex": "example.com", "dnssec": {"enabled": enabled}}]})
}

/// Replaces Ohio's roles and its Pod, as `helm upgrade` does.
fn upgrade(sites: &mut Sites, serve: &Value) {
    let (ohio, settings) = (&mut sites["ohio"], json!({"serve": serve}));
    let values = json!({"hostMember": {"name": "ohio"}, "domain": {"name": "galactic", "zone": "example.com"},
        "settings": settings});
    Manifests::of_values(&values).install(ohio.api());
    ohio.mcdns.reload(&settings);
    ohio.replace_pod();
}

fn until_unready(sites: &mut Sites, reason: &str) {
    sites["ohio"].mcdns.until_page("/readyz", |code, body| {
        assert_eq!(code, 503, "{body}");
        body.contains(reason)
    });
}

#[test]
fn a_site_that_lost_its_values_or_its_cluster_is_not_ready() {
    let provider = Etcd::spawn();
    let publish = json!({"manager": "test", "to": [{"name": "coredns", "zones": ["example.com"],
        "etcd": {"endpoints": [provider.endpoint()]}}]});
    let (values, omitted) = (json!({"settings": {"serve": signing(true), "publish": publish}}), json!({"zones": []}));
    let mut sites = Sites::install(&["ohio", "tokyo"], &[], &values);
    sites["tokyo"].deploy("shop/web", &sites["tokyo"].address(1));
    sites["ohio"].mcdns.until_ready();
    let ds = sites.run(&format!("dnssec ds example.com --admin {}", sites["ohio"].mcdns.admin));

    // A single site reports the omission, and keeps answering.
    upgrade(&mut sites, &omitted);
    sites["ohio"].mcdns.until_page("/api/v1/findings", |_, body| body.contains("signing-omitted"));
    sites["ohio"].mcdns.until_ready();
    upgrade(&mut sites, &signing(true));
    sites.link();
    let has_lease = || provider.values_at(0).iter().any(|value| value.to_string().contains("holder"));
    until_equal("the provider has a lease", &true, has_lease);

    sites["ohio"].deploy("shop/cart", &sites["ohio"].address(1));
    sites["tokyo"].mcdns.until_data(ONLY_IN_OHIO, &[&sites["ohio"].address(1)]);

    // The default values have no sources either, which must not reach Tokyo.
    sites["ohio"].mcdns.reload(&json!({"sources": {"discovery": {"from": []}}}));
    upgrade(&mut sites, &omitted);
    until_unready(&mut sites, "the settings omit dnssec");
    sites["ohio"].mcdns.until_page("/metrics", |_, body| body.contains("\nmcdns_leader 1"));
    sites["tokyo"].mcdns.until_page("/api/v1/findings", |_, body| body.contains("has no leader that reports"));
    sites["tokyo"].mcdns.until_data(ONLY_IN_OHIO, &[&sites["ohio"].address(1)]);
    upgrade(&mut sites, &signing(false));
    sites["ohio"].mcdns.until_ready();

    sites.rebuild("ohio", &values);
    until_unready(&mut sites, "linked sites have a publishing lease");
    sites["ohio"].mcdns.until_page("/api/v1/findings", |_, body| body.contains("--replace"));
    assert!(sites["ohio"].api().read(kinds::SECRET, &format!("{SYSTEM}/mcdns-dnssec-example.com")).is_err());
    sites.run("link ohio tokyo --replace --timeout 3m");
    sites["ohio"].mcdns.until_ready();
    sites["ohio"].mcdns.until_data(NAME, &[&sites["tokyo"].address(1)]);
    assert_delv_validates(sites["ohio"].mcdns.server, ds.trim(), &[NAME]);
}
