//! The tests that every publisher must pass.
//!
//! ```text
//! #[tokio::test]
//! async fn the_battery() {
//!     mcdns_publish::battery::run(&|| Box::pin(async { Box::new(MySubject::new().await) as _ })).await.unwrap();
//! }
//! ```
//!
//! Each case gets a subject of its own, uses `PublishedZone` like the loop, and ends with the law of convergence: after
//! apply, a fresh publisher plans no changes. Records that a publisher cannot hold
//! ([`Capabilities`](crate::Capabilities)) are left out.

mod cases;
mod random;
mod routed;
mod sites;
mod world;

use std::{fmt, sync::Arc};

use futures::future::BoxFuture;
use mcdns_dns::OwnerName;
use mcdns_plan::{ManagerId, RecordSet};
use thiserror::Error;

use crate::Publisher;

#[doc(hidden)]
pub use cases::{CASES, Case};
pub use random::random_zone;
pub use routed::RoutedRecords;
#[doc(hidden)]
pub use sites::TestSite;
pub use world::{Wishes, wish};

/// One installation of the system under test with an empty zone.
pub trait Subject: Send + Sync {
    /// Apex of the zone.
    fn apex(&self) -> OwnerName;

    /// A new publisher for the zone, without any state. Called several times, with several managers.
    fn publisher(&self, manager: &ManagerId) -> Arc<dyn Publisher>;

    /// Stores a set as an unrelated client would, replacing one of the same type. False if others cannot write there,
    /// or if such sets are not possible: cases that need it are skipped.
    fn put_foreign<'a>(&'a self, owner: &'a OwnerName, set: RecordSet) -> BoxFuture<'a, bool>;

    /// The sets at a name, whoever owns them, sorted.
    fn sets<'a>(&'a self, owner: &'a OwnerName) -> BoxFuture<'a, Vec<RecordSet>>;

    /// Makes a call fail, after `calls` more; false if the subject cannot.
    fn fail(&self, calls: usize, trouble: Trouble) -> bool {
        let _ = (calls, trouble);
        false
    }

    /// Makes the system refuse every change of this name until told otherwise; false if the subject cannot.
    fn poison(&self, owner: &OwnerName, poisoned: bool) -> bool {
        let _ = (owner, poisoned);
        false
    }

    /// Calls to the system so far; none if the subject does not count.
    fn calls(&self) -> Option<usize> {
        None
    }

    /// Number of names in the case with many names.
    fn many(&self) -> usize {
        10_000
    }

    /// The ID of the manager that a case calls `name`.
    #[doc(hidden)]
    fn manager_id(&self, name: &str) -> String {
        name.to_owned()
    }

    /// Whether the cases wait until each change is in force.
    #[doc(hidden)]
    fn awaits_receipts(&self) -> bool {
        true
    }
}

/// A fault of a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trouble {
    /// Nothing is done, and the call returns an error.
    Fails,
    /// It is done, but the answer is lost.
    Crash,
    /// The system throttles the call; nothing is done.
    Throttled,
}

/// Creates a subject.
pub type Factory<'a> = &'a (dyn Fn() -> BoxFuture<'static, Box<dyn Subject>> + Sync);

/// The result of a case.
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
