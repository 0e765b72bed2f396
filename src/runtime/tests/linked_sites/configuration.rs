//! Tests configuration objects that exist only at other sites, or that a server has not received.

use mcdns_dns::Serial;
use mcdns_model::{
    NamespacedName, ResourceKind,
    site::{
        SiteHeader, Statement, StatementKey,
        config::{self, Key},
    },
    traffic::AddressVerdict,
};
use mcdns_runtime::Change;
use mcdns_sites::SiteEvent;

use super::{Federation, OHIO, PARIS, SETTLE, SITES, Step, TOKYO, apex, policy_key, world::domain_key};

const NEW_POD: Step = Step::Start { site: TOKYO, has_state: false };

impl Federation {
    fn without_copies() -> Self {
        let mut this = Self::new();
        this.world.hosts[TOKYO].objects.retain(|key, _| key.kind == ResourceKind::Cluster);
        this.run(&[NEW_POD, Step::Wait(30)]);
        this
    }

    fn serial(&self) -> Serial {
        self.state(TOKYO).engine().default_view().snapshot().authoritative(&apex()).unwrap().soa().serial
    }

    /// Starts a follower that reads its host, and probes nothing. `edit` changes the headers of the other sites.
    fn start_follower(&mut self, edit: impl Fn(&mut SiteHeader)) {
        self.apply(NEW_POD);
        let host = &self.world.hosts[TOKYO];
        let mut changes = vec![Change::Site(SiteEvent::Links(host.links.clone()))];
        for (site, objects) in host.reports.iter().enumerate() {
            let mut version = crate::site::decode(objects).unwrap();
            changes.push(if site == TOKYO {
                Change::Report(version)
            } else {
                edit(std::sync::Arc::make_mut(&mut version.report).site.as_mut().unwrap());
                Change::Site(SiteEvent::Report(SITES[site].into(), version))
            });
        }
        changes.push(Change::Objects(self.world.objects(TOKYO), None));
        self.processes[TOKYO].as_mut().unwrap().server.send(changes);
    }
}

#[test]
fn replicas_share_the_serial_of_a_domain_at_another_site() {
    let mut sites = Federation::without_copies();
    let first = sites.serial();
    sites.run(&[Step::Move(PARIS), Step::Wait(30)]);
    let second = sites.serial();
    assert!(first < second);
    for has_state in [false, true, true] {
        sites.run(&[Step::Start { site: TOKYO, has_state }, Step::Wait(10)]);
        assert_eq!(sites.serial(), second);
    }
    sites.check_agreement();
    let key = StatementKey::Config(Key::Serial("galactic".into()));
    let reported = sites.state(TOKYO).sites().statement(&key);
    assert!(
        matches!(reported.as_deref(), Some(Statement::Config(config::Statement::Serial(_, _, Some(_))))),
        "{reported:?}"
    );

    // Once Tokyo has its own copy of the Domain, the serial keeps rising, and is stored in the annotation instead of
    // the site report.
    let domain = sites.world.hosts[OHIO].objects[&domain_key()].resource.clone();
    sites.world.put(TOKYO, domain_key(), domain);
    sites.run(&[Step::Move(PARIS), Step::Wait(10)]);
    let statement = sites.state(TOKYO).sites().statement(&key);
    assert!(sites.serial() > second);
    assert_eq!(statement, None);
}

#[test]
fn a_new_replica_has_the_verdicts_of_its_leader_for_a_policy_at_another_site() {
    let mut sites = Federation::without_copies();
    sites.run(&[Step::Lose(OHIO), Step::Wait(10)]);
    sites.start_follower(|_| {});
    let engine = sites.state(TOKYO).engine();
    assert!(engine.facts().is_remote_object(&policy_key()));
    let status = engine.inspect().policy_health(&NamespacedName::new("shop", "all")).unwrap();
    let web = status.records.iter().find(|one| &*one.record.name.name == "web").unwrap();
    let verdicts = [OHIO, PARIS].map(|site| web.view.verdict(sites.world.address(site).into()));
    assert_eq!(verdicts, [AddressVerdict::Failing, AddressVerdict::Passing]);
}

#[test]
fn no_name_is_denied_before_a_complete_report_of_every_server() {
    let mut sites = Federation::new();
    sites.start_follower(|header| header.is_complete = false);
    assert_eq!(sites.query(TOKYO, "unknown"), None);
    sites.run(&[Step::Wait(10)]);
    assert_eq!(sites.query(TOKYO, "unknown"), Some([].into()));
}

#[test]
fn a_server_without_the_policies_of_another_only_withdraws_addresses() {
    let mut sites = Federation::new();
    let before = SITES.map(|service| sites.published(service));
    sites.run(&[Step::Lose(OHIO), Step::Lose(PARIS)]);
    sites.world.hosts[TOKYO].reports[PARIS].clear();
    sites.run(&[NEW_POD, Step::Wait(30), Step::Move(TOKYO), Step::Wait(SETTLE)]);
    assert!(sites.state(TOKYO).unready_reason().is_some());
    assert_eq!((sites.holder(), SITES.map(|service| sites.published(service))), (Some(TOKYO), before));
    // Ohio fails its check, Tokyo's former address has gone, and nothing is known of Paris.
    assert_eq!(sites.published("web"), [PARIS, super::AGENT].map(|site| sites.world.address(site)).into());
    sites.heal();
}
