//! Cordons that are requested at one server.

use mcdns_model::{ClusterFact, Resource};
use mcdns_runtime::Input;

use super::{
    Federation, OHIO, PARIS, ROUND, Step, TOKYO,
    world::{SITES, cluster_key, site_of},
};

impl Federation {
    /// Runs [`Step::CordonLocally`], unless a fault is in the way.
    pub(super) fn cordon_locally(&mut self, server: usize, cluster: usize) {
        let is_usable =
            |site| self.runs(site) && self.established.contains(&site) && self.world.has_current_links(site);
        if !is_usable(server) || !is_usable(cluster) || !self.answers_with(server, cluster) {
            return;
        }
        // The provider would rightly lose the cluster's own name.
        let was_blocked = !self.blocked.insert(server);
        self.start(server, true);
        self.wait(ROUND);
        self.request_cordon(server, cluster, true);
        if self.state(server).engine().facts().asked_cordons().contains_key(SITES[cluster]) {
            let version = self.world.next_number().to_string();
            self.edit_cluster(cluster, |fact| drop(fact.labels.insert("version".to_owned(), version)));
            self.check_cordon(server, cluster);
            self.start(server, true);
            self.check_cordon(server, cluster);
            self.request_cordon(server, cluster, false);
            assert!(self.state(server).engine().facts().asked_cordons().is_empty());
        }
        if !was_blocked {
            self.blocked.remove(&server);
        }
    }

    fn check_cordon(&mut self, server: usize, cluster: usize) {
        for _ in 0..2 {
            self.wait(ROUND);
            assert!(!self.answers_with(server, cluster), "{} has forgotten its cordon", SITES[server]);
        }
    }

    fn request_cordon(&mut self, server: usize, cluster: usize, is_cordon: bool) {
        let process = self.processes[server].as_mut().unwrap();
        process.server.process(Input::Cordon(SITES[cluster].into(), is_cordon));
    }

    fn edit_cluster(&mut self, site: usize, edit: impl FnOnce(&mut ClusterFact)) {
        let object = &self.world.hosts[site].objects[&cluster_key(site)];
        let Resource::Cluster(mut fact) = object.resource.clone() else { unreachable!() };
        edit(&mut fact);
        self.world.put(site, cluster_key(site), Resource::Cluster(fact));
    }

    fn answers_with(&self, server: usize, cluster: usize) -> bool {
        self.query(server, "web").into_iter().flatten().any(|address| site_of(address) == cluster)
    }
}

#[test]
fn a_local_cordon_of_any_cluster_lasts_until_the_uncordon() {
    for cluster in [PARIS, TOKYO] {
        let mut sites = Federation::new();
        sites.run(&[Step::CordonLocally { server: PARIS, cluster }]);
        assert!(sites.answers_with(PARIS, cluster));
        sites.heal();
    }
}

#[test]
fn a_local_cordon_stays_at_its_server_and_ends_with_the_annotation() {
    for cluster in [PARIS, TOKYO] {
        let mut sites = Federation::new();
        sites.request_cordon(PARIS, cluster, true);
        sites.check_cordon(PARIS, cluster);
        assert!(sites.answers_with(OHIO, cluster));
        // The cluster's own name loses its address, which the usual invariants forbid.
        sites.established.remove(&cluster);
        for is_cordoned in [true, false] {
            sites.edit_cluster(cluster, |fact| fact.cordoned = is_cordoned);
            sites.wait(3 * ROUND);
            assert_eq!(sites.answers_with(PARIS, cluster), !is_cordoned);
        }
    }
}
