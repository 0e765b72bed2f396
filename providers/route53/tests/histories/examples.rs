//! Short histories of one name, with the exact records and findings.

use mcdns_model::check::{Reason, Severity};
use rstest::rstest;

use super::{
    model::{CLUSTERS, Edit, Event, Extra, Name, Object, Routing, Setup, Shape, Steering, Stop},
    oracle::CLIENTS,
    world::World,
};

const SETUP: Setup = Setup { is_private: false, has_managed_checks: false, evaluates_target_health: true };
const MANAGED: Setup = Setup { has_managed_checks: true, ..SETUP };

/// A name with these objects in `a`, `b` and so on, the oldest first.
fn name_of(objects: &[(Shape, Routing)]) -> Name {
    let mut name = Name::default();
    for ((slot, (shape, routing)), day) in name.objects.iter_mut().zip(objects).zip(1..) {
        *slot = Some(Object::new(day, *shape, *routing));
    }
    name
}

async fn with_addresses(routings: &[Routing]) -> World {
    let objects: Vec<_> = routings.iter().map(|routing| (Shape::Address, *routing)).collect();
    World::start(SETUP, vec![name_of(&objects)]).await
}

impl World {
    async fn edit(&mut self, edit: Edit) {
        self.apply(Event::None, [edit]).await;
    }

    async fn pass(&mut self, event: Event) {
        self.apply(event, []).await;
    }

    /// Returns the clusters that a client in this country gets over IPv4 and over IPv6.
    fn clusters_for(&self, country: &str) -> [String; 2] {
        let client = CLIENTS.iter().position(|(code, _)| *code == country).expect("a client");
        let answers = &self.observe()[0].answers[client];
        [&answers.ipv4, &answers.ipv6].map(|targets| targets.iter().map(|(cluster, _)| CLUSTERS[*cluster].0).collect())
    }

    fn reported(&self) -> Vec<(Reason, Severity)> {
        self.notices().iter().map(|notice| (notice.finding.reason, notice.finding.severity)).collect()
    }
}

#[rstest]
#[case::addresses(Shape::Address, true, "A:a=1 A:b=0")]
#[case::cdn(Shape::Cdn, true, "CNAME:a=1 CNAME:b=0")]
#[case::cloudfront(Shape::CloudFront, true, "A:a=1 A:b=0 AAAA:a=1 AAAA:b=0")]
#[case::without_target_health(Shape::AwsHost, false, "A:a=1 A:b=0 AAAA:a=1 AAAA:b=0")]
#[tokio::test]
async fn a_primary_without_a_check_gets_a_weight(
    #[case] shape: Shape,
    #[case] evaluates: bool,
    #[case] expected: &str,
) {
    let name = name_of(&[(shape, Routing::Primary), (shape, Routing::Secondary)]);
    let mut world = World::start(Setup { evaluates_target_health: evaluates, ..SETUP }, vec![name]).await;
    assert_eq!(world.sets(), expected);
    assert_eq!(world.reported(), [(Reason::FailoverAsWeights, Severity::Info)]);
    world.edit(Edit::Ready(0, false)).await;
    assert_eq!(world.clusters_for("DE")[0], "b");
    world.edit(Edit::Ready(0, true)).await;
    assert_eq!(world.sets(), expected);
}

#[tokio::test]
async fn a_primary_that_route_53_can_check_keeps_its_role() {
    let name = name_of(&[(Shape::AwsHost, Routing::Primary), (Shape::AwsHost, Routing::Secondary)]);
    let world = World::start(SETUP, vec![name]).await;
    assert_eq!((world.sets().as_str(), world.reported()), ("A:a A:b AAAA:a AAAA:b", vec![]));
}

#[tokio::test]
async fn a_multivalue_set_has_one_address() {
    let name = name_of(&[(Shape::TwoAddresses, Routing::Multivalue), (Shape::Address, Routing::Multivalue)]);
    assert_eq!(World::start(SETUP, vec![name]).await.sets(), "A:a/52.0.0.1 A:a/52.0.0.2 A:b");
}

#[tokio::test]
async fn a_cordon_reaches_a_name_that_has_a_check_but_no_routing() {
    let mut name = name_of(&[(Shape::AwsHost, Routing::None); 2]);
    (0..2).for_each(|cluster| name.apply(&Edit::Annotate(cluster, Extra::Check)));
    let mut world = World::start(SETUP, vec![name]).await;
    world.pass(Event::Cordon(0, true)).await;
    assert_eq!(world.sets(), "A:b=120 AAAA:b=120");
}

#[rstest]
#[tokio::test]
async fn values_that_external_dns_accepts_freeze_nothing(
    #[values(Extra::CapitalFalse, Extra::EmptyValue)] extra: Extra,
) {
    let mut world = World::start(SETUP, vec![name_of(&[(Shape::AwsHost, Routing::Weight(50)); 2])]).await;
    world.edit(Edit::Annotate(1, extra)).await;
    world.edit(Edit::Ready(0, false)).await;
    assert_eq!((world.sets().as_str(), world.reported()), ("A:b=50 AAAA:b=50", vec![]));
}

#[rstest]
#[tokio::test]
async fn a_name_with_a_mistake_fails_over_and_back(#[values(Extra::Typo, Extra::MissingCheck)] mistake: Extra) {
    let mut world = with_addresses(&[Routing::Country("*"), Routing::Country("DE"), Routing::Country("US")]).await;
    world.edit(Edit::Annotate(1, mistake)).await;
    assert_eq!(world.sets(), "A:a A:b A:c");
    assert_eq!(world.reported(), [(Reason::NameFrozen, Severity::Error)]);

    world.edit(Edit::Ready(2, false)).await;
    assert_eq!(world.clusters_for("US")[0], "a");
    assert_eq!(world.reported(), [(Reason::FallbackSets, Severity::Error)]);
    assert!(world.describe(0).contains("keep only weights and locations"));

    world.pass(Event::Restart).await;
    world.edit(Edit::Ready(2, true)).await;
    assert_eq!(["JP", "US"].map(|country| world.clusters_for(country)[0].clone()), ["a", "c"]);

    world.edit(Edit::Annotate(1, Extra::None)).await;
    assert_eq!((world.sets().as_str(), world.reported()), ("A:a A:b A:c", vec![]));
}

#[tokio::test]
async fn the_first_location_of_a_rollout_takes_the_name_from_no_client() {
    let mut world = with_addresses(&[Routing::None; 2]).await;
    world.edit(Edit::Route(0, Routing::Country("DE"))).await;
    assert_eq!(world.clusters_for("US")[0], "ab");
    assert_eq!(world.reported(), [(Reason::NameFrozen, Severity::Warning)]);
    for (cluster, during, after) in [(0, "b", ["b", "b"]), (1, "a", ["a", "b"])] {
        world.edit(Edit::Ready(cluster, false)).await;
        assert_eq!(world.clusters_for("US")[0], during);
        world.edit(Edit::Ready(cluster, true)).await;
        assert_eq!(["DE", "US"].map(|country| world.clusters_for(country)[0].clone()), after);
    }
    world.edit(Edit::Route(1, Routing::Country("*"))).await;
    assert_eq!((world.sets().as_str(), world.reported()), ("A:a A:b", vec![]));
}

#[tokio::test]
async fn a_new_name_in_the_middle_of_a_rollout_answers_every_client() {
    let world = with_addresses(&[Routing::Country("DE"), Routing::None]).await;
    assert_eq!(["DE", "US"].map(|country| world.clusters_for(country)[0].clone()), ["a", "b"]);
    assert_eq!(world.reported(), [(Reason::FallbackSets, Severity::Warning)]);
}

#[tokio::test]
async fn a_standby_that_is_edited_first_keeps_its_records() {
    let mut world = with_addresses(&[Routing::Weight(0), Routing::Weight(100)]).await;
    world.edit(Edit::Route(0, Routing::Secondary)).await;
    assert_eq!(world.sets(), "A:a=0 A:b=100");
    world.edit(Edit::Route(1, Routing::Primary)).await;
    assert_eq!(world.sets(), "A:a=0 A:b=1");
}

#[tokio::test]
async fn a_new_object_that_differs_freezes_nothing() {
    let mut world = with_addresses(&[Routing::Weight(1)]).await;
    world.edit(Edit::Create(1, Object::new(9, Shape::Address, Routing::None))).await;
    world.edit(Edit::Route(0, Routing::Weight(2))).await;
    assert_eq!((world.sets().as_str(), world.reported()), ("A:a=2", vec![]));
}

#[tokio::test]
async fn a_drain_that_cannot_move_ipv6_clients_does_not_end_a_freeze() {
    let name =
        name_of(&[(Shape::DualStackAwsHost, Routing::Continent("AS")), (Shape::Address, Routing::Country("US"))]);
    let mut world = World::start(SETUP, vec![name]).await;
    world.edit(Edit::Route(1, Routing::Weight(0))).await;
    world.pass(Event::Drain(0, true)).await;
    world.edit(Edit::Create(2, Object::new(9, Shape::Address, Routing::Weight(99)))).await;
    assert_eq!(world.clusters_for("US")[0], "b");
    assert_eq!(world.reported(), [(Reason::NameFrozen, Severity::Warning)]);

    world.edit(Edit::Route(0, Routing::Weight(1))).await;
    assert_eq!(world.clusters_for("US")[0], "ac");
}

#[tokio::test]
async fn a_dead_default_location_gives_no_ipv6_to_the_clients_of_others() {
    let name = name_of(&[(Shape::Address, Routing::Country("US")), (Shape::DualStackAddresses, Routing::Country("*"))]);
    let mut world = World::start(SETUP, vec![name]).await;
    world.edit(Edit::Ready(1, false)).await;
    assert_eq!(world.clusters_for("US"), ["a", ""]);
}

#[tokio::test]
async fn a_rule_that_its_clients_have_left_gives_them_no_ipv6() {
    let objects = name_of(&[(Shape::AwsHost, Routing::None), (Shape::DualStackAwsHost, Routing::None)]);
    let name = Name { policy: Some(Steering::ClientRule), has_check: true, ..objects };
    let mut world = World::start(MANAGED, vec![name]).await;
    assert_eq!(world.clusters_for("DE"), ["b", "b"]);
    world.edit(Edit::Passes(1, false)).await;
    assert_eq!(world.clusters_for("DE"), ["a", ""]);
}

#[tokio::test]
async fn managed_checks_that_cannot_move_ipv6_clients_are_reported() {
    for (first, is_reported) in [(Shape::AwsHost, true), (Shape::DualStackAwsHost, false)] {
        let objects = name_of(&[(first, Routing::None), (Shape::DualStackAwsHost, Routing::None)]);
        let world =
            World::start(MANAGED, vec![Name { policy: Some(Steering::None), has_check: true, ..objects }]).await;
        let limitations = world.limitations().concat();
        assert_eq!(limitations.contains("a has no AAAA address"), is_reported, "{limitations}");
    }
}

#[tokio::test]
async fn a_name_outlives_its_last_address_by_30_seconds() {
    let mut world = with_addresses(&[Routing::None]).await;
    world.edit(Edit::Delete(0)).await;
    world.pass(Event::Wait(3)).await;
    assert_eq!(world.sets(), "A");
    world.edit(Edit::Create(0, Object::new(2, Shape::Address, Routing::None))).await;
    world.pass(Event::Wait(60)).await;
    assert_eq!(world.sets(), "A");

    world.edit(Edit::Delete(0)).await;
    world.pass(Event::Wait(28)).await;
    assert_eq!(world.sets(), "A");
    world.pass(Event::None).await;
    assert_eq!(world.sets(), "");
}

#[tokio::test]
async fn a_cordon_and_a_deleted_set_have_no_delay() {
    let mut world = with_addresses(&[Routing::Weight(100), Routing::Weight(0)]).await;
    world.edit(Edit::Delete(0)).await;
    assert_eq!(world.sets(), "A:b=0");
    world.pass(Event::Cordon(1, true)).await;
    assert_eq!(world.sets(), "");
}

#[rstest]
#[case::europe("EU", "a", "A:a")]
#[case::asia("AS", "b", "A:a A:b")]
#[tokio::test]
async fn turkey_fails_over_to_europe(#[case] continent: &'static str, #[case] cluster: &str, #[case] sets: &str) {
    let mut world = with_addresses(&[Routing::Continent(continent), Routing::Country("TR")]).await;
    world.edit(Edit::Ready(1, false)).await;
    assert_eq!((world.clusters_for("TR")[0].as_str(), world.sets().as_str()), (cluster, sets));
    assert_eq!(world.observe()[0].has_error, continent == "AS");
}

const ROLES: [Routing; 2] = [Routing::Primary, Routing::Secondary];

impl World {
    /// Returns the clusters that a client gets if mcdns stops, and the load balancer in `a` fails.
    fn without_mcdns(&self) -> String {
        let seen = self.observe().swap_remove(0);
        let (_, after) = seen.answers[0].unattended.iter().find(|((cluster, _), _)| *cluster == 0).expect("traffic");
        after.ipv4.iter().map(|(cluster, _)| CLUSTERS[*cluster].0).collect()
    }
}

fn with_load_balancers(routings: [Routing; 2]) -> Name {
    name_of(&routings.map(|routing| (Shape::AwsHost, routing)))
}

#[tokio::test]
async fn a_path_to_an_external_name_neither_keeps_a_cluster_nor_ends_its_target_health() {
    let name = Name { has_ingresses: true, ..with_load_balancers([Routing::Weight(100), Routing::Weight(0)]) };
    let mut world = World::start(SETUP, vec![name]).await;
    world.edit(Edit::AddExternalPath(0)).await;
    assert_eq!(world.without_mcdns(), "b");
    world.edit(Edit::Ready(0, false)).await;
    assert_eq!(world.clusters_for("DE")[0], "b");
}

#[rstest]
#[tokio::test]
async fn only_an_object_that_may_idle_loses_its_target_health(
    #[values(None, Some(Steering::Tiers))] policy: Option<Steering>,
) {
    let mut world = World::start(SETUP, vec![Name { policy, ..with_load_balancers(ROLES) }]).await;
    world.edit(Edit::Annotate(1, Extra::MayIdle)).await;
    assert_eq!(world.without_mcdns(), "b");
    world.edit(Edit::Annotate(0, Extra::MayIdle)).await;
    assert_eq!(world.without_mcdns(), "a");
}

#[rstest]
#[tokio::test]
async fn the_last_standby_outlasts_an_outage_but_no_cordon_or_drain(
    #[values(None, Some(Steering::Tiers))] policy: Option<Steering>,
    #[values(true, false)] is_unreachable: bool,
) {
    let mut world = World::start(SETUP, vec![Name { policy, ..with_load_balancers(ROLES) }]).await;
    let healthy = world.sets();
    if is_unreachable {
        world.pass(Event::Unreachable(1, true)).await;
    } else {
        world.edit(Edit::ScaleToZero(1)).await;
    }
    world.pass(Event::Restart).await;
    assert_eq!(world.sets(), healthy);
    assert_eq!(world.clusters_for("DE")[0], "a");
    assert_eq!(world.without_mcdns(), "b");
    assert!(
        world
            .problems()
            .iter()
            .any(|problem| problem.reason == Reason::NoStandby || problem.reason == Reason::PoolDown)
    );
    for take_out in [Event::Cordon, Event::Drain] {
        world.pass(take_out(1, true)).await;
        assert_eq!(world.without_mcdns(), "a");
        world.pass(take_out(1, false)).await;
        world.pass(Event::Wait(400)).await;
        assert_eq!(world.sets(), healthy);
    }
}

#[rstest]
#[case::peers([Routing::None; 2], None)]
#[case::weights([Routing::Weight(50); 2], None)]
#[case::roles(ROLES, None)]
#[case::tiers(ROLES, Some(Steering::Tiers))]
#[tokio::test]
async fn route_53_judges_a_set_that_mcdns_merely_cannot_reach(
    #[case] routings: [Routing; 2],
    #[case] policy: Option<Steering>,
    #[values(Event::Unreachable(0, true), Event::Stopped(0, Some(Stop::Blocked)))] outage: Event,
    #[values(Event::Cordon(0, true), Event::Drain(0, true))] decision: Event,
) {
    let mut world = World::start(SETUP, vec![Name { policy, ..with_load_balancers(routings) }]).await;
    let (healthy, clients) = (world.sets(), world.clusters_for("DE"));
    for event in [outage, Event::Restart] {
        world.pass(event).await;
        assert_eq!((&world.sets(), &world.clusters_for("DE")), (&healthy, &clients));
    }
    world.pass(decision).await;
    world.pass(Event::Wait(400)).await;
    assert!(!world.observe()[0].published.contains(&(0, 0)), "{}", world.sets());
}

#[tokio::test]
async fn an_unreachable_cluster_leaves_route_53_after_a_day_and_is_not_added_meanwhile() {
    let mut world = World::start(SETUP, vec![with_load_balancers([Routing::None; 2])]).await;
    world.pass(Event::Unreachable(0, true)).await;
    world.pass(Event::Wait(22 * 3600)).await;
    assert_eq!(world.clusters_for("DE")[0], "ab");
    world.pass(Event::Wait(3600)).await;
    assert_eq!(world.clusters_for("DE")[0], "b");

    let mut world = World::start(SETUP, vec![with_load_balancers([Routing::None; 2])]).await;
    for event in [Event::Cordon(0, true), Event::Unreachable(0, true), Event::Cordon(0, false)] {
        world.pass(event).await;
    }
    assert_eq!(world.clusters_for("DE")[0], "b");
}

#[rstest]
#[case::addresses(Shape::Address, SETUP)]
#[case::without_target_health(Shape::AwsHost, Setup { evaluates_target_health: false, ..SETUP })]
#[tokio::test]
async fn mcdns_removes_a_stopped_load_balancer_that_route_53_does_not_check(
    #[case] shape: Shape,
    #[case] setup: Setup,
) {
    let mut world = World::start(setup, vec![name_of(&[(shape, Routing::Weight(50)); 2])]).await;
    world.pass(Event::Stopped(0, Some(Stop::Dead))).await;
    assert_eq!(world.clusters_for("DE")[0], "b");
}

#[tokio::test]
async fn a_waiting_primary_replaces_a_stopped_one_before_the_standby_does() {
    let objects = [Routing::Primary, Routing::Secondary, Routing::Primary].map(|role| (Shape::AwsHost, role));
    let mut world = World::start(SETUP, vec![name_of(&objects)]).await;
    world.pass(Event::Stopped(0, Some(Stop::Dead))).await;
    assert_eq!(world.clusters_for("DE")[0], "c");
}

#[tokio::test]
async fn mcdns_removes_a_stopped_load_balancer_if_its_clients_have_no_other_ipv6() {
    let objects = [
        (Shape::DualStackAwsHost, Routing::Country("US")),
        (Shape::Address, Routing::Country("*")),
        (Shape::DualStackAwsHost, Routing::Continent("AS")),
    ];
    let mut world = World::start(SETUP, vec![name_of(&objects)]).await;
    world.pass(Event::Stopped(2, Some(Stop::Dead))).await;
    assert!(!world.observe()[0].published.contains(&(2, 0)), "{}", world.sets());
}

#[tokio::test]
async fn the_ipv6_clients_of_a_stopped_primary_do_not_go_to_the_standby() {
    let objects =
        [Shape::AwsHost, Shape::DualStackAwsHost, Shape::DualStackAwsHost].map(|shape| (shape, Routing::None));
    let mut world = World::start(SETUP, vec![Name { policy: Some(Steering::Weights), ..name_of(&objects) }]).await;
    world.pass(Event::Stopped(1, Some(Stop::Dead))).await;
    assert!(world.observe()[0].answers[0].ipv6.is_empty(), "{}", world.sets());
}

#[tokio::test]
async fn the_last_standby_stays_while_only_the_default_check_fails() {
    let mut world = with_addresses(&[Routing::Weight(100), Routing::Weight(0)]).await;
    world.pass(Event::Stopped(1, Some(Stop::Blocked))).await;
    assert_eq!(world.sets(), "A:a=100 A:b=0");
}

#[tokio::test]
async fn a_standby_that_is_down_leaves_if_route_53_cannot_check_it_or_another_is_healthy() {
    let mut world = with_addresses(&[Routing::Weight(100), Routing::Weight(0), Routing::Weight(0)]).await;
    world.pass(Event::Unreachable(1, true)).await;
    assert_eq!(world.sets(), "A:a=100 A:c=0");
    world.edit(Edit::ScaleToZero(2)).await;
    assert_eq!(world.sets(), "A:a=100 A:b=0");
}

#[rstest]
#[tokio::test]
async fn a_last_standby_with_a_typo_outlasts_an_outage_but_no_cordon(#[values(true, false)] is_unreachable: bool) {
    let mut world = World::start(SETUP, vec![with_load_balancers(ROLES)]).await;
    let healthy = world.sets();
    world.edit(Edit::Annotate(1, Extra::Typo)).await;
    if is_unreachable {
        world.pass(Event::Unreachable(1, true)).await;
    } else {
        world.edit(Edit::ScaleToZero(1)).await;
    }
    world.pass(Event::Restart).await;
    assert_eq!(world.sets(), healthy);
    assert_eq!(world.without_mcdns(), "b");
    world.pass(Event::Cordon(1, true)).await;
    assert_eq!(world.without_mcdns(), "a");
}

#[tokio::test]
async fn a_set_with_a_typo_that_was_no_standby_leaves_in_an_outage() {
    let mut world = with_addresses(&[Routing::Weight(100), Routing::Weight(50)]).await;
    world.edit(Edit::Annotate(1, Extra::Typo)).await;
    world.pass(Event::Unreachable(1, true)).await;
    assert_eq!(world.sets(), "A:a=100");
}

#[tokio::test]
async fn a_primary_returns_although_its_standby_got_a_typo_during_the_outage() {
    let mut world = with_addresses(&[Routing::Weight(100), Routing::Weight(0)]).await;
    world.edit(Edit::Ready(0, false)).await;
    world.edit(Edit::Annotate(1, Extra::Typo)).await;
    assert_eq!(world.sets(), "A:b=0");
    world.edit(Edit::Ready(0, true)).await;
    assert_eq!(world.sets(), "A:mcdns-fallback/a=100 A:mcdns-fallback/b=1");
}

#[rstest]
#[tokio::test]
async fn a_frozen_set_follows_a_new_load_balancer(#[values(Extra::Typo, Extra::MissingCheck)] mistake: Extra) {
    let mut world = with_addresses(&[Routing::Country("*"), Routing::Country("DE")]).await;
    world.edit(Edit::Annotate(1, mistake)).await;
    world.edit(Edit::NewLoadBalancer(0, Shape::TwoAddresses)).await;
    assert_eq!((world.sets().as_str(), world.reported()), ("A:a A:b", vec![(Reason::NameFrozen, Severity::Error)]));
    assert_eq!(world.observe()[0].published, [(0, 1), (1, 0)].into());
    assert_eq!(["DE", "US"].map(|country| world.clusters_for(country)[0].clone()), ["b", "a"]);
}

#[tokio::test]
async fn a_deleted_location_that_no_other_set_includes_stays_for_30_seconds() {
    let mut world = with_addresses(&[Routing::Country("*"), Routing::Continent("AS"), Routing::Country("DE")]).await;
    world.edit(Edit::Delete(2)).await;
    assert_eq!(world.sets(), "A:a A:b");
    world.edit(Edit::Delete(0)).await;
    world.pass(Event::Wait(28)).await;
    assert_eq!(world.clusters_for("US")[0], "a");
    world.pass(Event::None).await;
    assert_eq!(world.sets(), "A:b");
}

#[tokio::test]
async fn a_failed_ipv6_alias_does_not_wait_for_a_deleted_location() {
    let objects = [
        (Shape::DualStackAwsHost, Routing::Country("*")),
        (Shape::DualStackAwsHost, Routing::Continent("EU")),
        (Shape::Address, Routing::Country("TR")),
    ];
    let mut world = World::start(SETUP, vec![name_of(&objects)]).await;
    world.edit(Edit::Delete(0)).await;
    assert_eq!(world.clusters_for("TR"), ["c", "b"]);
    world.edit(Edit::Ready(1, false)).await;
    assert_eq!(world.clusters_for("TR"), ["c", ""]);
}

#[tokio::test]
async fn a_new_load_balancer_does_not_wait_for_a_deleted_location() {
    let objects = [(Shape::Cdn, Routing::Country("*")), (Shape::AwsHost, Routing::Continent("AS"))];
    let mut world = World::start(SETUP, vec![name_of(&objects)]).await;
    world.edit(Edit::Delete(0)).await;
    assert_eq!(world.clusters_for("US")[0], "a");
    world.edit(Edit::NewLoadBalancer(1, Shape::AwsHost)).await;
    assert_eq!(world.observe()[0].published, [(1, 1)].into());
}

#[tokio::test]
async fn a_refused_change_is_not_tried_again_once_it_would_lose_clients() {
    let objects = [(Shape::AwsHost, Routing::Continent("EU")), (Shape::Address, Routing::Country("TR"))];
    let mut world = World::start(SETUP, vec![name_of(&objects)]).await;
    world.pass(Event::Drain(1, true)).await;
    world.edit(Edit::Annotate(0, Extra::MissingCheck)).await;
    world.pass(Event::Drain(1, false)).await;
    world.pass(Event::Drain(0, true)).await;
    world.edit(Edit::Route(0, Routing::Primary)).await;
    assert_eq!(world.clusters_for("DE")[0], "b");
}

#[tokio::test]
async fn a_frozen_standby_that_shares_the_traffic_leaves_in_its_outage() {
    let mut world = World::start(SETUP, vec![with_load_balancers([Routing::Weight(0); 2])]).await;
    world.edit(Edit::Annotate(0, Extra::Typo)).await;
    world.edit(Edit::ScaleToZero(1)).await;
    assert_eq!(world.clusters_for("DE")[0], "a");
}

#[tokio::test]
async fn a_misspelt_standby_gets_no_ipv6_clients_through_a_new_load_balancer() {
    let name = name_of(&[(Shape::Address, Routing::Primary), (Shape::DualStackAddresses, Routing::Secondary)]);
    let mut world = World::start(SETUP, vec![name]).await;
    for edit in
        [Edit::Annotate(1, Extra::Typo), Edit::NewLoadBalancer(1, Shape::DualStackAwsHost), Edit::Ready(1, false)]
    {
        world.edit(edit).await;
        assert_eq!(world.clusters_for("DE"), ["a", ""]);
    }
}

#[tokio::test]
async fn a_second_primary_replaces_a_frozen_one_only_in_its_outage() {
    let mut world = with_addresses(&[Routing::Weight(0)]).await;
    world.edit(Edit::Annotate(0, Extra::MissingCheck)).await;
    world.edit(Edit::Route(0, Routing::Primary)).await;
    world.edit(Edit::Create(1, Object::new(9, Shape::Cdn, Routing::Primary))).await;
    assert_eq!(world.clusters_for("DE")[0], "a");
    world.edit(Edit::Ready(0, false)).await;
    assert_eq!(world.clusters_for("DE")[0], "b");
}

#[tokio::test]
async fn a_member_that_has_just_returned_takes_over_from_one_that_then_fails() {
    let mut world = with_addresses(&[Routing::None; 2]).await;
    for event in [Event::Unreachable(0, true), Event::Unreachable(0, false), Event::Unreachable(1, true)] {
        world.pass(event).await;
    }
    assert_eq!(world.clusters_for("DE")[0], "a");
}

#[rstest]
#[case::aliases(Shape::AwsHost, Routing::None, None, "A:a=144 A:b=96 A:c=240")]
#[case::addresses(Shape::Address, Routing::None, None, "A:drain-0=40 A:drain-1=60")]
#[case::annotations(Shape::Address, Routing::Weight(100), None, "A:a=144 A:b=96 A:c=240")]
#[case::weights(Shape::Address, Routing::None, Some(Steering::Weights), "A:a=240 A:b=160")]
#[case::multivalue_sets(Shape::Address, Routing::Multivalue, None, "A:a A:c")]
#[tokio::test]
async fn weights_follow_a_drain_where_the_name_allows_them(
    #[case] shape: Shape,
    #[case] routing: Routing,
    #[case] policy: Option<Steering>,
    #[case] expected: &str,
) {
    let mut world = World::start(SETUP, vec![Name { policy, ..name_of(&[(shape, routing); 3]) }]).await;
    world.pass(Event::Replace(0, 1, Some(40))).await;
    assert_eq!(world.sets(), expected);
}

#[tokio::test]
async fn each_step_of_a_drain_keeps_the_standby_and_target_health() {
    let name = Name { policy: Some(Steering::Tiers), ..name_of(&[(Shape::AwsHost, Routing::None); 3]) };
    let mut world = World::start(SETUP, vec![name]).await;
    for percent in [0, 20, 40, 60, 80, 100] {
        world.pass(Event::Replace(0, 1, Some(percent))).await;
        let answers = &world.observe()[0].answers[0];
        assert_eq!(
            answers.shares.map(|share| format!("{share:.0}")),
            [100 - percent, percent, 0].map(|one| one.to_string())
        );
        assert!(answers.unattended.values().all(|after| after.ipv4.contains(&(2, 0))), "{answers:?}");
    }
}

#[tokio::test]
async fn a_failing_successor_without_ipv6_leaves_the_name_its_health_checks() {
    let objects = [Shape::DualStackAwsHost, Shape::AwsHost, Shape::AwsHost].map(|shape| (shape, Routing::None));
    let name = Name { policy: Some(Steering::Weights), has_check: true, ..name_of(&objects) };
    let mut world = World::start(Setup { evaluates_target_health: false, ..MANAGED }, vec![name]).await;
    world.pass(Event::Replace(0, 2, Some(0))).await;
    world.edit(Edit::Passes(2, false)).await;
    let answers = &world.observe()[0].answers[0];
    assert_eq!(answers.unattended[&(0, 0)].ipv4, [(1, 0)].into(), "{answers:?}");
}

#[tokio::test]
async fn an_unreachable_standby_stays_although_the_load_balancers_of_other_names_have_stopped() {
    let behind_cdn = name_of(&[(Shape::Cdn, Routing::Weight(100)), (Shape::Cdn, Routing::Weight(0))]);
    let other = name_of(&[(Shape::Address, Routing::None); 2]);
    let mut world = World::start(SETUP, vec![behind_cdn, other]).await;
    world.pass(Event::Stopped(1, Some(Stop::Blocked))).await;
    world.pass(Event::Unreachable(1, true)).await;
    assert_eq!(world.observe()[0].published, [(0, 0), (1, 0)].into());
}
