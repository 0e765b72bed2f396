//! Decides whether a member cluster lives, and whose data about it counts.
//!
//! Sources, probes and sites only report what they see. [`Evidence`] collects that, and [`Evidence::judge`] is the one
//! function that turns it into a readiness and a [`ClusterPhase`]. Start reading at `judge.rs`.
//! [`choose`] is the one function that ranks the data of this server and of reports.

mod check;
mod conditions;
mod judge;
mod monitor;
mod options;
mod origin;
mod phase;
mod probe;
mod reasons;
mod status_writes;
mod together;

pub use check::{CheckState, ClusterCheck};
pub use conditions::{Conditions, Health};
pub(crate) use judge::DEFAULT_MAX_STALE;
pub use judge::{Evidence, Judgement, SiteOutage};
pub use monitor::Monitor;
pub use options::{CheckOutlook, HealthMode, HealthOptions, OVERDUE, SILENCE, Witness};
pub use origin::{DataOrigin, ListState, Offer, Recency, choose};
pub use phase::ClusterPhase;
pub use probe::{ProbeOutcome, Verdict, VerdictCondition};
pub use reasons::{UnreadyReason, describe_reason, is_access_failure};
pub use status_writes::StatusWrites;
pub use together::{RecentChange, Sibling, phases_together};
