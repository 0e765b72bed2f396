//! Fixtures for the publishing loop: a mutable source of records, and an in-memory publisher with delays.

use std::{collections::BTreeSet, sync::Mutex, time::Duration};

use battery::Wishes;
use futures::{
    StreamExt,
    future::BoxFuture,
    stream::{self, BoxStream},
};
use mcdns_dns::OwnerName;
use mcdns_memory::Memory;
use mcdns_plan::{CurrentName, CurrentZone, Unpublishable};
use mcdns_publish::{
    ApplyReport, Batch, Capabilities, Drift, PublishError, Publisher, ReadName, RoutedName, Translation, WantedSource,
};
use tokio::sync::broadcast;

pub(crate) fn apex() -> OwnerName {
    name("example.com")
}

pub(crate) fn name(text: &str) -> OwnerName {
    OwnerName::parse(text).expect("a name")
}

/// The desired records, which a test can change.
#[derive(Default)]
pub(crate) struct Source {
    pub(crate) desired: Mutex<Option<Wishes>>,
    /// Runs once, just before the next call of `wanted_names`.
    pub(crate) before_listing: Mutex<Option<Hook>>,
    /// If set, the source reports with this reason that its list of names is incomplete.
    pub(crate) incomplete: Mutex<Option<String>>,
}

pub(crate) type Hook = Box<dyn FnOnce(&Source) + Send>;

impl Source {
    pub(crate) fn set_records(&self, lines: &[&str]) {
        *self.desired.lock().expect("an unpoisoned lock") = Some(Wishes::of(&apex(), lines).expect("valid records"));
    }
}

impl WantedSource for Source {
    fn names(&self, apex: &OwnerName, owners: Option<&BTreeSet<OwnerName>>) -> Option<Vec<RoutedName>> {
        let before_listing = self.before_listing.lock().expect("an unpoisoned lock").take_if(|_| owners.is_none());
        if let Some(before_listing) = before_listing {
            before_listing(self);
        }
        self.desired.lock().expect("an unpoisoned lock").as_ref()?.names(apex, owners)
    }

    fn incomplete(&self) -> Option<String> {
        self.incomplete.lock().expect("an unpoisoned lock").clone()
    }
}

/// The in-memory publisher, with configurable delays and a channel of drift events.
pub(crate) struct SlowPublisher {
    pub(crate) memory: Memory,
    pub(crate) read_delay: Mutex<Duration>,
    pub(crate) write_delay: Mutex<Duration>,
    pub(crate) drift: broadcast::Sender<OwnerName>,
}

impl Publisher for SlowPublisher {
    fn name(&self) -> &str {
        self.memory.name()
    }

    fn capabilities(&self) -> &Capabilities {
        self.memory.capabilities()
    }

    fn translate(&self, name: &RoutedName, existing: Option<&CurrentName>) -> Result<Translation, Unpublishable> {
        self.memory.translate(name, existing)
    }

    fn zones(&self) -> BoxFuture<'_, Result<Vec<OwnerName>, PublishError>> {
        self.memory.zones()
    }

    fn read<'a>(&'a self, apex: &'a OwnerName) -> BoxFuture<'a, Result<CurrentZone, PublishError>> {
        let delay = *self.read_delay.lock().expect("an unpoisoned lock");
        Box::pin(async move {
            // Sleep after the read, so that the result is stale like that of a long paginated listing.
            let read = self.memory.read(apex).await;
            tokio::time::sleep(delay).await;
            read
        })
    }

    fn read_name<'a>(
        &'a self,
        apex: &'a OwnerName,
        owner: &'a OwnerName,
    ) -> BoxFuture<'a, Result<ReadName, PublishError>> {
        self.memory.read_name(apex, owner)
    }

    fn apply<'a>(&'a self, batch: &'a Batch) -> BoxFuture<'a, Result<ApplyReport, PublishError>> {
        let delay = *self.write_delay.lock().expect("an unpoisoned lock");
        Box::pin(async move {
            let result = self.memory.apply(batch).await;
            if !delay.is_zero() {
                tokio::time::sleep(delay).await;
            }
            result
        })
    }

    fn changes<'a>(&'a self, _: &'a OwnerName) -> Option<BoxStream<'a, Result<Drift, PublishError>>> {
        let received = stream::unfold(self.drift.subscribe(), |mut received| async move {
            let owner = received.recv().await.ok()?;
            Some((Ok(Drift::Name(owner)), received))
        });
        Some(received.boxed())
    }
}
