//! A server's own verdicts decide its answers, and the leader's the content of zones.

use builders::{cluster_at, domain, resolves};
use mcdns_model::{ConditionStatus, NamespacedName, Observation, Resource, ResourceKind, Timestamp, traffic::Policy};

use super::{THREE, checked, federation, host_policy, in_host, nginx, record, tiers};
use crate::federation::Federation;

fn published_by(leader: &Federation) -> Observation {
    let status = leader.engine.inspect().report_policy(&NamespacedName::new("test", "web")).expect("a policy").status;
    in_host(ResourceKind::PolicyStatus, "web", Resource::PolicyStatus(status.into()))
}

#[test]
fn replicas_with_different_verdicts_have_the_same_content_unless_it_prefers_a_failing_address() {
    let policy = || host_policy("web", Policy { failover: tiers("a"), ..checked() });
    let [mut leader, mut follower] = [(); 2].map(|()| federation(THREE, vec![policy()]));
    leader.fail(&["10.0.0.1"]);
    follower.fail(&[]);
    assert_eq!((leader.answers(""), leader.content("")), ("b=2 c=3".into(), "A 2 3".into()));
    let status = published_by(&leader);
    leader.load(vec![status.clone()]);
    follower.load(vec![status]);
    assert_eq!((leader.content(""), leader.served()), ("A 2 3".into(), follower.served()));
    assert_eq!(follower.answers(""), "a=1");
    assert_eq!(
        (follower.content("us1.us"), follower.answers("us1.us")),
        ("CNAME P.us.example.com.".into(), "a=1".into())
    );
    follower.fail(&["10.0.0.1", "10.0.0.3"]);
    assert_eq!((follower.content("eu"), follower.answers("eu")), ("A 3".into(), "=P.example.com.".into()));
    follower.fail(&["10.0.0.3"]);
    assert_eq!(follower.content(""), "A 1");
}

#[test]
fn a_new_replica_starts_from_the_verdicts_of_the_leader() {
    let mut leader = federation(THREE, vec![host_policy("web", checked())]);
    leader.fail(&["10.0.0.1"]);
    let replica = federation(THREE, vec![host_policy("web", checked()), published_by(&leader)]);
    assert_eq!(replica.answers(""), "b=2 c=3");
    assert_eq!(published_by(&replica), published_by(&leader), "as the next leader, it would change nothing");
}

#[test]
fn a_server_that_sees_only_the_host_probes_the_pools_in_the_status() {
    let leader = federation("a us/us1: 10.0.0.1; c !eu/eu1: a9.lb.test", vec![host_policy("web", checked())]);
    let pools = Resource::Pools(leader.engine.inspect().pools_of(&record()).unwrap());
    let mut server = Federation { now: Some(Timestamp(0)), ..Federation::default() };
    server.load(vec![
        domain("galactic", "example.com"),
        resolves("a9.lb.test", &["10.0.0.3"]),
        cluster_at("a", "us/us1", ConditionStatus::True),
        cluster_at("c", "eu/eu1", ConditionStatus::False),
        nginx(),
        host_policy("web", checked()),
        in_host(ResourceKind::ServicePools, "nginx", pools),
    ]);
    server.wait_until(100);
    server.fail(&["10.0.0.1"]);
    assert_eq!(server.answers(""), "c=3");
}
