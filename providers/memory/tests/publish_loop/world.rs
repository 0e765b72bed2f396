//! What the task behind a zone works with: wishes that a test changes, and the publisher in memory with delays.

use std::{sync::Mutex, time::Duration};

use futures::{
    StreamExt,
    future::BoxFuture,
    stream::{self, BoxStream},
};
use mcdns_core::{
    dns::OwnerName,
    plan::{CurrentZone, Group, WantedName},
};
use mcdns_memory::Memory;
use mcdns_publish::{
    ApplyReport, Batch, Capabilities, Drift, PublishError, Publisher, ReadName, Unpublishable, WantedSource,
    battery::Wishes,
};
use tokio::sync::broadcast;

pub(crate) fn apex() -> OwnerName {
    name("example.com")
}

pub(crate) fn name(text: &str) -> OwnerName {
    OwnerName::parse(text).expect("a name")
}

/// What is wanted, changed by the test.
#[derive(Default)]
pub(crate) struct World {
    pub(crate) wishes: Mutex<Option<Wishes>>,
    /// What happens just before all names are asked for the next time.
    pub(crate) late: Mutex<Option<Event>>,
    /// Why names may be missing.
    pub(crate) incomplete: Mutex<Option<String>>,
}

pub(crate) type Event = Box<dyn FnOnce(&World) + Send>;

impl World {
    pub(crate) fn wish(&self, lines: &[&str]) {
        *self.wishes.lock().expect("whole") = Some(Wishes::of(&apex(), lines).expect("wishes"));
    }
}

impl WantedSource for World {
    fn wanted_names(&self, apex: &OwnerName) -> Option<Vec<WantedName>> {
        let late = self.late.lock().expect("whole").take();
        if let Some(late) = late {
            late(self);
        }
        self.wishes.lock().expect("whole").as_ref()?.wanted_names(apex)
    }

    fn wanted_name(&self, apex: &OwnerName, owner: &OwnerName) -> Option<Option<WantedName>> {
        self.wishes.lock().expect("whole").as_ref()?.wanted_name(apex, owner)
    }

    fn incomplete(&self) -> Option<String> {
        self.incomplete.lock().expect("whole").clone()
    }
}

/// The publisher in memory, with a zone that takes its time to be read, and word of what others change.
pub(crate) struct System {
    pub(crate) memory: Memory,
    pub(crate) reading_takes: Mutex<Duration>,
    pub(crate) writing_takes: Mutex<Duration>,
    pub(crate) drift: broadcast::Sender<OwnerName>,
}

impl Publisher for System {
    fn name(&self) -> &str {
        self.memory.name()
    }

    fn capabilities(&self) -> &Capabilities {
        self.memory.capabilities()
    }

    fn translate(&self, wanted: &WantedName) -> Result<Group, Unpublishable> {
        self.memory.translate(wanted)
    }

    fn zones(&self) -> BoxFuture<'_, Result<Vec<OwnerName>, PublishError>> {
        self.memory.zones()
    }

    fn read<'a>(&'a self, apex: &'a OwnerName) -> BoxFuture<'a, Result<CurrentZone, PublishError>> {
        let takes = *self.reading_takes.lock().expect("whole");
        Box::pin(async move {
            // What is listed first is old when the last is listed.
            let read = self.memory.read(apex).await;
            tokio::time::sleep(takes).await;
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
        let takes = *self.writing_takes.lock().expect("whole");
        Box::pin(async move {
            let result = self.memory.apply(batch).await;
            if !takes.is_zero() {
                tokio::time::sleep(takes).await;
            }
            result
        })
    }

    fn changes<'a>(&'a self, _: &'a OwnerName) -> Option<BoxStream<'a, Result<Drift, PublishError>>> {
        let told = stream::unfold(self.drift.subscribe(), |mut told| async move {
            let owner = told.recv().await.ok()?;
            Some((Ok(Drift::Name(owner)), told))
        });
        Some(told.boxed())
    }
}
