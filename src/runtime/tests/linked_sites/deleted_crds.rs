//! Tests the deletion of a CRD at some of the linked sites.

use mcdns_model::ResourceKind;
use mcdns_runtime::Input;

use super::{AGENT, Federation, SETTLE, SITES, Step, World, policy_key};

const WAIT: Step = Step::Wait(20);

impl Federation {
    fn delete_crd(&mut self, site: usize, kind: ResourceKind) {
        self.world.hosts[site].objects.retain(|key, _| key.kind != kind);
        self.world.hosts[site].deleted_crd = Some(kind);
    }

    /// The numbers of policies in effect and of holds, at each server.
    fn policies_and_holds(&self) -> [(usize, usize); AGENT] {
        let states = std::array::from_fn(|site| self.state(site));
        states.map(|state| (state.engine().traffic().policy_names().count(), state.holds().len()))
    }
}

#[test]
fn all_servers_hold_a_policy_whose_last_copy_vanishes_with_its_crd() {
    for with_copy in [1, AGENT] {
        let mut sites = Federation::new();
        for host in &mut sites.world.hosts[with_copy..] {
            host.objects.remove(&policy_key());
        }
        sites.run(&[WAIT]);
        (0..with_copy).for_each(|site| sites.delete_crd(site, ResourceKind::TrafficPolicy));
        sites.run(&[WAIT]);
        assert_eq!(sites.policies_and_holds(), [(1, 1); AGENT]);
        for site in [0, 1, 0, 1] {
            sites.run(&[Step::Start { site, has_state: true }, WAIT]);
            assert_eq!(sites.policies_and_holds(), [(1, 1); AGENT]);
        }
        sites.world.failing = Some(AGENT);
        sites.run(&[Step::Wait(SETTLE + 5)]);
        assert_eq!(sites.published("web"), (0..AGENT).map(|site| sites.world.address(site)).collect());

        let release = Input::Release(sites.state(2).holds()[0].checksum.clone());
        sites.processes[2].as_mut().unwrap().server.process(release);
        sites.run(&[WAIT]);
        assert_eq!(sites.policies_and_holds(), [(0, 0); AGENT]);
    }
}

#[test]
fn a_follower_shares_a_hold_and_a_release_that_its_leader_did_not_see() {
    let mut sites = Federation::stopped(World::new(false));
    let mut follower = sites.new_pod(0);
    follower.read(&sites.world, false);
    follower.write_as_follower(&mut sites.world);
    sites.delete_crd(0, ResourceKind::TrafficPolicy);
    follower.read(&sites.world, false);
    follower.write_as_follower(&mut sites.world);
    sites.run(&[Step::Start { site: 0, has_state: false }]);
    assert_eq!(sites.state(0).holds(), follower.server.state.holds());

    follower.read(&sites.world, false);
    follower.server.process(Input::Release(sites.state(0).holds()[0].checksum.clone()));
    follower.write_as_follower(&mut sites.world);
    sites.run(&[WAIT]);
    assert_eq!(sites.state(0).holds(), []);
}

#[test]
fn a_deleted_crd_does_not_hold_an_ordinary_deletion_at_another_site() {
    let mut sites = Federation::new();
    sites.delete_crd(0, ResourceKind::TrafficPolicy);
    sites.run(&[WAIT]);
    assert_eq!(sites.policies_and_holds(), [(1, 0); AGENT]);
    for site in 1..AGENT {
        sites.world.hosts[site].objects.remove(&policy_key());
        sites.run(&[WAIT]);
    }
    assert_eq!(sites.policies_and_holds(), [(0, 0); AGENT]);
}

#[test]
fn all_servers_keep_the_names_of_a_cluster_that_vanishes_with_its_crd() {
    for site in [1, AGENT] {
        let mut sites = Federation::new();
        let before = sites.query(0, SITES[site]);
        sites.delete_crd(site, ResourceKind::Cluster);
        let restart = Step::Start { site, has_state: true };
        for step in [Step::Wait(SETTLE + 5), restart, restart] {
            sites.run(&[step, WAIT]);
            for server in 0..AGENT {
                assert_eq!(sites.query(server, SITES[site]), before, "at {server}");
            }
        }
    }
}
