//! Findings: what is wrong or doubtful, where, and what to do about it.

mod code;
mod columns;
mod command;
mod finding;
mod help;
mod limit;
mod messages;
mod reason;

pub mod checklist;
pub mod delegation;
pub mod mistakes;

pub use code::{FindingCode, Severity};
pub use columns::{EventRule, OutageRank, Topic};
pub use command::{Command, CommandFlags};
pub use finding::{Cause, Finding, Place, Retained, hints};
pub use help::{ErrorWithHelp, HasHelp, Help, HelpPart, HelpWriter, with_help};
pub use limit::LimitedFindings;
pub use messages::{OneLine, causes, escape_invisible, is_invisible, nearest, said, shell_word, shorten, suggestion};
pub use reason::Reason;
