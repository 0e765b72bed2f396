//! Tests a host that has only private addresses, and then gains a public one.

use builders::files::Files;
use mcdns_engine::{HolderRole, Input, PeerInputs, Remote, RemoteChanges, SharedHolds, Staged};
use mcdns_model::{
    ResourceKind, Scope,
    report::{ListId, Substitution},
};
use proptest::{collection::vec, prelude::*, sample::select};
use rstest::rstest;

use super::{
    super::views::{put_host, resolve},
    HOST, MEMBERS,
    moves::{expect, federation, name_in_policy, put, set_ready},
};

const WEB: (&str, &str) = ("Ingress", "former");
const BOTH: &str = "10.0.0.1 192.0.2.2";
const ONLY_PUBLIC: &str = "192.0.2.2";
const KEPT: &str = "has public addresses in paris and private ones in ohio";
const LEFT_OUT: &str = "does not get the private addresses of this object in ohio";

fn server(role: HolderRole) -> Files {
    let mut files = federation();
    files.engine.stage(Staged::HolderRole(role));
    files
}

fn internal_host(object: (&str, &str)) -> Files {
    let mut files = server(HolderRole::Leader);
    put(&mut files, "ohio", object, "10.0.0.1");
    put(&mut files, "paris", object, "10.0.0.2");
    files
}

fn with_public_load_balancer() -> Files {
    let mut files = internal_host(WEB);
    put(&mut files, "paris", WEB, "192.0.2.2");
    files
}

fn set_role(files: &mut Files, role: HolderRole) {
    files.engine.stage(Staged::HolderRole(role));
    files.wait(0);
}

fn stored_by(leader: &Files) -> SharedHolds {
    let stored = serde_json::to_string(&leader.engine.inspect().shared_holds()).expect("JSON");
    serde_json::from_str(&stored).expect("the stored form")
}

#[rstest]
fn one_public_load_balancer_removes_no_cluster(
    #[values("Service", "Ingress", "HTTPRoute")] kind: &str,
    #[values(false, true)] is_pending_first: bool,
) {
    let object = (kind, "former");
    let mut files = internal_host(object);
    if is_pending_first {
        put(&mut files, "paris", object, "");
        files.wait(3600);
    }
    put(&mut files, "paris", object, "192.0.2.2");
    expect(&files, BOTH, KEPT);
    put(&mut files, "paris", object, "10.0.0.2");
    expect(&files, "10.0.0.1 10.0.0.2", "");
    assert!(files.engine.name_memory().mixed_hosts.is_empty());
}

#[test]
fn a_drain_removes_the_public_load_balancer() {
    let mut files = with_public_load_balancer();
    put_host(&mut files, "mcdns.io", "Drain", "", "cluster: paris, over: 0s");
    files.wait(3600);
    assert_eq!(files.addresses(HOST), ["10.0.0.1"], "{}", files.findings());
}

#[test]
fn a_host_name_that_resolves_to_a_public_address_removes_no_cluster() {
    let mut files = internal_host(WEB);
    put(&mut files, "paris", WEB, "lb.example.net");
    resolve(&mut files, "lb.example.net", &["192.0.2.2"]);
    expect(&files, BOTH, KEPT);
}

#[test]
fn a_younger_public_object_does_not_take_the_host() {
    let mut files = internal_host(WEB);
    put(&mut files, "paris", ("Ingress", "new"), "192.0.2.2");
    expect(&files, "10.0.0.1 10.0.0.2", "belongs to");
}

#[rstest]
fn the_private_addresses_return_after_an_outage(
    #[values("Service", "Ingress")] kind: &str,
    #[values(false, true)] has_policy: bool,
    #[values(false, true)] loses_addresses: bool,
) {
    let [private, public] = [(kind, "former"), (kind, "new")];
    let mut files = internal_host(private);
    if has_policy {
        name_in_policy(&mut files, [private, public]);
    }
    put(&mut files, "ohio", public, "192.0.2.1");
    put(&mut files, "paris", public, "192.0.2.2");
    for is_up in [false, true] {
        for (member, address) in [("ohio", "10.0.0.1"), ("paris", "10.0.0.2")] {
            if loses_addresses {
                put(&mut files, member, private, if is_up { address } else { "" });
            } else {
                set_ready(&mut files, member, "former", is_up);
            }
        }
        files.wait(3600);
    }
    assert_eq!(files.addresses(HOST), ["10.0.0.1", "10.0.0.2"], "{}", files.findings());
}

#[test]
fn the_host_is_public_once_an_older_public_object_has_it() {
    let mut files = internal_host(("Ingress", "new"));
    put(&mut files, "paris", WEB, "192.0.2.2");
    expect(&files, ONLY_PUBLIC, "belongs to");
    put(&mut files, "paris", WEB, "");
    files.wait(3600);
    expect(&files, "", "has lost its public addresses");
}

#[rstest]
fn a_move_to_public_load_balancers_keeps_every_cluster(
    #[values(["former", "new"], ["new", "former"])] names: [&str; 2],
) {
    let [private, public] = names.map(|name| ("Ingress", name));
    let mut files = internal_host(private);
    name_in_policy(&mut files, [private, public]);
    put(&mut files, "paris", public, "192.0.2.2");
    assert_eq!(files.addresses(HOST).len(), 2, "{}", files.findings());
    files.remove(&format!("members/paris/{}.yaml", private.1));
    expect(&files, BOTH, KEPT);
    put(&mut files, "ohio", public, "192.0.2.1");
    files.remove(&format!("members/ohio/{}.yaml", private.1));
    assert_eq!(files.addresses(HOST), ["192.0.2.1", "192.0.2.2"]);

    put(&mut files, "ohio", public, "10.0.0.1");
    expect(&files, ONLY_PUBLIC, LEFT_OUT);
}

#[rstest]
#[case::no_address_yet("")]
#[case::not_resolved_yet("lb.example.net")]
fn a_new_host_is_not_internal_while_a_load_balancer_is_pending(#[case] pending: &str) {
    let mut files = server(HolderRole::Leader);
    put(&mut files, "paris", WEB, pending);
    put(&mut files, "ohio", WEB, "10.0.0.1");
    put(&mut files, "paris", WEB, "192.0.2.2");
    expect(&files, ONLY_PUBLIC, LEFT_OUT);
}

#[rstest]
#[case::prune(3599, ONLY_PUBLIC)]
#[case::later(3600, "10.0.0.1")]
fn a_public_object_that_returns_within_an_hour_gets_its_host_back(#[case] seconds: i64, #[case] answer: &str) {
    let public = ("Ingress", "new");
    let mut files = server(HolderRole::Leader);
    put(&mut files, "paris", public, "192.0.2.2");
    put(&mut files, "ohio", WEB, "10.0.0.1");
    files.remove("members/paris/new.yaml");
    files.wait(seconds);
    put(&mut files, "paris", public, "192.0.2.2");
    expect(&files, answer, "belongs to");
}

#[test]
fn a_public_address_that_was_only_unread_does_not_make_a_host_internal() {
    let mut starting = server(HolderRole::Incomplete);
    put(&mut starting, "ohio", WEB, "10.0.0.1");
    put(&mut starting, "paris", WEB, "192.0.2.2");
    set_role(&mut starting, HolderRole::Leader);
    expect(&starting, ONLY_PUBLIC, LEFT_OUT);

    let mut files = server(HolderRole::Leader);
    let unknown = [ListId { scope: Scope::Member("paris".into()), kind: ResourceKind::DiscoveredIngress }].into();
    files.engine.stage(Staged::Substitution(Substitution { unknown, ..Substitution::default() }));
    put(&mut files, "ohio", WEB, "10.0.0.1");
    files.engine.stage(Staged::Substitution(Substitution::default()));
    put(&mut files, "paris", WEB, "192.0.2.2");
    expect(&files, ONLY_PUBLIC, LEFT_OUT);
}

#[test]
fn a_host_that_was_private_at_startup_is_internal() {
    let mut files = internal_host(WEB);
    files.restart(&[]);
    files.engine.stage(Staged::HolderRole(HolderRole::Follower));
    put(&mut files, "paris", WEB, "192.0.2.2");
    expect(&files, BOTH, KEPT);
}

#[test]
fn a_host_that_was_private_in_the_saved_state_is_internal() {
    let mut files = internal_host(WEB);
    files.restart_with_memory(&[]);
    put(&mut files, "paris", WEB, "192.0.2.2");
    set_role(&mut files, HolderRole::Leader);
    expect(&files, BOTH, KEPT);
}

#[test]
fn a_restarted_server_remembers_an_internal_host() {
    let mut files = with_public_load_balancer();
    files.restart_with_memory(&[]);
    expect(&files, BOTH, KEPT);
    set_role(&mut files, HolderRole::Leader);
    expect(&files, BOTH, KEPT);
}

#[test]
fn a_restarted_server_forgets_a_host_that_has_become_public() {
    let mut files = with_public_load_balancer();
    let memory = files.engine.memory();
    put(&mut files, "ohio", WEB, "192.0.2.1");
    files.restart_from(&memory, &[]);
    set_role(&mut files, HolderRole::Leader);
    put(&mut files, "ohio", WEB, "10.0.0.1");
    expect(&files, ONLY_PUBLIC, LEFT_OUT);
}

#[rstest]
fn a_server_without_state_learns_an_internal_host_from_its_site(
    #[values(HolderRole::Incomplete, HolderRole::Follower, HolderRole::Leader)] role: HolderRole,
) {
    let mut files = with_public_load_balancer();
    let stored = stored_by(&files);
    files.restart(&[]);
    set_role(&mut files, role);
    files.engine.stage(Staged::Holds(stored));
    files.engine.step(Input::Tick, Some(files.now));
    expect(&files, BOTH, KEPT);
}

#[test]
fn sites_that_disagree_keep_the_private_addresses() {
    let mut witness = with_public_load_balancer();
    let mut newcomer = with_public_load_balancer();
    newcomer.restart(&[]);
    set_role(&mut newcomer, HolderRole::Leader);
    let reports = [&newcomer, &witness].map(|site| site.engine.name_memory().clone());
    for (site, report) in [&mut witness, &mut newcomer].into_iter().zip(reports) {
        site.engine.stage(Staged::Peers(PeerInputs {
            remote: Some(RemoteChanges {
                state: Remote { names: vec![report], ..Remote::default() },
                entries: Vec::new(),
            }),
            ..PeerInputs::default()
        }));
        site.engine.step(Input::Tick, Some(site.now));
        expect(site, BOTH, KEPT);
    }
}

#[test]
fn a_replica_follows_a_leader_that_saw_the_public_address_first() {
    let mut leader = server(HolderRole::Leader);
    put(&mut leader, "paris", WEB, "192.0.2.2");
    put(&mut leader, "ohio", WEB, "10.0.0.1");
    let mut replica = server(HolderRole::Follower);
    put(&mut replica, "ohio", WEB, "10.0.0.1");
    put(&mut replica, "paris", WEB, "192.0.2.2");
    replica.engine.stage(Staged::Holds(stored_by(&leader)));
    replica.engine.step(Input::Tick, Some(replica.now));
    expect(&replica, ONLY_PUBLIC, LEFT_OUT);
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: scale::cases(16), failure_persistence: None, ..ProptestConfig::default()
    })]

    /// Replaces load balancers in place, an hour apart.
    #[test]
    fn a_change_removes_no_other_cluster_and_adds_no_private_address_to_a_public_host(
        kind in select(&["Service", "Ingress"][..]),
        moves in vec((0..2_usize, any::<bool>(), any::<bool>()), 1..8),
    ) {
        let object = (kind, "former");
        let mut files = internal_host(object);
        let mut addresses = ["10.0.0.1".to_owned(), "10.0.0.2".to_owned()];
        for (step, (cluster, is_private, restarts)) in moves.into_iter().enumerate() {
            if restarts {
                files.restart_with_memory(&[]);
                set_role(&mut files, HolderRole::Leader);
            }
            files.wait(3600);
            let before = files.addresses(HOST);
            addresses[cluster] = format!("{}.{}", if is_private { "10.0.0" } else { "192.0.2" }, 10 + step);
            put(&mut files, MEMBERS[cluster], object, &addresses[cluster]);

            let after = files.addresses(HOST);
            let other = &addresses[1 - cluster];
            prop_assert!(!before.contains(other) || after.contains(other), "{before:?} became {after:?}");
            let is_public = |address: &String| address.starts_with("192.");
            let stays_out = is_private && is_public(other) && before.iter().all(is_public);
            prop_assert_eq!(after.contains(&addresses[cluster]), !stays_out, "{:?} became {:?}", before, after);
        }
    }
}
