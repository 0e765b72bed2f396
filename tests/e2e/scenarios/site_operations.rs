//! Cordons, drains and the views of two linked sites, by command and through the API.

use e2e::{api::kinds, mcdns::request, objects::SYSTEM, sites::Sites, until_equal};
use serde_json::{Value, json};
use support::etcd::Etcd;

const WEB: &str = "web.shop.galactic.svc.example.com";

#[test]
fn a_server_operates_the_cluster_of_another_site_also_after_its_loss() {
    let etcd = Etcd::spawn();
    let publisher = json!({"name": "coredns", "zones": ["example.com"],
        "etcd": {"endpoints": [etcd.endpoint()]}});
    let values = json!({"settings": {"publish": {"manager": "prod", "to": [publisher]}}});
    let mut sites = Sites::linked(&["ohio", "tokyo"], &[], &values);
    let (east, west) = (sites["ohio"].address(1), sites["tokyo"].address(1));
    for site in sites.servers() {
        site.deploy("shop/web", &site.address(1));
        site.api().patch(kinds::SERVICE, "shop/web", "", &json!({"metadata": {"annotations": {"mcdns.io/ttl": "1"}}}));
    }
    let (both, only_west) = ([&*east, &*west], [&*west]);
    let everywhere = |sites: &Sites, data: &[&str]| sites.servers().for_each(|site| site.mcdns.until_data(WEB, data));
    everywhere(&sites, &both);

    let zone = json!([{"publisher": "coredns", "zone": "example.com"}]);
    until_equal("the sites", &json!([["ohio"], true, zone, true, zone]), || {
        let all: Value = serde_json::from_str(&sites.run("sites --context tokyo -o json")).unwrap();
        json!([all[0]["clusters"], all[0]["coordinator"], all[0]["publishes"], all[1]["local"], all[1]["standby"]])
    });
    until_equal("the metric", &Some(1.0), || sites["tokyo"].mcdns.metric("mcdns_site_publishing", "site=\"ohio\""));
    assert!(sites.run("sites").contains("example.com to coredns"));
    assert!(sites["tokyo"].mcdns.page("/").unwrap().1.contains("example.com to coredns"));
    let preview = "/ui/what-if?region=r1";
    sites["tokyo"].mcdns.until_page(preview, |_, page| page.contains("survives at tokyo") && !page.contains("no site"));
    let simulation: Value =
        serde_json::from_str(&sites.run("simulate --fail-region r1 --context tokyo -o json")).unwrap();
    assert_eq!(simulation["sites"]["publishers"][0]["sites"], json!(["tokyo"]));

    let admin = sites["tokyo"].mcdns.admin;
    let act = |method, action| {
        let (code, body) = request(admin, method, &format!("/api/v1/clusters/ohio/{action}"), None).unwrap();
        assert_eq!(code, 200, "{body}");
    };
    let annotation = |sites: &Sites| {
        let cluster = sites["ohio"].api().read(kinds::CLUSTER, &format!("{SYSTEM}/ohio")).unwrap();
        cluster["metadata"]["annotations"]["mcdns.io/cordon"].clone()
    };
    assert!(sites.try_run("cordon ohoi --context tokyo").unwrap_err().contains("no linked site has a cluster ohoi"));
    sites.run("cordon ohio --reason upgrade --context tokyo");
    everywhere(&sites, &only_west);
    until_equal("the annotation", &json!("upgrade"), || annotation(&sites));
    act("DELETE", "cordon");
    everywhere(&sites, &both);
    until_equal("the annotation", &Value::Null, || annotation(&sites));
    // The cluster of tokyo has no order, so its annotation alone decides.
    let (host, name) = (sites["tokyo"].api(), format!("{SYSTEM}/tokyo"));
    let edit = |restore: Option<&str>, cordon: Option<&str>| {
        let labels = restore.map(|restore| json!({"velero.io/restore-name": restore}));
        let patch = json!({"metadata": {"labels": labels, "annotations": {"mcdns.io/cordon": cordon}}});
        host.patch(kinds::CLUSTER, &name, "", &patch);
    };
    edit(None, Some("from Git"));
    everywhere(&sites, &[&*east]);
    edit(Some("nightly"), None);
    until_equal("the cordon from before the restore", &true, || {
        host.read(kinds::CLUSTER, &name).unwrap()["metadata"]["annotations"]["mcdns.io/cordon"].is_string()
    });
    edit(None, None);
    everywhere(&sites, &both);
    assert_commands_need_sites(&sites);

    // The drain is advanced and published by ohio, which has no copy of it.
    sites.run("drain ohio --over 1s --wait --timeout 60s --context tokyo");
    everywhere(&sites, &only_west);
    sites.run("undrain ohio --context ohio");
    everywhere(&sites, &both);
    until_equal("the Drains", &0, || sites["tokyo"].api().list(kinds::DRAIN).unwrap().len());

    sites.run("drain ohio --over 1s --wait --timeout 60s --context ohio");
    sites.run("cordon ohio --context ohio");
    sites["tokyo"].mcdns.until_page("/api/v1/clusters", |_, page| page.contains("Cordoned"));
    sites["ohio"].kill();
    act("DELETE", "drain");
    sites.run("uncordon ohio --context tokyo");
    sites["tokyo"].mcdns.until_data(WEB, &both);
    sites["ohio"].revive();
    until_equal("the objects of ohio", &(Value::Null, 0), || {
        (annotation(&sites), sites["ohio"].api().list(kinds::DRAIN).unwrap().len())
    });
    everywhere(&sites, &both);
}

/// Runs the commands as a user who may do everything they need, except list Sites.
fn assert_commands_need_sites(sites: &Sites) {
    let (api, group) = (sites["tokyo"].api(), "rbac.authorization.k8s.io");
    let (version, metadata) = (format!("{group}/v1"), json!({"name": "operator"}));
    let rules = json!([
        {"apiGroups": ["mcdns.io"], "resources": ["drains", "trafficpolicies", "sitereports"], "verbs": ["*"]},
        {"apiGroups": ["core.kubefed.io", "multiclusterdns.kubefed.io", "types.kubefed.io", "externaldns.k8s.io"],
            "resources": ["*"], "verbs": ["*"]},
    ]);
    api.create(
        kinds::CLUSTER_ROLE,
        &json!({"apiVersion": version, "kind": "ClusterRole", "metadata": metadata, "rules": rules}),
    );
    let binding = json!({"apiVersion": version, "kind": "ClusterRoleBinding", "metadata": metadata,
        "roleRef": {"apiGroup": group, "kind": "ClusterRole", "name": "operator"},
        "subjects": [{"apiGroup": group, "kind": "User", "name": "operator"}]});
    api.create(kinds::CLUSTER_ROLE_BINDING, &binding);
    let mut config: Value = serde_json::from_slice(&std::fs::read(sites.kubeconfig()).expect("a file")).expect("JSON");
    config["users"].as_array_mut().expect("users").iter_mut().for_each(|user| user["user"]["as"] = json!("operator"));
    let file = sites.kubeconfig().with_file_name("operator");
    std::fs::write(&file, config.to_string()).expect("a file");
    for action in ["undrain ohio", "drain tokyo", "uncordon tokyo", "cordon ohio"] {
        let line = format!("{action} --context tokyo --kubeconfig {}", file.display());
        until_equal(action, &None, || {
            Some(sites.try_run(&line).expect_err("a refusal"))
                .filter(|error| !error.contains("this site is linked, but"))
        });
    }
}
