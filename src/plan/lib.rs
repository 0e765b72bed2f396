//! Computes the changes that turn a provider's current records into the desired records.
//!
//! ```text
//!   Engine ──► WantedName ──(publisher: translate)──► Group ─┐
//!              RRsets and their origins                      ├─ plan ─► Plan ─► guard ─► apply
//!   publisher: read ───────────────────────────► CurrentName ┘          Change { before, after, reason }
//! ```
//!
//! A [`Group`] is one owner name with all its types and set identifiers. It changes atomically, so a change of type is
//! one [`Change::Replace`]. A type that cannot be published or has another owner is skipped alone. A [`CurrentName`] is
//! the current state of a name: its records and their ownership. The publisher reads and writes ownership records, and
//! the plan decides which records may change.
//!
//! Tests check these invariants:
//! * after a plan was applied, the next plan is empty (every publisher runs the tests for that);
//! * a plan changes only records that are [`Ownership::Ours`], unless adoption is enabled;
//! * a plan is deterministic and ordered, and has a checksum over its changes.
//!
//! This crate does no I/O and reads no clock; `mcdns-publish` does both.

mod change;
mod compute;
mod group;
mod guard;

mod current;
mod desired;
mod render;
mod takeover;
mod urgency;

pub use change::{Change, HeldChanges, HeldWhy, Plan, SkipReason, Skipped, Unpublishable};
pub use compute::{Desired, Omission, PlanOptions, Policy, plan, plan_delegated_name, plan_names, plan_with_omissions};
pub use group::{Content, Group, RecordSet, type_family};
pub use guard::CurrentHold;
pub use guard::{Guard, GuardOptions, World};

pub use current::{Beside, CurrentName, CurrentZone, ManagerId, ManagerIdError, Mark, Ownership};
pub use desired::{Infrastructure, RoutedSet, WantedName};
pub use render::{PlanLine, PlanReport, to_lines, to_markdown, to_text};
pub use takeover::{FlattenedCname, flattened_cnames};
pub use urgency::{RateLimit, Urgency, active_targets, level, urgencies};
