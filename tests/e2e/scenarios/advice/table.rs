//! The common mistakes and failures, and how an operator follows the advice for each.
//!
//! The rows share one installation, so a cure must leave nothing that affects another row. To run only some, separate
//! their names with commas: `MCDNS_E2E_ADVICE=NAME cargo xtask e2e advice::`.

use e2e::{api::kinds, authority::Authority, objects::SYSTEM};
use serde_json::json;
use support::route53::Fault;

use super::installation::{DB, Installation, OHIO, PREVIEW, TOKYO, WEB};

pub(super) struct Row {
    pub(super) name: &'static str,
    /// Whether it waits for a timer of mcdns that no setting shortens. Such a row runs only when it is named, or with
    /// `--long-outages`.
    pub(super) is_slow: bool,
    pub(super) cause: fn(&mut Installation),
    /// Reads the advice and pastes its commands. Anything else that it does follows a sentence that it asserts.
    pub(super) cure: fn(&mut Installation),
}

pub(super) const ROWS: &[Row] = &[
    // Members
    Row {
        name: "revoked-token",
        is_slow: false,
        cause: |site| {
            site.terminal.run(&format!("kubectl --context tokyo -n {SYSTEM} delete serviceaccount tokyo-host"));
            site.until_served(WEB, &[OHIO]);
        },
        cure: |site| site.terminal.status("tokyo rejects the token of mcdns").paste(),
    },
    Row {
        name: "rotated-ca",
        is_slow: false,
        // After a rotation, the host has a CA that has not signed the member's certificate.
        cause: |site| {
            let patch = format!(r#"{{"spec": {{"caBundle": "{}"}}}}"#, Authority::new("former CA").bundle());
            site.terminal.run(&format!("kubectl -n {SYSTEM} patch kubefedcluster tokyo --type merge -p '{patch}'"));
            site.until_served(WEB, &[OHIO]);
        },
        cure: |site| site.terminal.status("tokyo has a certificate that is not accepted").paste(),
    },
    Row {
        name: "lost-member",
        is_slow: false,
        cause: |site| site.world.member(TOKYO).suspend(),
        cure: |site| {
            let advice = site.terminal.status("tokyo is unreachable");
            advice.paste_only("mcdns cordon");
            site.until_served(WEB, &[OHIO]);
            advice.says("once it is repaired");
            let wait = format!("kubectl -n {SYSTEM} wait kubefedcluster/tokyo --timeout 90s");
            site.terminal.run(&format!("{wait} --for condition=Offline"));
            site.world.member(TOKYO).revive();
            site.terminal.run(&format!("{wait} --for condition=Ready"));
            advice.paste_only("mcdns uncordon");
        },
    },
    Row {
        name: "deleted-secret",
        is_slow: false,
        cause: |site| site.terminal.run(&format!("kubectl -n {SYSTEM} delete secret tokyo-mcdns")),
        cure: |site| site.terminal.status("tokyo-mcdns does not exist").paste_only("mcdns join"),
    },
    Row {
        name: "missing-permissions",
        is_slow: false,
        // Open watches keep their permissions.
        cause: |site| {
            site.terminal.run("kubectl --context tokyo delete clusterrolebinding mcdns:tokyo-host");
            site.restart_pod();
        },
        cure: |site| {
            let advice = site.terminal.status("; likewise ");
            let status = site.terminal.output("mcdns status");
            assert_eq!(status.matches("is forbidden").count(), 1, "{status}");
            advice.paste();
        },
    },
    Row {
        name: "forgotten-cordon",
        is_slow: false,
        cause: |site| {
            site.terminal.run("mcdns cordon tokyo");
            site.until_served(WEB, &[OHIO]);
        },
        cure: |site| site.terminal.status("cluster tokyo is cordoned").paste(),
    },
    Row {
        name: "forgotten-drain",
        is_slow: false,
        cause: |site| {
            site.terminal.run("mcdns drain tokyo -n shop --record service/shop/web --over 0s --ttl 180s");
            site.until_served(WEB, &[OHIO]);
        },
        cure: |site| site.terminal.status("% moved").paste(),
    },
    Row {
        name: "cordon-seen-at-an-admin-port",
        is_slow: false,
        cause: |site| site.terminal.run("mcdns cordon tokyo"),
        cure: |site| {
            site.terminal
                .read(&site.status_at_admin_port(), "cluster tokyo is cordoned")
                .says("`mcdns uncordon tokyo`");
            site.terminal.run("mcdns uncordon tokyo");
        },
    },
    Row {
        name: "refused-edit-of-a-drain",
        is_slow: false,
        cause: |site| {
            site.terminal.run("mcdns drain tokyo -n shop --record service/shop/web --over 0s --ttl 180s");
            site.until_served(WEB, &[OHIO]);
            let drain = format!("-n {SYSTEM} $(kubectl -n {SYSTEM} get drains -o name)");
            site.terminal.run(&format!("kubectl wait --for condition=Ready {drain}"));
            for spec in [r#"{"namespaces": ["shop", "blgo"]}"#, r#"{"cluster": "tokoy"}"#] {
                site.terminal.run(&format!(r#"kubectl patch {drain} --type merge -p '{{"spec": {spec}}}'"#));
                site.terminal.run(&format!("kubectl wait --for condition=Ready=False {drain}"));
            }
        },
        cure: |site| site.terminal.status("% moved").paste(),
    },
    Row {
        name: "drain-of-a-former-member",
        is_slow: false,
        cause: |site| {
            let drain = json!({"apiVersion": "mcdns.io/v1alpha1", "kind": "Drain",
                "metadata": {"name": "old", "namespace": SYSTEM}, "spec": {"cluster": "tokyo0"}});
            site.world.host().create(kinds::DRAIN, &drain);
        },
        cure: |site| site.terminal.status("only if it is a typo").paste(),
    },
    Row {
        name: "discovery-turned-off",
        is_slow: false,
        cause: |site| site.set_sources(&[]),
        cure: |site| {
            site.terminal.status("discovery is off").says("restore the setting, such as sources.discovery.from");
            site.until_served(WEB, &[OHIO, TOKYO]);
            assert!(!site.terminal.output("mcdns status").contains("token"));
            site.set_sources(&["labels"]);
        },
    },
    // Applications
    Row {
        name: "pin-during-a-refused-edit",
        is_slow: false,
        cause: |site| {
            let wait = "kubectl -n shop wait trafficpolicy/db --for condition=Ready";
            site.apply_policy("ohio", "Manual");
            site.terminal.run(wait);
            site.apply_policy("ohoi", "Manual");
            site.terminal.run(&format!("{wait}=False"));
        },
        cure: |site| {
            site.terminal.read("mcdns pin db -n shop --to tokyo", "its last edit is refused").says("correct or revert");
            assert!(
                site.world.host().read(kinds::TRAFFIC_POLICY, "shop/db").expect("the policy")["spec"]["failover"]["pin"].is_null()
            );
            site.apply_policy("ohio", "Automatic");
        },
    },
    Row {
        name: "missing-label",
        is_slow: false,
        cause: |site| {
            site.terminal.run("kubectl --context tokyo -n shop label service web mcdns.io/publish-");
            site.until_served(WEB, &[OHIO]);
        },
        cure: |site| site.terminal.read("mcdns explain service/web -n shop", "it has no label").paste(),
    },
    Row {
        name: "misspelt-label",
        is_slow: false,
        cause: |site| {
            site.terminal.run("kubectl --context tokyo -n shop label svc web mcdns.io/publish- mcdns.io/pubish=true");
        },
        cure: |site| {
            site.terminal.status("[mcdns.io/pubish]: has no effect").says("did you mean `mcdns.io/publish=true`?");
            site.terminal.read("mcdns explain service/web -n shop", "is misspelt").paste();
            site.until_restored();
            // The advice leaves the misspelt label, which would change the symptom of another row.
            site.terminal.run("kubectl --context tokyo -n shop label service web mcdns.io/pubish-");
        },
    },
    Row {
        name: "record-without-label",
        is_slow: false,
        cause: |site| site.terminal.run("kubectl --context ohio -n shop label service api kubefed.io/managed-"),
        cure: |site| {
            site.terminal
                .status("ServiceDNSRecord shop/api: no cluster has the Service")
                .paste_only("kubectl --context ohio");
        },
    },
    Row {
        name: "label-as-annotation",
        is_slow: false,
        cause: |site| {
            site.terminal.run("kubectl --context tokyo -n shop annotate service web mcdns.io/publish=true");
            site.terminal.run("kubectl --context tokyo -n shop label service web mcdns.io/publish-");
        },
        cure: |site| {
            site.terminal.status("because it must be a label").paste();
            site.terminal.run("kubectl --context tokyo -n shop annotate service web mcdns.io/publish-");
        },
    },
    Row {
        name: "host-name-without-zone",
        is_slow: false,
        cause: |site| site.terminal.run("kubectl --context ohio -n shop annotate service db mcdns.io/hostname=cart"),
        cure: |site| {
            site.terminal.status("cart").says("did you mean `cart.example.com`?");
            site.terminal.run("kubectl --context ohio -n shop annotate service db mcdns.io/hostname-");
        },
    },
    Row {
        name: "misspelt-domain-reference",
        is_slow: false,
        cause: |site| set_domain_reference(site, "galatic"),
        cure: |site| {
            site.terminal.status("there is no Domain galatic").says("did you mean `galactic`?");
            set_domain_reference(site, "galactic");
        },
    },
    Row {
        name: "name-conflict",
        is_slow: false,
        cause: |site| set_blog_host_name(site, "www.example.com"),
        cure: |site| {
            site.terminal.status("www.example.com belongs to Service shop/web").says("use another name");
            set_blog_host_name(site, "blog.example.com");
        },
    },
    Row {
        name: "wrong-service-type",
        is_slow: false,
        cause: |site| set_blog_type(site, "ClusterIP"),
        cure: |site| {
            site.terminal.status("a ClusterIP Service has no external address").says("use type LoadBalancer");
            set_blog_type(site, "LoadBalancer");
            site.provision(OHIO, "blog/web");
        },
    },
    Row {
        name: "scaled-to-zero",
        is_slow: false,
        cause: |site| site.set_pods(OHIO, "blog/web", 0, true),
        cure: |site| {
            let advice = site.terminal.status("because there are no endpoints");
            advice.paste();
            advice.says("scale it up in at least one cluster");
            site.set_pods(OHIO, "blog/web", 1, true);
        },
    },
    // Policies
    Row {
        name: "refused-policy-edit",
        is_slow: false,
        cause: |site| site.apply_policy("ohoi", "Automatic"),
        cure: |site| {
            site.terminal.status("the last valid version stays in force").says("did you mean `ohio`?");
            site.apply_policy("ohio", "Automatic");
        },
    },
    Row {
        name: "failback-to-a-failed-primary",
        is_slow: false,
        cause: |site| {
            site.apply_policy("ohio", "Manual");
            site.terminal.run("mcdns pin db -n shop --to tokyo");
            site.set_pods(OHIO, "shop/db", 1, false);
            site.terminal.read("mcdns failback db -n shop --dry-run", "an earlier tier is not healthy");
        },
        cure: |site| {
            site.terminal.read("mcdns failback db -n shop", "an earlier tier is not healthy").paste();
            let advice = site.terminal.status("Service shop/db: failed over to tokyo");
            advice.paste();
            advice.says("restore it there");
            site.set_pods(OHIO, "shop/db", 1, true);

            let advice = site.terminal.status("the failback is waiting");
            advice.says("when the preferred tier has the current data");
            site.terminal.read("mcdns failback db -n shop --dry-run", "traffic moves from tokyo to ohio");
            advice.paste();
            site.until_served(DB, &[OHIO]);
            site.apply_policy("ohio", "Automatic");
        },
    },
    // The installation
    Row {
        name: "outdated-crd",
        is_slow: false,
        cause: |site| site.terminal.run("kubectl annotate --overwrite crd drains.mcdns.io mcdns.io/crd-version=1"),
        cure: |site| site.terminal.status("this release has version").paste(),
    },
    Row {
        name: "deleted-domain",
        is_slow: false,
        cause: |site| site.terminal.run(&format!("kubectl -n {SYSTEM} delete domain galactic")),
        cure: |site| {
            site.terminal.status("galactic vanished").says("if that is a mistake, restore what was deleted");
            site.terminal.run(&format!("helm upgrade mcdns deploy/chart -n {SYSTEM} --reuse-values"));
        },
    },
    Row {
        name: "intended-mass-deletion",
        is_slow: false,
        cause: |site| {
            site.deploy_previews();
            site.terminal.run("kubectl -n previews delete servicednsrecords --all --wait=false");
        },
        cure: |site| {
            site.terminal.status("12 ServiceDNSRecord objects of the host vanished").paste_only("mcdns release");
            site.until_served(PREVIEW, &[]);
            site.terminal.status("changes held").paste();
        },
    },
    Row {
        name: "deleted-crd",
        is_slow: true,
        cause: |site| site.terminal.run("kubectl delete crd trafficpolicies.mcdns.io"),
        cure: |site| {
            let hold = site.terminal.status("TrafficPolicy shop/db vanished");
            site.terminal.status("not installed: trafficpolicies.mcdns.io").paste();
            site.terminal.run("kubectl wait --for condition=Established crd/trafficpolicies.mcdns.io");
            hold.says("if that is a mistake, restore what was deleted");
            site.apply_policy("ohio", "Automatic");
        },
    },
    Row {
        name: "denied-publisher",
        is_slow: true,
        // A publisher learns of it when it next writes.
        cause: |site| {
            site.route53.fail("*", Fault::AccessDenied, u32::MAX);
            site.terminal.run("mcdns cordon tokyo");
        },
        cure: |site| {
            site.terminal.status("because access is denied").says("allow them to read and change the zone");
            site.route53.clear_faults();
            site.terminal.status("cluster tokyo is cordoned").paste();
        },
    },
];

fn set_domain_reference(site: &Installation, domain: &str) {
    let patch = format!(r#"{{"spec": {{"domainRef": "{domain}"}}}}"#);
    site.terminal.run(&format!("kubectl -n shop patch servicednsrecord api --type merge -p '{patch}'"));
}

fn set_blog_host_name(site: &Installation, name: &str) {
    site.terminal.run(&format!("kubectl --context ohio -n blog annotate --overwrite svc web mcdns.io/hostname={name}"));
}

fn set_blog_type(site: &Installation, kind: &str) {
    let patch = format!(r#"{{"spec": {{"type": "{kind}"}}}}"#);
    site.terminal.run(&format!("kubectl --context ohio -n blog patch service web --type merge -p '{patch}'"));
}
