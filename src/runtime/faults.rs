//! Records internal errors: panics in background tasks, and violated invariants.
//!
//! They do not end the process, so that it keeps answering queries. But a failed task may no longer deliver a cluster's
//! updates, so each fault is logged, counted, and shown in `/readyz` until a restart.

use std::{
    panic::{self, AssertUnwindSafe, PanicHookInfo},
    sync::{Mutex, MutexGuard, PoisonError},
    thread,
};

use mcdns_model::check::said;

/// The maximum number of distinct messages to keep. Further faults are only counted.
const MAX_DISTINCT: usize = 10;

static FAULTS: Mutex<Faults> = Mutex::new(Faults { count: 0, different: Vec::new() });

/// The faults since startup.
#[derive(Debug, Clone, Default)]
pub struct Faults {
    /// The total number of faults.
    pub count: u64,
    /// The distinct messages, with their source locations.
    pub different: Vec<String>,
}

/// The faults since startup.
pub fn all() -> Faults {
    lock().clone()
}

/// Logs a fault and remembers it.
pub fn note(message: &str) {
    tracing::error!(error = message, "internal error: what was answered before stays; please report it");
    let mut faults = lock();
    faults.count += 1;
    if faults.different.len() < MAX_DISTINCT && !faults.different.iter().any(|known| known == message) {
        faults.different.push(message.to_owned());
    }
}

/// Installs a panic hook that logs and records panics. Threads that answer queries catch and count their own panics, so
/// those are only logged.
pub fn catch_panics() {
    let before = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        let message = describe(panic);
        if !tracing::dispatcher::has_been_set() {
            // Logging is not set up yet, so use the previous hook too.
            before(panic);
        }
        if thread::current().name().is_some_and(mcdns_serve::is_answering_thread) {
            tracing::error!(error = message, "a query was lost to a panic; please report it");
        } else {
            note(&message);
        }
    }));
}

/// Runs `work`, and returns `None` if it panics. The panic hook has reported the fault.
pub(crate) fn catch_panic<T>(work: impl FnOnce() -> T) -> Option<T> {
    panic::catch_unwind(AssertUnwindSafe(work)).ok()
}

fn describe(panic: &PanicHookInfo<'_>) -> String {
    let message = panic.payload_as_str().unwrap_or("no message");
    let location = panic.location().map_or_else(|| "an unknown place".to_owned(), ToString::to_string);
    format!("panic at {location}: {}", said(message))
}

fn lock() -> MutexGuard<'static, Faults> {
    FAULTS.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_background_panics_are_recorded() {
        catch_panics();
        for name in ["reader", "udp-0"] {
            let thread = thread::Builder::new().name(name.to_owned()).spawn(move || panic!("{name}\nis lost"));
            assert!(thread.expect("a thread").join().is_err());
        }
        let faults = all();
        let recorded: Vec<&String> = faults.different.iter().filter(|fault| fault.ends_with("is lost")).collect();
        assert_eq!(recorded.len(), 1, "{faults:?}");
        assert!(
            recorded[0].starts_with("panic at src/runtime/faults.rs:") && recorded[0].contains("reader"),
            "{recorded:?}"
        );
        assert!(catch_panic(|| panic!("lost")).is_none() && catch_panic(|| ()).is_some());
        note(recorded[0]);
        let after = all();
        assert!(after.count > faults.count && after.different.len() > faults.different.len());
    }
}
