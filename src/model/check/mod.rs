//! Findings: what is wrong or doubtful, where, and what to do about it.

mod columns;
mod diagnostic;
mod finding;
mod limit;
mod messages;
mod reason;

pub mod checklist;
pub mod delegation;
pub mod mistakes;

pub use columns::{EventRule, OutageRank, Topic};
pub use diagnostic::{Cause, Diagnostic, Retained, hints};
pub use finding::{Finding, FindingCode, Place, Severity};
pub use limit::LimitedFindings;
pub use messages::{OneLine, causes, escape_invisible, nearest, said, shorten, suggestion};
pub use reason::Reason;
