//! Tests who is told of a problem that involves several sites.

use mcdns_model::{
    RecordId,
    check::checklist::Verdict,
    site::Contact,
    traffic::{FailoverPolicy, Policy, Tier},
};
use mcdns_runtime::{Audience, Extent};

use super::*;

/// A policy for the ServiceDNSRecord `shop/api`, with one tier for each cluster.
fn policy(clusters: [&str; 2]) -> Vec<Observation> {
    let record = RecordId::of(&ObjectKey::host(ResourceKind::ServiceRecord, "shop", "api")).unwrap();
    let tiers = clusters.map(|name| Tier { clusters: [name.into()].into(), ..Tier::default() });
    let failover = FailoverPolicy { tiers: tiers.into(), ..FailoverPolicy::default() };
    let policy = Policy { targets: vec![record], failover, ..Policy::default() };
    let key = ObjectKey::host(ResourceKind::TrafficPolicy, "shop", "api");
    vec![Observation::new(key, Resource::TrafficPolicy(policy.into()))]
}

/// The owner and the reason of each alert at a site, sorted. The warnings that the fixture always has are left out,
/// and so are the panics that other tests of this process cause.
fn alerts(world: &World, site: usize) -> Vec<String> {
    let problems = world.sites[site].server.state.problems(world.now);
    let is_of_fixture =
        |reason: Reason| ["locality-missing", "nacos-id-missing", "internal-error"].contains(&reason.as_str());
    let alerts = problems.iter().filter(|one| one.needs_alert() && !is_of_fixture(one.reason));
    let mut alerts: Vec<_> =
        alerts.map(|one| format!("{}: {}", one.namespace().unwrap_or("operators"), one.reason.as_str())).collect();
    alerts.sort();
    alerts
}

/// The verdict of `mcdns status -n NAMESPACE` at both servers.
fn verdicts(world: &World, namespace: &str) -> [Verdict; 2] {
    let audience = Audience::Namespaces(Some(namespace.to_owned()));
    [OHIO, TOKYO].map(|site| {
        Verdict::of(&world.sites[site].server.state.problems(world.now).checklist(&audience, Extent::Brief))
    })
}

#[test]
fn a_team_that_swaps_its_tiers_at_one_site_is_told_at_both() {
    for (copies, expected) in [(CopyMode::Own, "shop: copies-differ"), (CopyMode::Newest, "shop: copy-superseded")] {
        let mut world = World::new();
        world.copies = copies;
        for site in [OHIO, TOKYO] {
            world.restart(site, |_| true);
            world.observe(site, policy(["ohio", "tokyo"]));
        }
        world.wait(1);
        assert_eq!(verdicts(&world, "shop"), [Verdict::Ok; 2]);

        world.observe(TOKYO, policy(["tokyo", "ohio"]));
        world.wait(1);
        assert_eq!(verdicts(&world, "shop"), [Verdict::Warning; 2]);
        assert_eq!(verdicts(&world, "blog"), [Verdict::Ok; 2]);
        assert_eq!([OHIO, TOKYO].map(|site| alerts(&world, site)), [[expected]; 2]);

        world.observe(OHIO, policy(["tokyo", "ohio"]));
        world.wait(1);
        assert_eq!(verdicts(&world, "shop"), [Verdict::Ok; 2]);
    }
}

#[test]
fn a_lost_site_alerts_only_the_teams_that_have_no_other_cluster() {
    let mut world = World::new();
    world.observe(OHIO, policy(["tokyo", "ohio"]));
    world.observe(TOKYO, service("tokyo", "blog", "web", 2));
    world.settle();
    world.send(OHIO, SiteEvent::Contact("tokyo".into(), Contact::Silent(world.now)));
    world.wait(60);
    assert_eq!(verdicts(&world, "shop")[OHIO], Verdict::Warning, "it has failed over");
    assert_eq!(alerts(&world, OHIO), ["blog: all-clusters-unready", "operators: site-silent"]);
}
