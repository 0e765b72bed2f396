//! The conformance suite that every publisher must pass. Implement [`Subject`] for the provider, and call
//! [`run`] from a test:
//!
//! ```text
//! #[tokio::test]
//! async fn conformance() {
//!     battery::run(&|| Box::pin(async { Box::new(MySubject::new().await) as _ })).await.unwrap();
//! }
//! ```
//!
//! Each case gets a new [`Subject`] and drives a `PublishedZone`, as the publishing loop does. It then checks
//! convergence: a newly created publisher, which has no cached state, must plan no changes. Cases omit records that the
//! publisher's [`Capabilities`](mcdns_publish::Capabilities) exclude.

mod cases;
mod harness;
mod outage;
mod random;
mod routed;
mod sites;

use std::{fmt, sync::Arc};

use futures::future::BoxFuture;
use mcdns_dns::OwnerName;
use mcdns_plan::{GuardOptions, ManagerId, RecordSet};
use thiserror::Error;

use mcdns_publish::{Destination, EngineSource, Leadership, Publisher, Publishing, Timing, WantedSource, WithEngine};

pub use cases::{CASES, Case};
pub use harness::{Wishes, stored_form, wish};
pub use random::random_zone;
pub use routed::RoutedRecords;
pub use sites::TestSite;

/// An instance of the provider under test, with an empty zone.
pub trait Subject: Send + Sync {
    /// Apex of the zone.
    fn apex(&self) -> OwnerName;

    /// A new publisher for the zone, without any state. Called several times, with several manager IDs, which identify
    /// the writer in ownership records.
    fn publisher(&self, manager: &ManagerId) -> Arc<dyn Publisher>;

    /// Stores a record set as another writer would, replacing any set of the same type. Returns false if the provider
    /// does not support that; the cases that need it are then skipped.
    fn put_foreign<'a>(&'a self, owner: &'a OwnerName, set: RecordSet) -> BoxFuture<'a, bool>;

    /// The sets at a name, whoever owns them, sorted.
    fn sets<'a>(&'a self, owner: &'a OwnerName) -> BoxFuture<'a, Vec<RecordSet>>;

    /// Injects a fault into the call that follows the next `calls` calls. Returns false if that is unsupported.
    fn fail(&self, calls: usize, fault: Trouble) -> bool {
        let _ = (calls, fault);
        false
    }

    /// Sets whether the provider refuses every change of this name. Returns false if that is unsupported.
    fn poison(&self, owner: &OwnerName, poisoned: bool) -> bool {
        let _ = (owner, poisoned);
        false
    }

    /// The number of calls to the provider so far; `None` if they are not counted.
    fn calls(&self) -> Option<usize> {
        None
    }

    /// Number of names in the case with many names.
    fn many(&self) -> usize {
        10_000
    }

    /// The ID of the manager that a case calls `name`.
    fn manager_id(&self, name: &str) -> String {
        name.to_owned()
    }

    /// Whether the cases wait until each change is in effect.
    fn awaits_receipts(&self) -> bool {
        true
    }
}

/// A fault to inject into a call to the provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trouble {
    /// The call has no effect, and returns an error.
    Fails,
    /// The call takes effect, but the response is lost.
    Crash,
    /// The provider throttles the call; nothing is done.
    Throttled,
}

/// Creates a subject.
pub type Factory<'a> = &'a (dyn Fn() -> BoxFuture<'static, Box<dyn Subject>> + Sync);

/// The failed cases, each as `NAME: message`.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub struct Failures(pub Vec<String>);

impl fmt::Display for Failures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.join("\n"))
    }
}

/// Runs every case. The error has one line for each failed case.
pub async fn run(factory: Factory<'_>) -> Result<(), Failures> {
    let mut failures = Vec::new();
    for (name, case) in CASES {
        let subject = factory().await;
        if let Err(why) = case(&*subject).await {
            failures.push(format!("{name}: {why}"));
        }
    }
    if failures.is_empty() { Ok(()) } else { Err(Failures(failures)) }
}

/// Starts the tasks of publishers that read their names from an engine.
pub fn start_publishing(
    destinations: Vec<Destination>,
    manager: &ManagerId,
    engine: &WithEngine,
    leadership: &Arc<dyn Leadership>,
    guard: GuardOptions,
    timing: Timing,
) -> Publishing {
    let source =
        |one: &Destination| -> Arc<dyn WantedSource> { Arc::new(EngineSource::new(engine.clone(), one.empty_levels)) };
    Publishing::start(destinations, manager, source, leadership, guard, timing, |zone| zone)
}
