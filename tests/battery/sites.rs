//! The conformance cases for the publishing lease, which lets only one linked site write to a provider. The sites run
//! on a simulated clock.

use std::{sync::Arc, time::Duration};

use futures::TryFutureExt as _;
use mcdns_dns::OwnerName;
use mcdns_model::Timestamp;
use mcdns_plan::{GuardOptions, ManagerId, PlanOptions};
use tokio::sync::watch;

use super::{
    Subject, Trouble,
    cases::{CaseResult, ensure, ensure_values, name, set},
    harness::{MANAGER, Wishes, Writer},
};
use mcdns_publish::{
    PublishError, PublishedZone, Publisher, Scope, Step, WantedSource,
    lease::{Arbiter, LeaseStore, LinkedSite, SiteView, Swap, ZoneLease, record_name},
};

/// The leader of one site in a test.
pub struct TestSite {
    /// The site's information about all sites, which the next call of `run` or `publish` uses.
    pub view: SiteView,
    /// The site's publishing lease.
    pub lease: ZoneLease,
    /// The zone that the site publishes.
    pub zone: PublishedZone,
    now: Duration,
}

impl TestSite {
    /// Creates the site `name`, which is in contact with all `servers`. Each server has one cluster of the same name.
    /// The first server is the coordinator.
    pub fn new(
        publisher: Arc<dyn Publisher>,
        manager: ManagerId,
        apex: OwnerName,
        name: &str,
        servers: &[&str],
    ) -> Self {
        let site = |name: &&str| {
            let clusters = vec![(*name).into()];
            (
                (*name).into(),
                LinkedSite {
                    is_server: true,
                    epoch: 1,
                    sequence: 1,
                    is_heard: true,
                    clusters,
                    ..LinkedSite::default()
                },
            )
        };
        let view = SiteView {
            name: name.into(),
            is_active: true,
            lacks_report: false,
            coordinator: servers.first().map(|first| (*first).into()),
            is_coordinator: servers.first().is_none_or(|first| *first == name),
            coordinator_term: 1,
            unlinked_epoch: 0,
            awaits_probes: false,
            sites: servers.iter().map(site).collect(),
        };
        let (leads, guard) = (Arc::new(watch::channel(true).1), GuardOptions { percent: 100, ..Default::default() });
        let lease = ZoneLease::new(publisher.clone(), apex.clone(), leads.clone());
        let zone = PublishedZone::new(publisher, manager, apex, PlanOptions::default(), guard, leads);
        Self { view, zone: zone.leased(lease.clone()), lease, now: Duration::ZERO }
    }

    /// Lets time pass for this site only, and returns whether the site may publish.
    pub async fn run(&mut self, seconds: u64) -> bool {
        self.lease.set_view(Arc::new(self.view.clone()));
        for _ in 0..seconds {
            self.now += Duration::from_secs(1);
            self.lease.tick(self.now).await;
        }
        self.lease.status().is_held
    }

    /// Reads and publishes the entire zone.
    pub async fn publish(&mut self, source: &dyn WantedSource) -> Step {
        self.run(0).await;
        self.zone.converge(source, Scope::Zone, Timestamp(0)).await
    }
}

fn site(observer: &Writer<'_>, name: &str, servers: &[&str]) -> TestSite {
    let Writer { subject, manager, .. } = observer;
    TestSite::new(subject.publisher(manager), manager.clone(), subject.apex(), name, servers)
}

async fn publishes(site: &mut TestSite, desired: &Wishes) -> CaseResult {
    let step = site.publish(desired).await;
    let is_done = step.error.is_none() && step.again.is_empty() && site.zone.quarantine().is_empty();
    ensure(is_done, || format!("site {}: {step:?}, {:?}", site.view.name, site.lease))
}

async fn is_refused(site: &mut TestSite, desired: &Wishes) -> CaseResult {
    let step = site.publish(desired).await;
    let is_refused = step.error == Some(PublishError::NotLeader) && step.done == 0;
    ensure(is_refused && site.zone.quarantine().is_empty(), || format!("site {}: {step:?}", site.view.name))
}

fn appoint(TestSite { view, .. }: &mut TestSite, term: u64) {
    (view.coordinator, view.coordinator_term, view.is_coordinator) = (Some(view.name.clone()), term, true);
}

pub(super) async fn unlinked_and_restored_writers_yield(subject: &dyn Subject) -> CaseResult {
    let (apex, observer) = (subject.apex(), Writer::new(subject, MANAGER)?);
    if observer.publisher().lease_store().is_none() {
        return Ok(());
    }
    let (mut a, mut b) = (site(&observer, "a", &[]), site(&observer, "b", &["a", "b"]));
    let (old, new) = (Wishes::of(&apex, &["www 60 A 192.0.2.1"])?, Wishes::of(&apex, &["www 60 A 192.0.2.2"])?);
    a.run(1).await;
    publishes(&mut a, &old).await?;
    appoint(&mut b, 2);
    b.run(1).await;
    publishes(&mut b, &new).await?;
    a.run(1).await;
    is_refused(&mut a, &old).await?;
    ensure(!a.run(70).await && a.lease.status().is_excluded, || format!("{:?}", a.lease))?;
    a.view.sites.clone_from(&b.view.sites);
    appoint(&mut a, 3);
    a.run(40).await;
    publishes(&mut a, &old).await?;
    is_refused(&mut b, &new).await?;

    a.view.sites.insert("agent".into(), LinkedSite { epoch: 2, ..LinkedSite::default() });
    a.run(10).await;
    let mut restored = site(&observer, "a", &["a", "b"]);
    appoint(&mut restored, 3);
    restored.run(50).await;
    let step = restored.publish(&Wishes::default()).await;
    ensure(step.done == 0, || "a site that lacks a link deletes names".to_owned())?;
    restored.view.unlinked_epoch = 2;
    publishes(&mut restored, &new).await
}

pub(super) async fn only_one_site_publishes(subject: &dyn Subject) -> CaseResult {
    let (apex, observer) = (subject.apex(), Writer::new(subject, MANAGER)?);
    let [mut a, mut b] = ["a", "b"].map(|name| site(&observer, name, &["a", "b"]));
    let (first, late) = (Wishes::of(&apex, &["www 60 A 192.0.2.1"])?, Wishes::of(&apex, &["late 60 A 192.0.2.9"])?);
    a.run(1).await;
    publishes(&mut a, &first).await?;
    b.run(25).await;
    is_refused(&mut b, &late).await?;
    let arbiter = observer.publisher().lease_store().map(LeaseStore::arbiter);
    if arbiter.is_some() {
        is_refused(&mut site(&observer, "unlinked", &[]), &late).await?;
    }
    if arbiter != Some(Arbiter::Destination) {
        ensure(!b.run(60).await, || "a site that is not the coordinator publishes".to_owned())?;
        appoint(&mut b, 2);
        // If the provider stores the lease, site a is not told that b has replaced it. The lease alone must stop it.
        a.view.is_coordinator = arbiter.is_some();
    }
    b.run(10).await;
    // More names than fit in one request of etcd or Route 53.
    let lines: Vec<String> = (0..subject.many().min(510)).map(|n| format!("n{n} 60 A 192.0.2.2")).collect();
    let mut many = Wishes::of(&apex, &lines.iter().map(String::as_str).collect::<Vec<_>>())?;
    many.0.extend(first.0);
    publishes(&mut b, &many).await?;
    // The first site's clock has not advanced, and it lists the zone again, so only the lease can stop it.
    is_refused(&mut a, &late).await?;
    ensure_values(&observer.values(&name(&apex, "late")?).await, &[])?;
    let plan = observer.zone.preview(&many, Timestamp(0)).await.map_err(|error| error.to_string())?;
    ensure(plan.is_empty() && plan.skipped.is_empty(), || format!("{plan:?}"))
}

pub(super) async fn the_lease_survives_faults_and_damage(subject: &dyn Subject) -> CaseResult {
    let (apex, observer) = (subject.apex(), Writer::new(subject, MANAGER)?);
    let Some(store) = observer.publisher().lease_store() else { return Ok(()) };
    let (mut a, www) = (site(&observer, "a", &["a"]), name(&apex, "www")?);
    let desired = |host: u8| Wishes::of(&apex, &[&format!("www 60 A 192.0.2.{host}")]);
    let record = record_name(&observer.manager, &apex).ok_or("the apex is too long")?;
    subject.put_foreign(&record, set(&apex, "x 77 TXT \"not\" \"a\" / \"lease\"")?).await;
    a.run(35).await;
    let read = || store.read_lease(&apex).map_err(|error| error.to_string());
    let old = String::from_utf8_lossy(&read().await?.ok_or("there is no lease")?).into_owned();
    publishes(&mut a, &desired(1)?).await?;
    for (host, fault) in [(2, Trouble::Crash), (3, Trouble::Fails)] {
        subject.fail(0, fault);
        a.zone.converge(&desired(host)?, Scope::Names([www.clone()].into()), Timestamp(0)).await;
        publishes(&mut a, &desired(host + 10)?).await?;
    }
    for (host, after) in [(4, old), (5, "{}".to_owned())] {
        let swap = Swap { before: read().await?, after };
        store.replace_lease(&apex, &swap).await.map_err(|error| error.to_string())?;
        is_refused(&mut a, &desired(host)?).await?;
        a.run(35).await;
        publishes(&mut a, &desired(host)?).await?;
    }
    ensure_values(&observer.values(&www).await, &["A 192.0.2.5"])
}

pub(super) async fn a_successor_publishes_no_older_report(subject: &dyn Subject) -> CaseResult {
    let (apex, observer) = (subject.apex(), Writer::new(subject, MANAGER)?);
    if observer.publisher().lease_store().is_none() {
        return Ok(());
    }
    let [mut a, mut b] = ["a", "b"].map(|name| site(&observer, name, &["a", "b"]));
    let older = Wishes::of(&apex, &["www 60 A 192.0.2.1"])?;
    a.run(1).await;
    a.view.sites.entry("a".into()).and_modify(|site| (site.sequence, site.config) = (2, (1, 0, 0)));
    publishes(&mut a, &Wishes::of(&apex, &["www 60 A 192.0.2.2", "new 60 A 192.0.2.2"])?).await?;
    appoint(&mut b, 2);
    ensure(b.run(35).await && b.publish(&older).await.done == 0, || format!("{:?}", b.lease))?;
    b.view.sites.entry("a".into()).and_modify(|site| site.sequence = 3);
    ensure(b.publish(&older).await.done == 2, || format!("{:?}", b.lease))
}

pub(super) async fn names_like_that_of_the_lease_are_published(subject: &dyn Subject) -> CaseResult {
    let (apex, mut writer) = (subject.apex(), Writer::new(subject, MANAGER)?);
    if writer.publisher().lease_store().is_none() {
        return Ok(());
    }
    let lines = ["_mcdns-lease-0123abcd 60 CNAME example.net.", "www._mcdns-lease-x 60 A 192.0.2.1"];
    let desired = Wishes::of(&apex, &lines)?;
    for wanted in [&desired, &Wishes::default()] {
        publishes(&mut site(&writer, "a", &[]), wanted).await?;
        writer.converge(wanted).await?;
        for owner in desired.0.keys() {
            let values = writer.values(owner).await;
            ensure(values.is_empty() == wanted.0.is_empty(), || format!("{owner}: {values:?}"))?;
        }
    }
    Ok(())
}
