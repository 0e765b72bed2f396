//! An agent's report on its way to a server, with the rights that `link` grants.

use e2e::{api::kinds, objects::SYSTEM, sites::Sites, until_equal, wait_for};
use serde_json::json;

const WEB: &str = "web.shop.galactic.svc.example.com";

#[test]
fn an_agent_repairs_its_copy_renews_its_token_and_falls_silent() {
    let mut sites = Sites::linked(&["ohio"], &["factory"], &json!({}));
    let address = sites["factory"].address(1);
    sites["factory"].deploy("shop/web", &address);
    sites["ohio"].mcdns.until_data(WEB, &[&address]);
    assert!(sites.run(&format!("explain {WEB} --context ohio")).contains(&address));

    sites["ohio"].api().delete(kinds::SITE_REPORT, "mcdns-site-factory/report");
    wait_for("a new copy", || sites["ohio"].api().read(kinds::SITE_REPORT, "mcdns-site-factory/report"));

    // The annotation ends the token's life early, although the server still accepts the token.
    let (secret, soon) = (format!("{SYSTEM}/mcdns-site-ohio"), jiff::Timestamp::now().to_string());
    sites["factory"].api().patch(
        kinds::SECRET,
        &secret,
        "",
        &json!({"metadata": {"annotations": {"mcdns.io/expires": soon}}}),
    );
    sites["factory"].replace_pod();
    sites["factory"].mcdns.until_log_has("the token for a site was renewed");
    let address = sites["factory"].address(2);
    sites["factory"].deploy("shop/web", &address);
    sites["ohio"].mcdns.until_data(WEB, &[&address]);

    let until_reason = |sites: &Sites, reason: &str| {
        let site = || sites["ohio"].api().read(kinds::SITE, &format!("{SYSTEM}/factory")).unwrap_or_default();
        until_equal("the condition Ready", &json!(reason), || site()["status"]["conditions"][0]["reason"].take());
    };
    until_reason(&sites, "Reporting");
    sites["factory"].mcdns.stop();
    until_reason(&sites, "Silent");
}
