//! The event loop of `run` and `serve`, and the only owner of the engine.
//!
//! ```text
//!   Source ── SourceEvent ──► State::process(Input, now) ── Commit ──► Subscriber
//!                                   ▲        │
//!   RuntimeHandle ── commands ──────┘        └── Status, views ──► RuntimeHandle
//! ```
//!
//! A source is anything that the runtime reads, such as Kubernetes. A commit tells subscribers, such as the publishers,
//! what one input has changed. [`State::process`] decides everything and reads no clock. [`Runtime`] supplies time,
//! signals and sockets.
//!
//! The serial is part of the SOA, so it must be set before anything sees a change. The catalog and the journal
//! therefore run inside `State::process`, which can make it wait for the disk. Subscribers learn only what has changed,
//! and read the content when they are ready to write. Their writes are rate-limited, so rendering every intermediate
//! state would be wasted work.

#![cfg_attr(test, allow(deprecated, reason = "tests cover the released interface too"))]

mod agent;
mod clock;
mod commit;
#[cfg_attr(clippy, deprecated = "the program uses only their replacements")]
mod compat;
mod event_loop;
mod exchange;
pub mod faults;
mod gaps;
mod handle;
mod handover;
mod journal;
mod log;
mod overlay;
mod problem_log;
mod problems;
mod publishers;
mod readiness;
mod reload;
mod reports;
mod server;
mod site_rounds;
mod source;
mod startup;
mod state;
mod status;

use std::{error::Error, time::SystemTime};

use mcdns_model::Timestamp;

#[allow(deprecated, reason = "the released paths")]
pub use compat::{
    Change, Commit, Components, Input, OpenState, Setup, Source, SourceEvent, SourceStatus, Subscriber, open_state,
};
pub use event_loop::Runtime;
pub use handle::{Inbox, RuntimeHandle};

pub use log::ChangeLog;
pub use mcdns_catalog::Note;
#[allow(deprecated, reason = "the released path")]
pub use mcdns_catalog::Published;
pub use overlay::Overlay;
pub use problem_log::log_findings;
pub use publishers::{Publishers, policy_limitations};
pub use server::{DnsServer, Sockets, StartError};
pub use source::{InitialSync, SourceId, changed, receive};
pub use state::{Role, State};
pub use status::Status;

/// The replacements of the public types that are kept for compatibility, for use by the crates of mcdns only.
#[doc(hidden)]
pub mod internal {
    pub use crate::{
        agent::run_agent,
        commit::{Commit, Subscriber},
        event_loop::Components,
        exchange::{ChangedItems, HoldsExchange},
        gaps::{Action, Gap},
        journal::{OpenState, open_state, saved_report, saved_sites},
        problem_log::ProblemLog,
        problems::{
            Audience, Extent, Identity, MAX_CONSEQUENCES, Problem, ProblemList, Repetition, Root, TOGETHER_MILLIS,
            Topic, mark_repeats,
        },
        publishers::{lease_check::check_leases, site_view},
        readiness::ServerReadiness,
        site_rounds::load_sites,
        source::{Change, Source, SourceEvent, SourceStatus},
        state::{Input, Setup},
    };
}

/// The current wall-clock time.
pub fn now() -> Timestamp {
    SystemTime::now().into()
}

/// An error with its causes, on one line.
pub fn error_chain(error: &dyn Error) -> String {
    mcdns_model::check::causes(error)
}

/// A count with its noun, as in `1 zone` and `2 zones`.
pub fn plural(count: usize, word: &str) -> String {
    format!("{count} {word}{}", if count == 1 { "" } else { "s" })
}

/// Sleeps until `deadline`, or forever without one.
pub async fn sleep_until(deadline: Option<std::time::Instant>) {
    match deadline {
        Some(deadline) => tokio::time::sleep_until(deadline.into()).await,
        None => std::future::pending().await,
    }
}
