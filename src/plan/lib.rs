//! What publishers should hold, what they hold, and the changes from one to the other.
//!
//! ```text
//!   Engine ──► WantedName ──(publisher: translate)──► Group ─┐
//!              rrsets, and who gives what                    ├─ plan ─► Plan ─► guard ─► apply
//!   publisher: read ──────────────────────────────► Standing ┘          Change { before, after, reason }
//! ```
//!
//! A [`Group`] is one owner name with all its types and set identifiers: its change is atomic, so a change of
//! type is one [`Change::Replace`]. A type that cannot be published or has another owner is skipped alone.
//! Ownership belongs to the [`Standing`], not to the group: the publisher
//! reads and writes the marks that say whose a name is, and the plan decides what may be touched.
//!
//! Laws that tests check:
//! * after a plan was applied, the next plan is empty (every publisher runs the tests for that);
//! * nothing that is not [`Ownership::Ours`] is in a plan, unless adoption is asked for;
//! * a plan is a value: ordered, the same for the same input, with a checksum over what it would change.
//!
//! Reading, writing and time do not belong here; see `publish` for those.
//!
//! This crate is internal to mcdns and no interface. Other programs use `mcdns-core`.

mod change;
mod compute;
mod group;
mod guard;

mod render;
mod standing;
mod takeover;
mod urgency;
mod wanted;

pub use change::{Change, HeldChanges, HeldWhy, Plan, SkipReason, Skipped};
pub use compute::{Desired, Omission, PlanOptions, Policy, plan, plan_delegated_name, plan_names, plan_with_omissions};
pub use group::{Content, Group, RecordSet, type_family};
pub use guard::{Guard, GuardOptions, World};

pub use render::{PlanReport, to_json, to_markdown, to_text};
pub use standing::{Beside, CurrentZone, ManagerId, ManagerIdError, Mark, Ownership, Standing};
pub use urgency::{RateLimit, Urgency, active_targets, level, urgencies};
pub use wanted::{Infrastructure, RoutedSet, WantedName};
