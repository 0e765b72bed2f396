//! Tests that a failover is published promptly while the name server refuses updates of many other names.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use mcdns_dns::OwnerName;
use mcdns_engine::ChangedNames;
use mcdns_plan::{GuardOptions, PlanOptions, WantedName};
use mcdns_publish::{
    PublishedZone, Timing, WantedSource,
    battery::{Wishes, wish},
    start,
};
use rstest::rstest;
use support::{
    primary::{FORBIDDEN, Kind, Primary},
    proxy::Proxy,
};
use tokio::sync::{Semaphore, watch};

use super::{APEX, manager, name, open};

#[derive(Default)]
struct Source(Mutex<Wishes>);

impl WantedSource for Source {
    fn wanted_names(&self, apex: &OwnerName) -> Option<Vec<WantedName>> {
        self.0.lock().unwrap().wanted_names(apex)
    }

    fn wanted_name(&self, apex: &OwnerName, owner: &OwnerName) -> Option<Option<WantedName>> {
        self.0.lock().unwrap().wanted_name(apex, owner)
    }
}

#[rstest]
#[case::planned_together(0, 5)]
#[case::during_the_search_for_refused_names(20, 20)]
#[tokio::test]
async fn a_withdrawal_does_not_wait_for_refused_names(#[case] delay: usize, #[case] max_exchanges: usize) {
    let bind = Primary::start(Kind::Bind, &[(APEX, "")]);
    let (proxy, source) = (Proxy::dns(bind.address), Arc::<Source>::default());
    let (publisher, leads) = (open(proxy.address, &manager()), Arc::new(watch::channel(true).1));
    let zone =
        PublishedZone::new(publisher, manager(), name(APEX), PlanOptions::default(), GuardOptions::default(), leads);
    let handle = start(zone, source.clone(), Arc::new(Semaphore::new(1)), Timing::default());
    let want = |line: &str| {
        let wanted = wish(&name(APEX), line).unwrap();
        let names = [(wanted.owner.clone(), "the test".into())].into();
        source.0.lock().unwrap().add(wanted);
        handle.changed(&ChangedNames { whole_zone: false, names });
    };
    let mut report = handle.report();
    let scenario = async {
        want("www 60 A 192.0.2.1 / 192.0.2.2");
        report.wait_for(|report| report.in_sync).await.unwrap();
        let withdrawn_at = proxy.calls() + delay;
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
