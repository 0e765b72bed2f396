//! Runs the publisher conformance suite against BIND and Knot, with one zone for each case.

use std::{
    future::ready,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use battery::{Subject, Trouble, wish};
use futures::future::BoxFuture;
use mcdns_dns::OwnerName;
use mcdns_plan::{ManagerId, RecordSet};
use mcdns_publish::Publisher;
use rstest::rstest;
use support::{
    primary::{Kind, Primary},
    proxy::{CallFault, Proxy},
};

use super::{name, open};

/// The number of zones on the server, which must be at least the number of cases in the suite.
const ZONES: usize = 32;

struct Zone {
    apex: String,
    primary: Arc<Primary>,
    proxy: Proxy,
}

impl Subject for Zone {
    fn apex(&self) -> OwnerName {
        name(&self.apex)
    }

    fn publisher(&self, manager: &ManagerId) -> Arc<dyn Publisher> {
        open(self.proxy.address, manager)
    }

    fn put_foreign<'a>(&'a self, owner: &'a OwnerName, set: RecordSet) -> BoxFuture<'a, bool> {
        let (kind, ttl) = (set.record_type, set.ttl.unwrap());
        let added: Vec<_> = set.values().iter().map(|data| format!("add {owner} {ttl} {kind} {data}")).collect();
        self.primary.update(&self.apex, &format!("delete {owner} {kind}\n{}", added.join("\n")));
        Box::pin(ready(true))
    }

    fn sets<'a>(&'a self, owner: &'a OwnerName) -> BoxFuture<'a, Vec<RecordSet>> {
        let (records, start) = (self.primary.records(&self.apex), format!("{owner}. "));
        let set = |rest| RecordSet::of_rrset(&wish(owner, &format!("@ {rest}")).unwrap().rrsets[0]);
        let sets: Vec<_> = records.iter().filter_map(|line| line.strip_prefix(&start)).map(set).collect();
        Box::pin(ready(sets))
    }

    fn fail(&self, calls: usize, failure: Trouble) -> bool {
        self.proxy.fail(calls, if failure == Trouble::Crash { CallFault::Cut(0) } else { CallFault::LoseRequest });
        true
    }

    fn many(&self) -> usize {
        600
    }
}

#[rstest]
#[case::bind(Kind::Bind)]
#[case::knot(Kind::Knot)]
#[tokio::test]
async fn passes_the_conformance_suite(#[case] kind: Kind) {
    let apexes: Vec<_> = (0..ZONES).map(|index| format!("z{index}.example")).collect();
    let zones: Vec<_> = apexes.iter().map(|apex| (apex.as_str(), "")).collect();
    let (primary, next) = (Arc::new(Primary::start(kind, &zones)), AtomicUsize::new(0));
    let outcome = battery::run(&|| {
        let (apex, primary) = (apexes[next.fetch_add(1, Ordering::Relaxed)].clone(), primary.clone());
        Box::pin(async { Box::new(Zone { apex, proxy: Proxy::dns(primary.address), primary }) as Box<dyn Subject> })
    })
    .await;
    outcome.unwrap_or_else(|failures| panic!("{failures}"));
}
