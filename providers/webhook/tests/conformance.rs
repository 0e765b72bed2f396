//! Runs the publisher conformance suite against a strict in-process webhook provider.

use std::{collections::BTreeMap, sync::Arc};

use battery::{Subject, Trouble};
use futures::future::BoxFuture;
use mcdns_dns::{OwnerName, display_rdata, parse_rdata, parse_rdata_text};
use mcdns_plan::{Content, ManagerId, RecordSet};
use mcdns_publish::Publisher;
use serde_json::{Value, json};
use support::webhook::{Behaviour, FakeProvider, Fault};

struct WebhookSubject {
    apex: OwnerName,
    provider: FakeProvider,
    many: usize,
}

impl WebhookSubject {
    async fn new(behaviour: Behaviour) -> Self {
        let apex = OwnerName::parse("example.com").expect("a name");
        // The suite runs with and without adjusted endpoints. To save time, only the run without them uses a large
        // zone.
        let many = if behaviour.adjusts { 1_000 } else { scale::size(1_000, 10_000) };
        Self { apex, provider: FakeProvider::start(behaviour).await, many }
    }
}

impl Subject for WebhookSubject {
    fn apex(&self) -> OwnerName {
        self.apex.clone()
    }

    fn publisher(&self, manager: &ManagerId) -> Arc<dyn Publisher> {
        let section = json!({"url": self.provider.url(), "timeout": 300});
        mcdns_webhook::open("other", std::slice::from_ref(&self.apex), manager, &section).expect("a publisher")
    }

    fn put_foreign<'a>(&'a self, owner: &'a OwnerName, set: RecordSet) -> BoxFuture<'a, bool> {
        let Content::Data(data) = &set.content else { return Box::pin(std::future::ready(false)) };
        let targets: Vec<String> = data.iter().map(|data| display_rdata(set.record_type, data)).collect();
        self.provider.put(json!({
            "dnsName": owner.to_string(), "recordType": set.record_type.to_string(),
            "recordTTL": set.ttl, "targets": targets,
        }));
        Box::pin(std::future::ready(true))
    }

    fn sets<'a>(&'a self, owner: &'a OwnerName) -> BoxFuture<'a, Vec<RecordSet>> {
        let name = owner.to_string();
        let here = self.provider.store().into_iter().filter(|endpoint| endpoint["dnsName"] == name.as_str());
        let mut sets: Vec<RecordSet> = here.map(|endpoint| read(&endpoint)).collect();
        sets.sort();
        Box::pin(std::future::ready(sets))
    }

    fn fail(&self, calls: usize, failure: Trouble) -> bool {
        let fault = match failure {
            Trouble::Fails => Fault::Fails,
            Trouble::Crash => Fault::Crash,
            Trouble::Throttled => Fault::Throttled,
        };
        self.provider.fail(calls, fault);
        true
    }

    fn poison(&self, owner: &OwnerName, poisoned: bool) -> bool {
        self.provider.set_refused(&owner.to_string(), poisoned);
        true
    }

    fn calls(&self) -> Option<usize> {
        Some(self.provider.calls())
    }

    fn many(&self) -> usize {
        self.many
    }
}

/// Parses a stored endpoint without using the code under test.
fn read(endpoint: &Value) -> RecordSet {
    let record_type = endpoint["recordType"].as_str().expect("a type").parse().expect("a type");
    let root = OwnerName::root();
    let data = endpoint["targets"].as_array().expect("targets").iter().map(|target| {
        let target = target.as_str().expect("a text");
        let parsed = parse_rdata_text(record_type, target, &root);
        parsed.or_else(|_| parse_rdata(record_type, &[target], &root)).expect("a value")
    });
    RecordSet {
        record_type,
        identifier: None,
        ttl: endpoint["recordTTL"].as_u64().and_then(|ttl| u32::try_from(ttl).ok()),
        content: Content::Data(data.collect()),
        properties: BTreeMap::new(),
    }
}

async fn run(behaviour: Behaviour) {
    let factory = move || -> BoxFuture<'static, Box<dyn Subject>> {
        Box::pin(async move { Box::new(WebhookSubject::new(behaviour).await) as Box<dyn Subject> })
    };
    let outcome = battery::run(&factory).await.map_err(|failures| failures.to_string());
    assert!(outcome.is_ok(), "{}", outcome.err().unwrap_or_default());
}

#[tokio::test]
async fn passes_the_conformance_suite() {
    run(Behaviour::default()).await;
}

#[tokio::test]
async fn passes_the_conformance_suite_with_adjusted_endpoints() {
    run(Behaviour { adjusts: true, ..Behaviour::default() }).await;
}
