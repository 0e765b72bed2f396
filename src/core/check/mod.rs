//! Findings: what is wrong or doubtful, where, and what to do about it.

mod diagnostic;
mod finding;
mod limit;
mod words;

pub mod delegation;
pub(crate) mod mistakes;
pub mod zone;

pub use diagnostic::{Diagnostic, hints};
pub use finding::{Finding, FindingCode, Place, Severity};
pub use limit::LimitedFindings;
pub use words::{OneLine, causes, nearest, said, shorten, suggestion};
