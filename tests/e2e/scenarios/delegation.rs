//! Linked sites keep their delegation in a BIND parent, and Unbound follows it. Port 53 needs a network namespace.

use e2e::{api::kinds, dns, manifests::parse, network::isolated, sites::Sites, unbound::Unbound, until_equal};
use serde_json::json;
use support::primary::{KEY_SETTINGS, Kind, Primary};

const PARENT: &str = "example.com";
const ZONE: &str = "gslb.example.com";

#[test]
fn the_parent_follows_the_linked_sites() {
    isolated(2, |_| {
        let bind = Primary::start(Kind::Bind, &[(PARENT, "")]);
        let delegation = || {
            let records = bind.records(PARENT).into_iter().map(|record| record.replace(".example.com.", ""));
            records.filter(|record| record.contains("gslb ") && !record.contains(" DS ")).collect::<Vec<_>>().join("; ")
        };
        let to = json!({"name": "parent", "delegate": [ZONE], "view": "public", "rfc2136": bind.section()});
        let settings = json!({
            "serve": {"keys": parse(KEY_SETTINGS), "views": [{"name": "public"}, {"name": "internal"}]},
            "dnsEndpoints": {"view": "internal"},
            "publish": {"manager": "prod", "to": [to]},
        });
        let mut sites =
            Sites::install(&["ohio", "tokyo"], &[], &json!({"domain": {"zone": ZONE}, "settings": settings}));
        let one = "gslb 3600 NS ns1.gslb; ns1.gslb 3600 A 127.1.0.1".to_owned();
        until_equal("the first site", &one, delegation);
        bind.update(PARENT, &format!("update add {ZONE} 60 DS 1 13 2 {}\n", "AB".repeat(32)));

        // Only Tokyo answers on port 53, so Unbound needs its NS record and glue.
        sites["tokyo"].mcdns.server.set_port(53);
        sites["tokyo"].replace_pod();
        sites.link();
        let both = "gslb 3600 NS ns-tokyo.gslb; gslb 3600 NS ns1.gslb; ns-tokyo.gslb 3600 A 127.2.0.1; \
                    ns1.gslb 3600 A 127.1.0.1"
            .to_owned();
        let (web, address) = (format!("web.shop.galactic.svc.{ZONE}"), sites["ohio"].address(1));
        sites["ohio"].deploy("shop/web", &address);
        sites["tokyo"].mcdns.until_data(&web, &[&address]);
        until_equal("both sites", &both, delegation);
        let unbound = Unbound::start(PARENT, &[bind.address]);
        dns::until_data(unbound.address, &web, &[&address]);
        until_equal("the condition of the Domain", &true, || {
            let domains = sites["ohio"].api().list(kinds::DOMAIN).unwrap_or_default();
            let mut conditions =
                domains.iter().filter_map(|domain| domain["status"]["conditions"].as_array()).flatten();
            conditions.any(|one| one["type"] == "Published.parent" && one["status"] == "True")
        });

        let confined = json!({"metadata": {"annotations": {"mcdns.io/view": "internal"}}});
        sites["ohio"].api().patch(kinds::SERVICE, "shop/web", "", &confined);
        sites["tokyo"].mcdns.until_code(&web, "NXDOMAIN");

        sites["tokyo"].kill();
        let ohio = &mut sites["ohio"];
        ohio.mcdns.stop();
        ohio.api().delete(kinds::SITE_REPORT, "mcdns-site-tokyo/report");
        ohio.replace_pod();
        ohio.mcdns.until_page("/api/v1/plan", |_, body| body.contains("the report of a server site is missing"));
        assert_eq!(delegation(), both);

        sites.run("unlink tokyo --context ohio --force");
        until_equal("the remaining site", &one, delegation);
        assert_eq!(bind.data(PARENT, ZONE, "DS").len(), 1);
    });
}
