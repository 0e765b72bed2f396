//! Tests sites that are restored from a backup while they cannot read their member.

use std::net::Ipv4Addr;

use super::{AGENT, Federation, OHIO, PARIS, Process, SETTLE, SITES, Step, TOKYO, name_of};

impl Federation {
    /// Gives a site a new address that only `server` learns of. Then disconnects the site from `server`, and restores
    /// it from an older backup.
    pub(super) fn restore_outdated(&mut self, site: usize, is_partial: bool, server: usize) {
        let partitions = self.world.partitions.clone();
        self.world.partitions.extend((0..AGENT).filter(|other| *other != server).map(|other| (site, other)));
        self.run(&[Step::Move(site), Step::LoseMember { site, is_partial }]);
        self.world.partitions = partitions;
        self.apply(Step::Partition(site, server));
        self.apply(Step::Restore(site));
    }

    /// Whether a site has the current Sites, or reaches a server that has them and the reports of all.
    pub(super) fn can_know_links(&self, site: usize) -> bool {
        let has_reports = |server| self.state(server).sites().roster.peers().values().all(|peer| peer.report.is_some());
        let is_informed = |server| {
            self.world.has_current_links(server)
                && self.established.contains(&server)
                && self.runs(server)
                && self.state(server).has_read_links()
                && has_reports(server)
        };
        self.world.has_current_links(site) || self.world.servers_of(site).into_iter().any(is_informed)
    }

    pub(super) fn check_copies(&self, site: usize) {
        let impaired =
            self.established.iter().copied().filter(|author| self.world.unreadable_members.contains_key(author));
        for author in impaired.filter(|_| self.world.has_current_links(site) && self.runs(site)).collect::<Vec<_>>() {
            let newest = self.newest_copy(author, site);
            for address in self.query(site, SITES[author]).unwrap_or_default() {
                assert!(Some(address) >= newest, "{} serves {address}, but can read {newest:?}", SITES[site]);
            }
        }
    }

    /// The newest address of `author` in the copies of its report that `site` can read.
    pub(super) fn newest_copy(&self, author: usize, site: usize) -> Option<Ipv4Addr> {
        self.world.servers_of(site).into_iter().filter_map(|server| self.world.reported_address(author, server)).max()
    }

    /// Lets an additional replica read its sources. Returns whether it serves Tokyo's latest address; `None` if it is
    /// not ready.
    fn is_current(&self, process: &mut Process) -> Option<bool> {
        process.read(&self.world, !process.is_host_only);
        let answer = process.server.query(&name_of("tokyo"));
        process.server.state.unready_reason().is_none().then(|| answer == Some([self.world.address(TOKYO)].into()))
    }

    pub(super) fn new_pod(&self, site: usize) -> Process {
        Process::start(site, None, &self.world, &self.provider)
    }
}

#[test]
fn every_site_warns_while_one_cannot_read_its_member() {
    let mut sites = Federation::new();
    sites.run(&[Step::LoseMember { site: TOKYO, is_partial: true }, Step::Wait(20)]);
    for site in [OHIO, PARIS, TOKYO] {
        let failing = format!("{:?}", sites.failing_checks(site));
        assert!(failing.contains("cannot read all of cluster tokyo"), "{failing}");
    }
    sites.heal();
}

#[test]
fn new_pods_take_each_list_from_the_best_copy_before_the_restored_site_has_adopted_it() {
    for is_partial in [false, true] {
        let mut sites = Federation::new();
        sites.run(&[Step::RestoreOutdated { site: TOKYO, is_partial, server: OHIO }, Step::Wait(20)]);
        let latest = sites.world.address(TOKYO);
        assert!(sites.world.reported_address(TOKYO, TOKYO).unwrap() < latest);
        sites.run(&[Step::Start { site: PARIS, has_state: true }]);
        sites.start(PARIS, true);
        assert_eq!(sites.query(PARIS, "tokyo"), Some([latest].into()));
        sites.apply(Step::Reconnect);
        for site in [OHIO, PARIS, TOKYO] {
            let mut pod = sites.new_pod(site);
            assert_eq!(sites.is_current(&mut pod), Some(true), "{}", SITES[site]);
        }
        sites.wait(10);
        assert!((0..AGENT).all(|server| sites.world.reported_address(TOKYO, server) == Some(latest)));
        sites.heal();
    }
}

#[test]
fn a_host_only_server_at_a_restored_host_is_unready_until_the_host_has_the_later_entries() {
    let mut sites = Federation::new();
    sites.restore_outdated(TOKYO, true, OHIO);
    sites.stop(TOKYO);
    let mut server = sites.new_pod(TOKYO);
    server.is_host_only = true;
    for step in [Step::Wait(0), Step::Start { site: TOKYO, has_state: false }] {
        sites.apply(step);
        for _ in 0..8 {
            sites.wait(5);
            assert_eq!(sites.is_current(&mut server), None);
        }
    }
    assert!(sites.state(TOKYO).unready_reason().is_some());
    sites.run(&[Step::Reconnect, Step::Wait(15)]);
    assert_eq!(sites.is_current(&mut server), Some(true));
}

#[test]
fn a_restored_holder_without_any_later_copy_publishes_no_old_address() {
    let mut sites = Federation::new();
    sites.restore_outdated(TOKYO, true, OHIO);
    sites.apply(Step::Lose(OHIO));
    sites.run(&[Step::Lose(PARIS), Step::Wait(SETTLE), Step::Start { site: TOKYO, has_state: false }, Step::Wait(30)]);
    assert_eq!((sites.holder(), sites.published("tokyo")), (Some(TOKYO), [sites.world.address(TOKYO)].into()));
    sites.heal();
    assert!(sites.provider.lease(&super::manager(), &super::apex()).unwrap().restored.is_empty());
}

#[test]
fn an_address_that_only_the_previous_holder_had_stays_published() {
    let mut sites = Federation::new();
    sites.run(&[
        Step::Isolate(OHIO),
        Step::RestoreOutdated { site: PARIS, is_partial: false, server: OHIO },
        Step::Lose(OHIO),
        Step::Start { site: PARIS, has_state: false },
        Step::Wait(10),
        Step::Unlink(TOKYO),
        Step::Start { site: PARIS, has_state: false },
        Step::Wait(50),
    ]);
    assert_eq!((sites.holder(), sites.published("paris")), (Some(PARIS), [sites.world.address(PARIS)].into()));
    sites.heal();
}

#[test]
fn a_site_that_only_restarts_without_its_member_has_its_addresses_published_again() {
    let mut sites = Federation::new();
    let address = sites.world.address(TOKYO);
    sites.run(&[Step::Lose(TOKYO), Step::LoseMember { site: TOKYO, is_partial: true }, Step::Wait(10)]);
    assert!(!sites.published("web").contains(&address));
    sites.run(&[Step::Start { site: TOKYO, has_state: false }, Step::Wait(45)]);
    assert!(sites.published("web").contains(&address));
}
