//! Publishes DNS records to external providers: read, plan, guard, apply, verify.
//!
//! ```text
//!   changed names ──┐                             ┌── Publisher::read, read_name
//!                   ├─► desired ─► plan ─► guard ─┤        Publisher::apply ─► report ─► current records
//!   every 10 min ───┘   (translate)               └── held, quarantined: reported and tried again
//! ```
//!
//! The publishing loop is independent of any provider. Each provider implements [`Publisher`], and runs the conformance
//! suite in [`battery`] to test that it meets the trait's contract.
//!
//! A change is *held* if it is part of a mass deletion that an operator must confirm, and *quarantined* if the provider
//! has refused it.
//!
//! To add a provider, copy `providers/memory`, add it to `src/config/provider.rs`, and follow the compiler. Read the hidden
//! methods of [`Publisher`] too.

#![cfg_attr(test, allow(deprecated, reason = "tests cover the released interface too"))]

mod annotations;
mod apply;
mod budget;
mod cache;
mod capabilities;
mod cause;
mod change_log;
mod client_rules;
#[cfg_attr(clippy, deprecated = "the program uses only the successors")]
mod compat;
mod config;
mod conflicts;
mod conformance;
#[doc(hidden)]
pub mod delegation;
mod deletion_delay;
mod desired;
mod destination;
mod driver;
mod error;
#[cfg(test)]
mod fixture;
mod guard;
mod inbox;
mod lag;
#[doc(hidden)]
pub mod lease;
mod levels;
mod limitations;
#[doc(hidden)]
pub mod limits;
mod lookups;
mod notices;
pub mod ownership;
mod pause;
mod publisher;
mod publishing;
mod quarantine;
mod records;
mod report;
mod review;
mod routed;
mod scheduler;
mod section;
mod source;
mod step;
#[doc(hidden)]
pub mod usage;
mod views;
mod zone;

#[doc(hidden)]
pub use annotations::{AnnotatedNames, AnnotationRouter, AnnotationsAtName};
pub use apply::{Applied, apply_changes};
#[doc(hidden)]
pub use budget::Budget;
pub use capabilities::{Capabilities, Unpublishable};
#[doc(hidden)]
pub use cause::Cause;
#[doc(hidden)]
pub use client_rules::{ClientRouter, RulesAtName};
#[allow(deprecated, reason = "the released path")]
pub use compat::{EngineView, read_section};
#[doc(hidden)]
pub use conflicts::conflicts;
pub use destination::{Destination, Neighbour};
pub use driver::start;
pub use error::{PublishError, Retry};
#[doc(hidden)]
pub use guard::HeldTeams;
pub use inbox::{Reviewed, ZoneHandle};
#[doc(hidden)]
pub use lag::Lag;
#[doc(inline)]
pub use lease::Leadership;
#[doc(hidden)]
pub use levels::OmittedLevels;
#[doc(hidden)]
pub use limitations::RatedLimitation;
pub use limitations::{Limitation, Limitations};
#[doc(hidden)]
pub use lookups::NameLookups;
#[doc(hidden)]
pub use notices::{NameNotice, NoticesByOwner};
pub use pause::Timing;
pub use publisher::{ApplyReport, Batch, Drift, Outcome, Publisher, ReadName, ZoneStore};
#[doc(hidden)]
pub use publishing::NamesToPublish;
pub use publishing::{EngineSource, Publishing, ReportChanges, WithEngine};
pub use quarantine::Quarantined;
#[doc(hidden)]
pub use records::address_rrsets;
pub use report::{PublishedCondition, QuarantineReport, ZoneReport};
pub use routed::{RoutedName, Translation};
pub use section::{Overlap, SettingError, parse_section};
pub use source::WantedSource;
pub use step::{Scope, Step};
#[doc(hidden)]
pub use views::PublisherViews;
pub use zone::PublishedZone;

/// The conformance suite that every publisher must pass. Implement [`Subject`](battery::Subject) for the provider, and
/// call [`run`](battery::run) from a test.
pub mod battery {
    pub use crate::conformance::*;
}
