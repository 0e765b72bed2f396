//! What happens, and which alerts fire.

use e2e::{api::kinds, objects::domain};
use serde_json::json;
use support::route53::{Fault, RecordSet};

use super::fleet::{APEX, BACKEND, BACKEND_PORT, DNS_SERVICE, Fleet, NAME_SERVER, SITES, publish};

const PAY: &str = "pay.shop.galactic.svc.example.com";

type Action = fn(&mut Fleet<'_>);

pub(super) struct Row {
    pub(super) fault: &'static str,
    pub(super) cause: Action,
    pub(super) repair: Action,
    /// `site | owner | severity | alert | subject | reason`, where `~` is the system namespace.
    pub(super) alerts: &'static [&'static str],
}

/// Deploys the healthy applications.
pub(super) fn deploy(fleet: &Fleet<'_>) {
    for name in ["shop/pay", "shop/web", "blog/web", "rival/web", "chat/web", "mail/web", "maps/web", "news/web"] {
        fleet.deploy(name);
    }
    for name in ["mail/web", "maps/web"] {
        fleet.prefer_ohio(name, "web", &json!({}));
    }
    let check = json!({"protocol": "HTTP", "port": BACKEND_PORT, "interval": "2s", "timeout": "2s"});
    fleet.prefer_ohio("shop/pay", "pay", &json!({"healthCheck": check}));
    fleet.claim_www("shop/web", BACKEND);
    // `wiki/web` runs only in Paris.
    for name in ["chat/web", "wiki/web"] {
        fleet.paris.api.serve(name, &["127.3.1.80"]);
        fleet.paris.api.patch(kinds::SERVICE, name, "", &json!({"metadata": {"labels": {"mcdns.io/publish": "true"}}}));
    }
    fleet.until_served_from(PAY, "ohio");
    fleet.until_served_from("www.example.com", "ohio");
    let owner = "\"heritage=external-dns,external-dns/owner=old\"";
    for (name, kind, value) in [("web", "A", "192.0.2.1"), ("a-web", "TXT", owner)] {
        let set = RecordSet::new(&format!("{name}.legacy.galactic.svc.{APEX}"), kind, 60, &[value]);
        fleet.route53.put_foreign(&fleet.hosted_zone, set);
    }
}

/// None of these fires an alert, or leaves one pending.
pub(super) const ROUTINE: &[(&str, Action)] = &[
    ("an upgrade from the last release", |fleet| fleet.roll_out(&json!({}))),
    ("a rollout of mcdns", |fleet| fleet.roll_out(&json!({}))),
    ("a rollout that recreates an application's Pods", |fleet| {
        fleet.set_pods(&["ohio"], "shop/pay", &["10.0.0.2"], false);
        fleet.until_served_from(PAY, "tokyo");
        fleet.set_pods(&["ohio"], "shop/pay", &["10.0.0.2"], true);
        fleet.until_served_from(PAY, "ohio");
    }),
    ("a drain", |fleet| {
        fleet.sites.run("drain ohio --namespace mail --over 2s --ttl 1s --wait");
        fleet.until_served_from("web.mail.galactic.svc.example.com", "tokyo");
    }),
    ("the end of a drain", |fleet| _ = fleet.sites.run("undrain ohio")),
    ("a key rollover", |fleet| {
        fleet.sites.run(&format!("dnssec rollover {APEX} --admin {}", fleet.sites["ohio"].mcdns.admin));
        fleet.sites["ohio"].mcdns.until_page("/api/v1/dnssec", |_, body| body.contains("AwaitingDs"));
        fleet.delegate(&fleet.ds());
        fleet.sites["ohio"].mcdns.until_page("/api/v1/dnssec", |_, body| body.contains("\"summary\":\"signed\""));
    }),
];

/// These happen together, so none may hide another.
pub(super) const TEAM_FAULTS: &[Row] = &[
    Row {
        fault: "a team scales to zero",
        cause: |fleet| fleet.set_pods(&SITES, "blog/web", &[], true),
        repair: |fleet| fleet.deploy("blog/web"),
        alerts: &["both | namespace blog | warning | McdnsWorkloadDegraded | Service blog/web | scaled-to-zero"],
    },
    Row {
        fault: "a claim is refused",
        cause: |fleet| fleet.claim_www("rival/web", BACKEND + 1),
        repair: |fleet| fleet.api("ohio").delete(kinds::INGRESS, "rival/web"),
        alerts: &["both | namespace rival | warning | McdnsWorkloadFailing | Ingress rival/web | name-claimed"],
    },
    Row {
        fault: "an application has no ready Pod",
        cause: |fleet| fleet.set_pods(&SITES, "shop/pay", &["10.0.0.1"], false),
        repair: |fleet| fleet.deploy("shop/pay"),
        alerts: &["both | namespace shop | warning | McdnsWorkloadFailing | Service shop/pay | no-ready-endpoints"],
    },
    Row {
        fault: "the only standby's Service is deleted",
        cause: |fleet| fleet.api("tokyo").delete(kinds::SERVICE, "mail/web"),
        repair: |fleet| fleet.deploy("mail/web"),
        alerts: &["both | namespace mail | warning | McdnsWorkloadDegraded | Service mail/web | no-standby"],
    },
    Row {
        fault: "the only standby has no Pod",
        cause: |fleet| fleet.set_pods(&["tokyo"], "maps/web", &[], true),
        repair: |fleet| fleet.deploy("maps/web"),
        alerts: &["both | namespace maps | warning | McdnsWorkloadDegraded | Service maps/web | no-standby"],
    },
    Row {
        fault: "the label is misspelt in one of two clusters",
        cause: |fleet| {
            let labels = json!({"mcdns.io/publish": null, "mcdns.io/pubish": "true"});
            fleet.api("tokyo").patch(kinds::SERVICE, "news/web", "", &json!({"metadata": {"labels": labels}}));
        },
        repair: |fleet| {
            fleet.api("tokyo").delete(kinds::SERVICE, "news/web");
            fleet.deploy("news/web");
        },
        alerts: &["tokyo | namespace news | warning | McdnsWorkloadDegraded | Service news/web | ineffective-field"],
    },
    Row {
        fault: "targetRefs has a typo",
        cause: |fleet| fleet.prefer_ohio("chat/web", "wbe", &json!({})),
        repair: |fleet| fleet.api("ohio").delete(kinds::TRAFFIC_POLICY, "chat/web"),
        alerts: &[
            "both | namespace chat | warning | McdnsWorkloadDegraded | TrafficPolicy chat/web | policy-target-missing",
        ],
    },
    Row {
        fault: "a name still belongs to external-dns",
        cause: |fleet| fleet.deploy("legacy/web"),
        repair: |fleet| {
            for site in SITES {
                fleet.api(site).delete(kinds::SERVICE, "legacy/web");
            }
        },
        alerts: &[
            "ohio | namespace legacy | warning | McdnsWorkloadDegraded | Service legacy/web | name-owned-elsewhere",
        ],
    },
];

/// These happen one at a time.
pub(super) const FAULTS: &[Row] = &[
    Row {
        fault: "the DNS Service is deleted",
        cause: |fleet| {
            fleet.api("ohio").delete(kinds::SERVICE, DNS_SERVICE);
            fleet.load_balancers[0] = None;
        },
        repair: |fleet| fleet.expose(0, NAME_SERVER),
        alerts: &[
            "ohio | operators | critical | McdnsDelegationWrong | Service ~/mcdns | dns-service-missing",
            "tokyo | operators | warning | McdnsDelegationWrong | zone example.com | delegation-lame",
        ],
    },
    Row {
        fault: "the DNS Service gets another address",
        cause: |fleet| fleet.expose(0, NAME_SERVER + 1),
        repair: |fleet| fleet.expose(0, NAME_SERVER),
        alerts: &[
            "ohio | operators | critical | McdnsDelegationWrong | Service ~/mcdns | dns-service-address",
            "tokyo | operators | warning | McdnsDelegationWrong | zone example.com | delegation-lame",
        ],
    },
    Row {
        fault: "nameServer has a typo",
        cause: |fleet| fleet.set_name_server(Some("127.1.1.35")),
        repair: |fleet| fleet.set_name_server(None),
        alerts: &[
            "ohio | operators | critical | McdnsDelegationWrong | Service ~/mcdns | dns-service-address",
            "tokyo | operators | warning | McdnsDelegationWrong | zone example.com | delegation-glue",
            "tokyo | operators | warning | McdnsDelegationWrong | zone example.com | delegation-lame",
        ],
    },
    Row {
        fault: "the parent has a wrong DS",
        cause: |fleet| fleet.delegate(&format!("{APEX}. DS 1 13 2 {}", "AB".repeat(32))),
        repair: |fleet| fleet.delegate(&fleet.ds()),
        alerts: &["both | operators | critical | McdnsDelegationWrong | zone example.com | delegation-ds"],
    },
    Row {
        fault: "a firewall blocks Tokyo's probes of Ohio",
        cause: |fleet| fleet.network.drop_packets(&[format!("ip saddr 127.2.0.0/16 tcp dport {BACKEND_PORT}")]),
        repair: |fleet| fleet.network.heal(),
        alerts: &[
            "ohio | operators | warning | McdnsLinkImpaired | Site tokyo | site-tiers-differ",
            "tokyo | operators | warning | McdnsLinkImpaired | Site ohio | site-tiers-differ",
            "tokyo | namespace shop | warning | McdnsWorkloadDegraded | Service shop/pay | failed-over",
        ],
    },
    Row {
        fault: "a member is unreachable",
        cause: |fleet| fleet.paris.suspend(),
        repair: |fleet| fleet.paris.revive(),
        alerts: &[
            "both | operators | critical | McdnsMemberDown | KubeFedCluster ~/paris | cluster-not-ready",
            "both | namespace wiki | warning | McdnsWorkloadFailing | Service wiki/web | all-clusters-unready",
        ],
    },
    Row {
        fault: "a Pod crashes",
        cause: |fleet| fleet.second[1].kill(),
        repair: |fleet| fleet.second[1].revive(),
        alerts: &["tokyo | operators | warning | McdnsReplicaUnhealthy | replica mcdns-2 | down"],
    },
    Row {
        fault: "Route 53 denies access",
        cause: |fleet| fleet.route53.fail("*", Fault::AccessDenied, u32::MAX),
        repair: |fleet| fleet.route53.clear_faults(),
        alerts: &["both | operators | critical | McdnsPublisherFailing | example.com at aws | publisher-failing"],
    },
    Row {
        fault: "a publisher's zone has no Domain",
        cause: |fleet| {
            fleet.route53.create_zone("example.org", false, &[]);
            fleet.roll_out(&json!({"publish": publish(&fleet.route53, &[APEX, "example.org"])}));
        },
        repair: |fleet| _ = fleet.api("ohio").apply(kinds::DOMAIN, &domain("other", "example.org")),
        alerts: &["both | operators | critical | McdnsPublisherFailing | example.org at aws | zone-without-domain"],
    },
    Row {
        fault: "a site is lost",
        cause: |fleet| {
            fleet.second[1].kill();
            fleet.sites["tokyo"].kill();
            fleet.load_balancers[1] = None;
        },
        repair: |fleet| {
            fleet.sites["tokyo"].revive();
            fleet.second[1].revive();
            fleet.sites["tokyo"].mcdns.until_ready();
            fleet.expose(1, NAME_SERVER);
        },
        alerts: &["ohio | operators | critical | McdnsSiteDown | Site tokyo | site-down"],
    },
];
