//! Follows docs/guides/manual-failback.md with Postgres, and counts rows: `cargo xtask test --only database`.

#![allow(clippy::print_stderr, reason = "the tests print their measurements")]

mod shop;

use std::{thread, time::Instant};

use e2e::{api::kinds, dns, network, objects::merge, sites::Site, until_equal, wait_for};
use serde_json::json;

use self::shop::{NAME, OHIO, ORDERS, SITES, Shop, TOKYO, section, with_shop};

#[test]
fn a_primary_that_returns_after_a_power_loss_gets_no_write() {
    with_shop(|shop| {
        lose_power(shop);
        let monitors = SITES.map(|site| shop.forbid_ohio_once_pinned(site));
        shop.assert_no_stale_write("Ohio loses power and returns", fail_over_and_restore_power);
        shop.assert_no_stale_write("Tokyo's Service is recreated", recreate_service);
        shop.assert_no_stale_write("both sites restart", |shop| {
            for site in SITES {
                shop.sites[site].kill();
            }
            shop.start_pods(&SITES, Site::revive);
        });
        shop.assert_no_stale_write("both sites restart without state", |shop| {
            shop.start_pods(&SITES, Site::replace_pod);
        });
        // This event comes last, because the resolver then has an answer with the default TTL.
        shop.assert_no_stale_write("the policy is recreated", recreate_policy);
        shop.rebuild(OHIO);
        shop.assert_no_stale_write("Tokyo stays the primary", keep_tokyo);
        for monitor in monitors {
            assert_eq!(monitor.finish(), Ok(()));
        }
    });
}

#[test]
fn the_old_primary_gets_no_write_while_the_copies_of_the_policy_differ() {
    with_shop(|shop| {
        shop.policy["spec"]["failover"]["failback"] = json!("Automatic");
        for site in SITES {
            shop.apply_policy_at(site);
        }
        shop.sites[OHIO].mcdns.until_persisted();
        lose_power(shop);
        let monitors = SITES.map(|site| shop.forbid_ohio_once_pinned(site));
        shop.assert_no_stale_write("Ohio returns with an automatic failback", |shop| {
            shop.policy["spec"]["failover"]["failback"] = json!("Manual");
            shop.apply_policy_at(TOKYO);
            fail_over_and_restore_power(shop);
        });
        shop.assert_no_stale_write("Ohio restarts without state", |shop| shop.start_pods(&[OHIO], Site::replace_pod));
        shop.apply_policy_at(OHIO);
        shop.assert_no_stale_write("the tiers are swapped only at Tokyo", fail_back_too_early);
        shop.rebuild(OHIO);
        shop.assert_no_stale_write("the tiers are swapped at both sites", keep_tokyo);
        for monitor in monitors {
            assert_eq!(monitor.finish(), Ok(()));
        }
    });
}

#[test]
fn writes_resume_after_a_restart_and_a_primary_that_was_cut_off_takes_the_pin() {
    with_shop(|shop| {
        assert_eq!(shop.measure("the primary restarts", OHIO, restart_primary), 0);
        shop.until_healthy();

        shop.network.disconnect(1);
        // Until the first contact, the resolver can get Ohio's address from Ohio's name server.
        shop.measure("Ohio is cut off and returns", TOKYO, |shop| {
            shop.pin_and_promote();
            reconnect_ohio(shop);
            shop.until_caches_expire();
        });
        shop.assert_no_stale_write("Ohio has had the pin for one TTL", |shop| shop.until_pin("state", "Active"));

        shop.rebuild(OHIO);
        shop.measure("traffic returns to Ohio", OHIO, return_to_ohio);
        shop.until_healthy();
    });
}

#[test]
fn a_standby_that_is_promoted_without_a_pin_keeps_the_writes() {
    with_shop(|shop| {
        shop.stop_database(OHIO);
        shop.until_status("1 down");
        shop.assert_no_stale_write("Ohio returns just after an operator has promoted Tokyo", |shop| {
            shop.promote(TOKYO);
            for site in SITES {
                shop.sites[site].mcdns.until_data(NAME, &[&shop.address(TOKYO)]);
            }
            shop.until_caches_expire();
            shop.start_database(OHIO);
            shop.until_pin("state", "Active");
        });
    });
}

fn lose_power(shop: &mut Shop<'_>) {
    shop.network.disconnect(1);
    shop.sites[OHIO].kill();
    shop.database_mut(OHIO).crash();
}

/// Ohio's database returns as a second primary.
fn fail_over_and_restore_power(shop: &mut Shop<'_>) {
    shop.pin_and_promote();
    shop.until_caches_expire();
    shop.database_mut(OHIO).start();
    shop.start_pods(&[OHIO], Site::revive);
    shop.until_pin("nextPools/0", OHIO);
}

fn restart_primary(shop: &mut Shop<'_>) {
    shop.stop_database(OHIO);
    shop.until_status("1 down");
    shop.until_caches_expire();
    shop.start_database(OHIO);
}

fn recreate_service(shop: &mut Shop<'_>) {
    shop.sites[TOKYO].api().delete(kinds::SERVICE, ORDERS);
    shop.sites[TOKYO].api().delete(kinds::ENDPOINT_SLICE, &format!("{ORDERS}-1"));
    shop.database(TOKYO).set_reachable(false);
    shop.until_finding("pin-without-pool");
    dns::until_data(shop.resolver.address, NAME, &[]);
    shop.apply_service(TOKYO);
}

fn recreate_policy(shop: &mut Shop<'_>) {
    for site in shop.sites.all() {
        site.api().delete(kinds::TRAFFIC_POLICY, ORDERS);
    }
    shop.until_finding("pin-without-policy");
    shop.until_caches_expire();
    shop.apply_policy();
    shop.until_pin("state", "Active");
}

/// Heals the network once both sites have noticed the cut, and prints how soon Ohio's name server follows.
fn reconnect_ohio(shop: &Shop<'_>) {
    let ohio = &shop.sites[OHIO].mcdns;
    let tokyo = &shop.sites[TOKYO].mcdns;
    let machine = network::machine(1);
    let ohio_hears = || network::at(machine, || ohio.metric("mcdns_site_up", TOKYO)) > Some(0.0);
    let tokyo_hears = || tokyo.metric("mcdns_site_up", OHIO) > Some(0.0);
    let has_contact = || ohio_hears() || tokyo_hears();
    until_equal("the sites have lost contact", &false, has_contact);
    let answer = network::at(machine, || dns::ask_from(machine, ohio.server, NAME)).expect("an answer");
    assert_eq!(answer.data, [shop.address(OHIO)], "a region without contact answers with itself");

    shop.network.heal();
    let healed = Instant::now();
    thread::scope(|scope| {
        scope.spawn(|| {
            until_equal("the sites have contact", &true, has_contact);
            eprintln!("a site first reports contact {:.1?} after the network heals", healed.elapsed());
        });
        ohio.until_data(NAME, &[&shop.address(TOKYO)]);
        eprintln!("Ohio's name server is right {:.1?} after the network heals", healed.elapsed());
    });
}

/// Tries to end the pin before Ohio has the swapped tiers.
fn fail_back_too_early(shop: &mut Shop<'_>) {
    let guide = section("Keep Tokyo as the primary");
    merge(&mut shop.policy["spec"], &guide.documents[0]);
    shop.apply_policy_at(TOKYO);
    shop.until_pin_at(TOKYO, "state", "Void");
    let refusal = shop.run(&guide.commands[0]).expect_err("a refusal");
    assert!(refusal.starts_with("exit status: 1\n") && refusal.contains("site ohio has other tiers"), "{refusal}");
    shop.until_caches_expire();
    shop.until_pin_at(OHIO, "state", "Active");
}

fn keep_tokyo(shop: &mut Shop<'_>) {
    let guide = section("Keep Tokyo as the primary");
    merge(&mut shop.policy["spec"], &guide.documents[0]);
    shop.apply_policy();
    shop.until_pin("state", "Void");
    wait_for("Tokyo knows that Ohio has the same tiers", || shop.run(&guide.commands[0]));
    shop.until_pin("state", "Ended");
    shop.until_healthy();
}

fn return_to_ohio(shop: &mut Shop<'_>) {
    let guide = section("Return to Ohio");
    shop.stop_database(TOKYO);
    shop.promote(OHIO);
    wait_for("the dry run finds Ohio healthy", || shop.run(&guide.commands[0]));
    shop.run(&guide.commands[1]).expect("a failback");
    shop.until_pin("state", "Ended");
    dns::until_data(shop.resolver.address, NAME, &[&shop.address(OHIO)]);
    shop.rebuild(TOKYO);
}
