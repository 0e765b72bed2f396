//! Runs the publisher conformance suite against the fake Route 53.

use std::sync::{Arc, OnceLock};

use battery::{Subject, Trouble};
use futures::future::BoxFuture;
use mcdns_dns::OwnerName;
use mcdns_plan::{ManagerId, RecordSet};
use mcdns_publish::Publisher;
use serde_json::json;
use support::route53::{self, Fault};
use tokio::task::JoinSet;

use crate::fixture::{APEX, Fixture, fast_clock, name, to_record_set};

struct Route53Subject(Fixture, OnceLock<JoinSet<()>>);

impl Subject for Route53Subject {
    fn apex(&self) -> OwnerName {
        name(APEX)
    }

    fn publisher(&self, manager: &ManagerId) -> Arc<dyn Publisher> {
        let section = self.0.section(&json!({}));
        mcdns_route53::open("aws", &[name(APEX)], manager, &section).expect("a publisher")
    }

    fn put_foreign<'a>(&'a self, owner: &'a OwnerName, set: RecordSet) -> BoxFuture<'a, bool> {
        let values = set.values();
        let values: Vec<&str> = values.iter().map(String::as_str).collect();
        let kind = set.record_type.to_string();
        let set = route53::RecordSet::new(&owner.fqdn(), &kind, set.ttl.unwrap_or_default(), &values);
        self.0.service.put_foreign(&self.0.zone, set);
        Box::pin(std::future::ready(true))
    }

    fn sets<'a>(&'a self, owner: &'a OwnerName) -> BoxFuture<'a, Vec<RecordSet>> {
        let records = self.0.service.records(&self.0.zone);
        let is_at_owner = |set: &&route53::RecordSet| set.name == owner.fqdn();
        let mut sets: Vec<RecordSet> = records.iter().filter(is_at_owner).map(to_record_set).collect();
        sets.sort();
        Box::pin(std::future::ready(sets))
    }

    fn fail(&self, calls: usize, failure: Trouble) -> bool {
        self.1.get_or_init(fast_clock);
        let fault = match failure {
            Trouble::Fails => Fault::ServiceUnavailable,
            Trouble::Crash => Fault::CutAfter,
            Trouble::Throttled => Fault::Throttled,
        };
        self.0.service.fail_after("*", u32::try_from(calls).expect("few"), fault);
        true
    }

    fn poison(&self, owner: &OwnerName, poisoned: bool) -> bool {
        let message = "Invalid Resource Record: FATAL problem: Poisoned (nobody knows why)";
        self.0.service.refuse(&owner.fqdn(), poisoned.then_some(message));
        true
    }

    fn calls(&self) -> Option<usize> {
        usize::try_from(self.0.all_calls()).ok()
    }

    fn many(&self) -> usize {
        // The default quota is 10,000 sets per zone, and each name also has an ownership record.
        self.0.service.set_quota(100_000);
        scale::size(1_000, 10_000)
    }
}

#[tokio::test]
async fn passes_the_conformance_suite() {
    let outcome = battery::run(&|| {
        Box::pin(async { Box::new(Route53Subject(Fixture::new(), OnceLock::new())) as Box<dyn Subject> })
    })
    .await;
    if let Err(failures) = outcome {
        panic!("{failures}");
    }
}
