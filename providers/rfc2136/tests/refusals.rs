//! Tests that a failover is published promptly while many other names are looked up or refused.

use std::{
    collections::BTreeSet,
    net::SocketAddr,
    sync::{Arc, Mutex},
    time::Duration,
};

use battery::{Wishes, wish};
use mcdns_dns::OwnerName;
use mcdns_engine::ChangedNames;
use mcdns_plan::{GuardOptions, PlanOptions};
use mcdns_publish::{PublishedZone, RoutedName, Timing, WantedSource, ZoneHandle, start};
use rstest::rstest;
use support::{
    primary::{FORBIDDEN, Kind, Primary},
    proxy::{CallFault, Proxy},
};
use tokio::sync::{Semaphore, watch};

use super::{APEX, manager, name, open};

#[derive(Default)]
struct Source(Mutex<Wishes>);

impl WantedSource for Source {
    fn names(&self, apex: &OwnerName, owners: Option<&BTreeSet<OwnerName>>) -> Option<Vec<RoutedName>> {
        self.0.lock().unwrap().names(apex, owners)
    }
}

impl Source {
    fn publish_to(self: &Arc<Self>, server: SocketAddr) -> ZoneHandle {
        let publisher = open(server, &manager());
        let leads = Arc::new(watch::channel(true).1);
        let zone = PublishedZone::new(
            publisher,
            manager(),
            name(APEX),
            PlanOptions::default(),
            GuardOptions::default(),
            leads,
        );
        start(zone, self.clone(), Arc::new(Semaphore::new(1)), Timing::default())
    }

    fn want(&self, handle: &ZoneHandle, line: &str) {
        let wanted = wish(&name(APEX), line).unwrap();
        let names = [(wanted.owner.clone(), "the test".into())].into();
        self.0.lock().unwrap().add(wanted);
        handle.changed(&ChangedNames { whole_zone: false, names });
    }
}

#[tokio::test]
async fn a_new_name_waits_for_its_lookup() {
    let bind = Primary::start(Kind::Bind, &[(APEX, ""), ("k8s.example.com", "")]);
    let source = Arc::<Source>::default();
    let handle = source.publish_to(bind.address);
    source.want(&handle, "app.k8s 60 A 192.0.2.1");
    source.want(&handle, "www 60 A 192.0.2.1");
    let mut report = handle.report();
    let published = report.wait_for(|report| report.changes > 0 && report.pending == 0);
    let report = tokio::time::timeout(Duration::from_mins(1), published).await.unwrap().unwrap().clone();
    assert_eq!((report.changes, report.skipped.len()), (1, 1), "{report:?}");
}

#[rstest]
#[case::planned_together(0, 3)]
#[case::during_the_lookups(1, 2)]
#[case::during_the_search_for_refused_names(20, 20)]
#[tokio::test]
async fn a_withdrawal_does_not_wait_for_refused_names(#[case] delay: usize, #[case] max_exchanges: usize) {
    let bind = Primary::start(Kind::Bind, &[(APEX, "")]);
    let proxy = Proxy::dns(bind.address);
    let source = Arc::<Source>::default();
    let handle = source.publish_to(proxy.address);
    let want = |line: &str| source.want(&handle, line);
    let mut report = handle.report();
    let scenario = async {
        want("www 60 A 192.0.2.1 / 192.0.2.2");
        report.wait_for(|report| report.in_sync).await.unwrap();
        let withdrawn_at = proxy.calls() + delay;
        if delay == 1 {
            // The first connection carries the lookups of the new names.
            proxy.fail(0, CallFault::Hang);
        }
        (0..120).for_each(|index| want(&format!("n{index}.{FORBIDDEN} 60 A 192.0.2.1")));
        while proxy.calls() < withdrawn_at {
            tokio::task::yield_now().await;
        }
        want("www 60 A 192.0.2.1");
        report.wait_for(|report| report.changes == 2).await.unwrap();
        let exchanges = proxy.calls() - withdrawn_at;
        report.wait_for(|report| report.quarantined.len() == 120).await.unwrap();
        exchanges
    };
    let exchanges = tokio::time::timeout(Duration::from_mins(1), scenario).await.unwrap();
    assert!(exchanges <= max_exchanges, "{exchanges}");
    assert_eq!(bind.data(APEX, "www.example.com", "A"), ["192.0.2.1"]);

    // A cordon has the whole zone compared.
    let (calls, changes) = (proxy.calls(), report.borrow().changes);
    source.0.lock().unwrap().add(wish(&name(APEX), "www 60 A 192.0.2.3").unwrap());
    handle.compare();
    let changed = report.wait_for(|report| report.changes > changes);
    tokio::time::timeout(Duration::from_mins(1), changed).await.unwrap().unwrap();
    assert!(proxy.calls() - calls <= 10, "{}", proxy.calls() - calls);
}
