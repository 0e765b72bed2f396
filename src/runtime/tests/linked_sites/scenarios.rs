//! Fixed scenarios for the simulation of linked sites. They also verify that each step has its intended effect.

use super::{AGENT, Federation, OHIO, PARIS, SETTLE, Step, TOKYO};

#[test]
fn survivors_withdraw_a_lost_region_and_their_policy_outlasts_its_restore() {
    let mut sites = Federation::new();
    sites.run(&[Step::Move(OHIO), Step::Lose(OHIO), Step::EditPolicy(TOKYO), Step::Wait(35)]);
    assert_eq!(sites.published("web"), [PARIS, TOKYO, AGENT].map(|site| sites.world.address(site)).into());
    let edited = sites.policy_at(PARIS).clone();
    assert_ne!(edited, super::policy(0));
    sites.run(&[Step::Restore(OHIO)]);
    assert_eq!(sites.policy_at(OHIO), &edited);
    sites.heal();
}

#[test]
fn a_policy_stays_in_force_when_the_site_of_the_last_edit_is_restored() {
    let mut sites = Federation::new();
    sites.run(&[Step::EditPolicy(OHIO), Step::Start { site: OHIO, has_state: false }, Step::Pause(OHIO)]);
    let edited = sites.policy_at(PARIS).clone();
    sites.run(&[Step::EditPolicy(TOKYO), Step::RestoreOutdated { site: TOKYO, is_partial: false, server: OHIO }]);
    sites.heal();
    assert_eq!(sites.policy_at(TOKYO), &edited);
}

#[test]
fn the_write_of_a_deposed_site_fails() {
    let mut sites = Federation::new();
    sites.run(&[Step::Pause(OHIO), Step::Move(AGENT), Step::Wait(45)]);
    let published = sites.published("web");
    assert!(published.contains(&sites.world.address(AGENT)) && !published.contains(&sites.world.address(OHIO)));
    sites.resume(OHIO);
    assert_eq!(sites.published("web"), published);
    sites.heal();
}

#[test]
fn a_partition_changes_no_answer_and_moves_the_lease_once() {
    let mut sites = Federation::new();
    let (before, mut holders) = (sites.published("web"), vec![sites.holder()]);
    for step in [Step::Isolate(OHIO), Step::Reconnect] {
        sites.apply(step);
        for _ in 0..30 {
            sites.wait(5);
            assert!((0..AGENT).all(|site| sites.query(site, "web").as_ref() == Some(&before)));
            assert_eq!(sites.published("web"), before);
            holders.push(sites.holder());
        }
    }
    holders.dedup();
    assert_eq!(holders.len(), 2, "{holders:?}");
}

#[test]
fn a_holder_with_an_older_report_publishes_no_older_address() {
    let mut sites = Federation::new();
    sites.run(&[
        Step::Isolate(TOKYO),
        Step::Move(AGENT),
        Step::Wait(10),
        Step::Lose(OHIO),
        Step::Lose(PARIS),
        Step::Wait(SETTLE),
    ]);
    assert_eq!((sites.holder(), sites.published("factory")), (Some(TOKYO), [sites.world.address(AGENT)].into()));
    assert!(!sites.published("web").contains(&sites.world.address(OHIO)));
    sites.heal();
}

#[test]
fn an_unlinked_site_that_returns_writes_nothing() {
    let mut sites = Federation::new();
    sites.run(&[Step::Lose(OHIO), Step::Unlink(OHIO), Step::Wait(SETTLE), Step::Block(PARIS), Step::Block(TOKYO)]);
    sites.run(&[Step::Start { site: OHIO, has_state: false }, Step::Wait(SETTLE)]);
    assert!(sites.holder() != Some(OHIO) && sites.published("ohio").is_empty());
    sites.run(&[Step::Link(OHIO), Step::Heal]);
}

#[test]
fn a_restart_has_the_saved_reports_before_it_reads_anything() {
    let mut sites = Federation::new();
    sites.run(&[Step::Start { site: TOKYO, has_state: true }, Step::Move(AGENT), Step::Wait(10)]);
    sites.start(TOKYO, true);
    assert_eq!(sites.query(TOKYO, "web"), Some(sites.published("web")));
    assert_eq!(sites.query(TOKYO, "unknown"), None);
}

#[test]
fn a_server_that_lacks_a_required_report_is_unready_and_denies_nothing() {
    let mut sites = Federation::new();
    sites.world.hosts[TOKYO].reports[PARIS].clear();
    sites.apply(Step::Isolate(TOKYO));
    sites.run(&[Step::Start { site: TOKYO, has_state: false }, Step::Wait(45)]);
    assert_eq!(sites.query(TOKYO, "paris"), None);
    assert!(sites.state(TOKYO).unready_reason().is_some());
    sites.heal();
}

#[test]
fn a_server_that_is_restored_to_before_a_link_deletes_no_record() {
    let mut sites = Federation::new();
    sites.run(&[Step::Unlink(AGENT), Step::Heal, Step::BackUp, Step::Link(AGENT), Step::Heal]);
    let before = ["web", "factory"].map(|service| sites.published(service));
    sites.run(&[Step::Block(PARIS), Step::Block(TOKYO), Step::Restore(OHIO), Step::Wait(SETTLE)]);
    assert_eq!(["web", "factory"].map(|service| sites.published(service)), before);
    sites.heal();
}

#[test]
fn a_holder_notices_an_edit_that_was_published_but_never_arrived() {
    let mut sites = Federation::new();
    sites.run(&[Step::Isolate(OHIO), Step::EditPolicy(OHIO), Step::Wait(10), Step::Lose(OHIO), Step::Wait(45)]);
    assert!(!sites.published("web").contains(&sites.world.address(OHIO)));
    let (digest, version, _) = sites.provider.lease(&super::manager(), &super::apex()).unwrap().configs["ohio"];
    for is_edited in [false, true] {
        let digests = &sites.state(PARIS).sites().digests;
        assert_ne!(digests.of("ohio").0, digest);
        assert_eq!(digests.policy_version(&mcdns_model::NamespacedName::new("shop", "all")) > Some(version), is_edited);
        sites.run(&[Step::Wait(SETTLE), Step::EditPolicy(PARIS)]);
    }
    sites.heal();
}

#[test]
fn a_restored_server_learns_of_later_unlinks_and_links_from_the_others() {
    for (site, name) in [(TOKYO, "tokyo"), (AGENT, "factory")] {
        let mut sites = Federation::new();
        sites.run(&[Step::Unlink(site), Step::Wait(10), Step::Restore(OHIO), Step::Wait(10)]);
        assert_eq!(sites.query(OHIO, name), Some([].into()));
        sites.run(&[Step::Heal, Step::BackUp, Step::Link(site), Step::Wait(15), Step::Restore(OHIO)]);
        assert_eq!(sites.query(OHIO, name), None);
        assert_eq!(sites.state(OHIO).unready_reason().is_some(), site == TOKYO);
        sites.heal();
    }
}

#[test]
fn the_first_server_denies_no_name_when_it_is_linked_again_without_contact() {
    let mut sites = Federation::new();
    sites.run(&[Step::Unlink(OHIO), Step::Isolate(OHIO), Step::Link(OHIO)]);
    assert_eq!(sites.query(OHIO, "tokyo"), None);
    sites.heal();
}
