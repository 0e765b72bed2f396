//! Reports and heartbeats on their way between sites, with the rights that `link` grants.

use e2e::{api::kinds, mcdns::request, objects::SYSTEM, sites::Sites, until_equal, wait_for};
use serde_json::json;

const WEB: &str = "web.shop.galactic.svc.example.com";
const API: &str = "api.shop.galactic.svc.example.com";

#[test]
fn reports_outlast_a_lost_copy_an_old_token_and_a_lost_api_server() {
    let mut sites = Sites::linked(&["ohio", "tokyo"], &["factory"], &json!({}));
    let address = sites["factory"].address(1);
    sites["factory"].deploy("shop/web", &address);
    sites["ohio"].mcdns.until_data(WEB, &[&address]);
    assert!(sites.run(&format!("explain {WEB} --context ohio")).contains(&address));

    // The answer may come from the copy at tokyo.
    wait_for("a copy", || sites["ohio"].api().read(kinds::SITE_REPORT, "mcdns-site-factory/report"));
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

    sites["ohio"].server.kill();
    let address = sites["factory"].address(2);
    sites["factory"].deploy("shop/web", &address);
    sites["ohio"].mcdns.until_data(WEB, &[&address]);

    let [old, new] = [1, 2].map(|host| sites["tokyo"].address(host));
    sites["tokyo"].deploy("shop/api", &old);
    sites["ohio"].mcdns.until_data(API, &[&old]);
    sites["ohio"].mcdns.stop();
    sites["tokyo"].deploy("shop/api", &new);
    sites["ohio"].mcdns.revive();

    let until_reason = |sites: &Sites, reason: &str| {
        let site = || sites["tokyo"].api().read(kinds::SITE, &format!("{SYSTEM}/factory")).unwrap_or_default();
        until_equal("the condition Ready", &json!(reason), || site()["status"]["conditions"][0]["reason"].take());
    };
    until_reason(&sites, "Reporting");
    sites["factory"].mcdns.stop();
    until_reason(&sites, "Silent");

    // By now, a server without links would be ready with its saved state.
    let ohio = &mut sites["ohio"];
    ohio.mcdns.until_data(API, &[&old]);
    assert_eq!(request(ohio.mcdns.admin, "GET", "/readyz", None).map(|(code, _)| code), Ok(503));
    ohio.server.revive();
    ohio.mcdns.until_ready();
    assert_eq!(ohio.mcdns.ask(API).expect("an answer").data, [new]);
}
