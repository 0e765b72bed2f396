//! Two linked sites with a signed zone and publishers are upgraded and rolled back, one site at a time.

use std::{fs, net::SocketAddr, path::Path};

use e2e::{
    Asker,
    api::kinds,
    backend::Backend,
    destinations::Destinations,
    dnssec,
    network::{self, isolated},
    nsupdate::{self, Nsupdate},
    objects::traffic_policy,
    programs,
    sites::{Site, Sites},
    until_equal, wait_for,
};
use serde_json::{Value, json};

use super::ask_if_serving;
use crate::{default_check::until_name_explained, site_proofs::monitor::Monitor};

const APEX: &str = "example.com";
const DATABASE: &str = "db.shop.galactic.svc.example.com";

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
        Monitor::start(move || names.iter().try_for_each(|name| check_signed(server, name)))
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
fn sites_of_both_releases_take_over_from_external_dns() {
    for older in ["ohio", "tokyo"] {
        crate::takeover::take_over_with_linked_sites(Some((older, &programs::other_version())));
    }
}

#[test]
fn a_pin_survives_an_upgrade_and_a_rollback() {
    let (old, new) = (programs::other_version(), programs::mcdns());
    let (mut sites, [primary, standby]) = install_database(&old);
    apply_manual_failback(&sites, "tokyo", 5);
    pin_to_standby(&sites, &primary);
    let id = policy_status(&sites)["pins"][0]["id"].clone();

    for (ttl, (site, program)) in (6..).zip([("ohio", &new), ("tokyo", &new), ("ohio", &old)]) {
        replace(&mut sites[site], program);
        apply_manual_failback(&sites, site, ttl);
        for site in sites.servers() {
            assert_eq!(site.mcdns.ask(DATABASE).map(|answer| answer.data), Ok(vec![standby.clone()]), "{}", site.name);
        }
        assert_eq!(policy_status(&sites)["pins"][0]["id"], id);
    }

    // One command ends the pin in both versions.
    wait_for("the failback is accepted", || sites.try_run("failback db -n shop --context tokyo"));
    for site in sites.servers() {
        site.mcdns.until_data(DATABASE, &[&primary]);
    }
}

#[test]
fn a_site_of_the_other_version_follows_the_pin_of_a_person() {
    let (mut sites, [primary, standby]) = install_database(&programs::mcdns());
    replace(&mut sites["ohio"], &programs::other_version());
    apply_manual_failback(&sites, "tokyo", 5);

    sites.run("pin db -n shop --to tokyo --context tokyo");
    for site in sites.servers() {
        site.mcdns.until_data(DATABASE, &[&standby]);
    }
    // The newest copy now comes from the other version, and lacks `failover.pin`.
    apply_manual_failback(&sites, "ohio", 6);
    for site in sites.servers() {
        assert_eq!(site.mcdns.ask(DATABASE).map(|answer| answer.data), Ok(vec![standby.clone()]), "{}", site.name);
    }
    assert_eq!(policy_status(&sites)["pins"][0]["byPerson"], true);

    sites.run("failback db -n shop --context tokyo");
    for site in sites.servers() {
        site.mcdns.until_data(DATABASE, &[&primary]);
    }
}

#[test]
fn the_default_check_moves_nothing_until_both_sites_are_upgraded() {
    let (old, new) = (programs::other_version(), programs::mcdns());
    isolated(2, |network| {
        let (mut sites, [ohio, tokyo]) = install_database(&old);
        let mut backends = [1, 2].map(|region| Backend::start((network::load_balancer(region, 1), 80).into()));
        let upgrade = |site: &mut Site| {
            site.mcdns.configure(&json!({"probes": {"defaultCheck": true}, "allowLoopbackTargets": true}));
            replace(site, &new);
        };
        for site in sites.servers() {
            site.mcdns.until_data(DATABASE, &[&ohio, &tokyo]);
        }

        network.drop_packets(&[format!("ip daddr {{ {ohio}, {tokyo} }}")]);
        upgrade(&mut sites["ohio"]);
        let servers: Vec<_> = sites.servers().map(|site| site.mcdns.server).collect();
        let asker = Asker::start(&servers, &[(DATABASE, &[&[&ohio, &tokyo]])]);
        for (source, reader) in [("ohio", "tokyo"), ("tokyo", "ohio")] {
            let address = sites[source].address(2);
            sites[source].deploy(&format!("shop/{source}"), &address);
            sites[reader].mcdns.until_data(&service_name(&sites[source]), &[&address]);
        }
        asker.finish(1);
        assert_eq!(network.dropped(), 0);

        network.heal();
        upgrade(&mut sites["tokyo"]);
        until_name_explained(&sites["ohio"].mcdns, DATABASE, &format!("{tokyo}:80 accepts connections"));
        backends[1].stop();
        for site in sites.servers() {
            site.mcdns.until_data(DATABASE, &[&ohio]);
        }
    });
}

/// Links two sites that both run `shop/db`. Also returns the addresses of the primary in Ohio and the standby in Tokyo.
fn install_database(program: &Path) -> (Sites, [String; 2]) {
    // A slow restart must not withdraw the site's cluster.
    let settings = json!({"sources": {"kubernetes": {"health": {"grace": "1h"}}}});
    let values = |join| json!({"site": {"join": join}, "settings": settings});
    let mut sites = Sites::install_program(program, &[("ohio", values(false)), ("tokyo", values(true))]);
    sites.link();
    for site in sites.servers() {
        site.deploy("shop/db", &site.address(1));
    }
    let addresses = ["ohio", "tokyo"].map(|site| sites[site].address(1));
    (sites, addresses)
}

/// Restarts a site's replica with another binary and the same state directory.
fn replace(site: &mut Site, program: &Path) {
    site.mcdns.stop();
    site.mcdns.replace(program);
    site.mcdns.until_ready();
}

/// Applies the policy of `shop/db` at one site, and waits until all sites serve its TTL.
fn apply_manual_failback(sites: &Sites, site: &str, ttl: u32) {
    let failover = json!({"tiers": [{"clusters": ["ohio"]}, {"clusters": ["tokyo"]}], "failback": "Manual"});
    let spec = json!({"targetRefs": [{"kind": "Service", "name": "db"}], "ttl": ttl, "failover": failover});
    sites[site].api().apply(kinds::TRAFFIC_POLICY, &traffic_policy("shop/db", &spec));
    for site in sites.servers() {
        until_equal("the TTL is served", &Ok(Some(ttl)), || site.mcdns.ask(DATABASE).map(|answer| answer.ttl));
    }
}

/// Removes the primary until Tokyo has pinned the workload, and then restores it.
fn pin_to_standby(sites: &Sites, primary: &str) {
    sites["ohio"].api().delete(kinds::SERVICE, "shop/db");
    until_equal("the pin", &json!("Active"), || policy_status(sites)["pins"][0]["state"].clone());
    sites["ohio"].deploy("shop/db", primary);
    until_equal("the primary is back", &json!(["ohio"]), || policy_status(sites)["pins"][0]["nextPools"].clone());
}

/// The status of the policy `shop/db` in Tokyo.
fn policy_status(sites: &Sites) -> Value {
    sites["tokyo"].api().read(kinds::TRAFFIC_POLICY, "shop/db").expect("a policy")["status"].take()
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

/// Fails on NXDOMAIN, NODATA or an unsigned answer.
fn check_signed(server: SocketAddr, name: &str) -> Result<(), String> {
    match ask_if_serving(server, name)? {
        Some(response) if response.signers.is_empty() => Err(format!("{name} at {server}: {response:?}")),
        _ => Ok(()),
    }
}
