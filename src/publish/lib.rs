//! The loop that publishes: read, plan, guard, apply, verify.
//!
//! ```text
//!   changed names ──┐                             ┌── Publisher::read, read_name
//!                   ├─► desired ─► plan ─► guard ─┤        Publisher::apply ─► report ─► what stands now
//!   every 10 min ───┘   (translate)               └── held, quarantined: reported and tried again
//! ```
//!
//! A [`Publisher`] knows one system and nothing of the loop; the loop knows no system. [`Publisher`] says what every
//! publisher must do; every implementor runs the battery, which tests it.

#![cfg_attr(test, allow(deprecated, reason = "tests cover the released interface too"))]

mod apply;
pub mod battery;
mod budget;
#[cfg_attr(clippy, deprecated = "the program uses only the successors")]
mod compat;
#[doc(hidden)]
pub mod delegation;
mod driver;
mod error;
mod inbox;
#[doc(hidden)]
pub mod lease;
mod limitations;
#[doc(hidden)]
pub mod limits;
mod notices;
pub mod ownership;
mod pause;
mod publisher;
mod report;
mod review;
mod routed;
mod section;
mod together;
mod views;
mod zone;

pub use apply::{Applied, apply_changes};
#[doc(hidden)]
pub use budget::Budget;
#[allow(deprecated, reason = "the released path")]
pub use compat::EngineView;
pub use driver::{Timing, start};
pub use error::{PublishError, Retry};
pub use inbox::{Reviewed, ZoneHandle};
pub use limitations::{Limitation, Limitations};
pub use publisher::{
    ApplyReport, Batch, Capabilities, Drift, Leadership, Outcome, Publisher, ReadName, Unpublishable, ZoneStore,
};
pub use report::{PublishedCondition, QuarantineReport, ZoneReport};
pub use routed::{RoutedName, Translation};
pub use section::{Overlap, read_section};
#[doc(hidden)]
pub use together::NamesToPublish;
pub use together::{Destination, EngineSource, Publishing, ReportChanges, WithEngine};
#[doc(hidden)]
pub use views::PublisherViews;
pub use zone::{Neighbour, PublishedZone, Quarantined, Scope, Step, WantedSource};
