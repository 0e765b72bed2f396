//! With `site.copies: own`, a bad edit stays at its site, also after that site is lost and unlinked.

use e2e::{
    api::kinds,
    sites::{Site, Sites},
    until_equal,
};
use serde_json::json;

use super::super::site_configuration::{NAME, WEB, apply, until_loss, until_printed, until_ttl};

#[test]
fn a_site_that_prefers_its_own_copy_never_uses_the_edit_of_a_lost_site() {
    let values = [("ohio", json!({"site": {"copies": "own"}})), ("tokyo", json!({"site": {"join": true}}))];
    let mut sites = Sites::install_each(&values);
    sites.link();
    let (ohio, tokyo) = (&sites["ohio"], &sites["tokyo"]);
    let ttl = |site: &Site| site.mcdns.ask(&format!("{NAME} A")).ok()?.ttl;
    ohio.deploy(WEB, &ohio.address(1));
    apply(ohio, 11);
    until_ttl(&sites, 11);

    apply(tokyo, 22);
    until_equal("the edit at its site", &Some(22), || ttl(tokyo));
    let hint = "TrafficPolicy shop/web: site ohio uses its own copy";
    for site in [ohio, tokyo] {
        until_printed(&sites, &format!("status --admin {}", site.mcdns.admin), hint);
        until_printed(&sites, &format!("findings --admin {}", site.mcdns.admin), "settings for: site.copies");
    }
    until_printed(&sites, &format!("explain {NAME} --context ohio"), hint);
    until_loss(ohio, None);
    assert_eq!(ttl(ohio), Some(11));

    sites["tokyo"].kill();
    sites["ohio"].replace_pod();
    until_equal("the own copy in a new Pod", &Some(11), || ttl(&sites["ohio"]));
    sites.run("unlink tokyo --context ohio");
    assert_eq!(sites["ohio"].api().read(kinds::TRAFFIC_POLICY, WEB).expect("a policy")["spec"]["ttl"], 11);
}
