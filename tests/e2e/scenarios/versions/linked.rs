//! Two linked sites with a signed zone and publishers are upgraded and rolled back, one site at a time.

use std::{
    fs,
    net::{Ipv4Addr, SocketAddr, UdpSocket},
    time::Duration,
};

use e2e::{
    api::kinds,
    destinations::Destinations,
    dnssec,
    nsupdate::{self, Nsupdate},
    objects::traffic_policy,
    programs,
    sites::{Site, Sites},
    until_equal, wait_for,
};
use serde_json::json;

use crate::site_proofs::monitor::Monitor;

const APEX: &str = "example.com";

#[test]
fn sites_exchange_changes_and_deny_no_name_during_an_upgrade_and_a_rollback() {
    let (old, new) = (programs::other_version(), programs::mcdns());
    let (destinations, mut settings) = (Destinations::start(), nsupdate::settings(APEX));
    settings["serve"]["zones"][0]["dnssec"] = json!({"enabled": true});
    // A slow restart must not withdraw the site's cluster.
    settings["sources"]["kubernetes"]["health"]["grace"] = json!("1h");
    settings["publish"] = destinations.settings();
    let values = |join| json!({"site": {"join": join}, "settings": settings});
    let mut sites = Sites::install_program(&old, &[("ohio", values(false)), ("tokyo", values(true))]);
    sites.link();
    // A report of this size has several shards.
    for number in 0..70 {
        sites["tokyo"].deploy(&format!("bulk/service-{number}"), &sites["tokyo"].address(200));
    }
    let print_ds = format!("dnssec ds {APEX} --admin {}", sites["ohio"].mcdns.admin);
    let ds = wait_for("Ohio has a key", || sites.try_run(&print_ds));
    exchange_changes(&sites, &destinations, 1);

    let (mark, names) = (destinations.mark(), sites.servers().map(service_name).collect::<Vec<_>>());
    let monitors = ["ohio", "tokyo"].map(|site| {
        let (server, names) = (sites[site].mcdns.server, names.clone());
        Monitor::start(move || names.iter().try_for_each(|name| check_not_denied(server, name)))
    });
    // In this order, each version is the coordinator once while the other site runs the other version.
    for (stage, (site, program)) in (2..).zip([("ohio", &new), ("tokyo", &new), ("ohio", &old), ("tokyo", &old)]) {
        let replica = &mut sites[site].mcdns;
        replica.stop();
        // Ohio keeps its state directory. Tokyo has only what the other version wrote to the API servers.
        if site == "tokyo" {
            fs::remove_dir_all(replica.folder().join("state")).expect("a state directory");
        }
        replica.replace(program);
        replica.until_ready();
        exchange_changes(&sites, &destinations, stage);
        for site in sites.servers() {
            dnssec::assert_delv_validates(site.mcdns.server, &ds, &[&names[0], &names[1], "missing.example.com"]);
        }
    }

    assert_eq!(monitors.map(Monitor::finish), [Ok(()), Ok(())]);
    for version in destinations.since(mark).iter().flatten() {
        assert!(names.iter().all(|name| !version.addresses(name).is_empty()), "a name was deleted: {version:#?}");
    }
}

#[test]
fn a_manual_failback_survives_an_older_site_and_a_rollback() {
    let (old, new) = (programs::other_version(), programs::mcdns());
    let values = |join| json!({"site": {"join": join}});
    let mut sites = Sites::install_program(&new, &[("ohio", values(false)), ("tokyo", values(true))]);
    sites.link();
    let replace = |site: &mut Site, program| {
        site.mcdns.stop();
        site.mcdns.replace(program);
        site.mcdns.until_ready();
    };
    replace(&mut sites["ohio"], &old);
    let name = format!("db.shop.galactic.svc.{APEX}");
    let [primary, standby] = ["ohio", "tokyo"].map(|site| sites[site].address(1));
    let apply = |sites: &Sites, site: &str, ttl: u32| {
        let failover = json!({"tiers": [{"clusters": ["ohio"]}, {"clusters": ["tokyo"]}], "failback": "Manual"});
        let spec = json!({"targetRefs": [{"kind": "Service", "name": "db"}], "ttl": ttl, "failover": failover});
        sites[site].api().apply(kinds::TRAFFIC_POLICY, &traffic_policy("shop/db", &spec));
        for site in sites.servers() {
            until_equal("the TTL is served", &Ok(Some(ttl)), || site.mcdns.ask(&name).map(|answer| answer.ttl));
        }
    };
    let status =
        |sites: &Sites| sites["tokyo"].api().read(kinds::TRAFFIC_POLICY, "shop/db").expect("a policy")["status"].take();
    sites["ohio"].deploy("shop/db", &primary);
    sites["tokyo"].deploy("shop/db", &standby);
    apply(&sites, "tokyo", 5);
    // The newest copy now comes from the site that does not know the field.
    apply(&sites, "ohio", 6);
    until_equal("the policy is degraded", &true, || status(&sites)["conditions"].to_string().contains("SiteOutdated"));

    sites["ohio"].api().delete(kinds::SERVICE, "shop/db");
    until_equal("the pin", &json!("Active"), || status(&sites)["pins"][0]["state"].clone());
    sites["ohio"].deploy("shop/db", &primary);
    sites["ohio"].mcdns.until_data(&name, &[&primary]);
    until_equal("the primary is back", &json!(["ohio"]), || status(&sites)["pins"][0]["nextPools"].clone());
    assert_eq!(sites["tokyo"].mcdns.ask(&name).map(|answer| answer.data), Ok(vec![standby]));

    // The older release opens a state directory, a status and a report that have a pin.
    sites["tokyo"].mcdns.until_persisted();
    replace(&mut sites["tokyo"], &old);
    sites["tokyo"].mcdns.until_data(&name, &[&primary]);
    let (_, findings) = sites["tokyo"].mcdns.page("/api/v1/findings").expect("findings");
    assert!(!findings.contains("state-directory"), "{findings}");
    apply(&sites, "tokyo", 7);
}

/// The name of the Service that runs only at this site.
fn service_name(site: &Site) -> String {
    format!("{}.shop.galactic.svc.{APEX}", site.name)
}

/// Changes an address, a policy and a dynamic record at each site in turn, and waits until they apply everywhere.
fn exchange_changes(sites: &Sites, destinations: &Destinations, stage: u8) {
    let targets = json!([{"kind": "Service", "name": "ohio"}, {"kind": "Service", "name": "tokyo"}]);
    let texts: Vec<String> = (1..=stage).map(|stage| stage.to_string()).collect();
    for source in sites.servers() {
        let (name, address, ttl) = (service_name(source), source.address(stage), u32::from(10 * stage + source.region));
        source.deploy(&format!("shop/{}", source.name), &address);
        // This copy must supersede the one that the other site has stamped.
        let spec = json!({"targetRefs": targets, "ttl": ttl, "readiness": {"minEndpoints": 2, "whenNone": "Deny"}});
        let policy = traffic_policy("shop/shared", &spec);
        source.api().apply(kinds::TRAFFIC_POLICY, &policy);
        let dynamic = format!("text-{}.{APEX}", source.name);
        until_equal("the update is accepted", &"NOERROR".to_owned(), || {
            let mut client = Nsupdate::start(source.mcdns.server, APEX);
            client.send(&format!("update add {dynamic} 60 TXT {stage}"));
            client.finish()
        });

        for site in sites.servers() {
            let what = format!("{} has the changes of {} in stage {stage}", site.name, source.name);
            until_equal(&what, &Ok::<_, String>((vec![address.clone()], Some(ttl), texts.clone())), || {
                let answer = site.mcdns.ask(&name)?;
                Ok((answer.data, answer.ttl, site.mcdns.ask(&format!("{dynamic} TXT"))?.data))
            });
        }
        let published = [Ok(vec![address.clone()]), Ok(vec![address])];
        until_equal(&format!("{name} is published in stage {stage}"), &published, || destinations.addresses(&name));
    }
}

/// Fails on NXDOMAIN, NODATA or an unsigned answer. A server that is down or starting may give no answer or an error.
fn check_not_denied(server: SocketAddr, name: &str) -> Result<(), String> {
    let mut buffer = [0; 4096];
    let mut exchange = || {
        // A connected socket fails at once while the server is down, so the first answers after its start are checked.
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
        socket.connect(server)?;
        socket.set_read_timeout(Some(Duration::from_secs(1)))?;
        socket.send(&dnssec::query(1, name))?;
        socket.recv(&mut buffer)
    };
    let Ok(length) = exchange() else { return Ok(()) };
    let response = dnssec::read(&buffer[..length], name)?;
    match &*response.answer.code {
        "SERVFAIL" | "REFUSED" => Ok(()),
        "NOERROR" if !response.answer.data.is_empty() && !response.signers.is_empty() => Ok(()),
        _ => Err(format!("{name} at {server}: {response:?}")),
    }
}
