//! Faults of the program itself: panics of tasks in the background, and errors that cannot happen.
//!
//! None of them ends the process, because its answers are worth more than what was lost. But the task may be gone, and
//! with it the news of a cluster; so each fault is logged, counted, and named in `/readyz` until a restart.

use std::{
    panic::{self, AssertUnwindSafe, PanicHookInfo},
    sync::{Mutex, MutexGuard, PoisonError},
    thread,
};

use mcdns_model::check::said;

/// Different faults that are remembered; any further ones are only counted.
const REMEMBERED: usize = 10;

static FAULTS: Mutex<Faults> = Mutex::new(Faults { count: 0, different: Vec::new() });

/// The faults since the start.
#[derive(Debug, Clone, Default)]
pub struct Faults {
    /// How many there were.
    pub count: u64,
    /// What happened and where, each once.
    pub different: Vec<String>,
}

/// The faults since the start.
pub fn all() -> Faults {
    lock().clone()
}

/// Logs a fault and remembers it.
pub fn note(what: &str) {
    tracing::error!(error = what, "internal error: what was answered before stays; please report it");
    let mut faults = lock();
    faults.count += 1;
    if faults.different.len() < REMEMBERED && !faults.different.iter().any(|known| known == what) {
        faults.different.push(what.to_owned());
    }
}

/// Reports panics from now on, in the format of the log. Threads that answer queries catch theirs and count them, so
/// those are only logged.
pub fn catch_panics() {
    let before = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        let what = described(panic);
        if !tracing::dispatcher::has_been_set() {
            // Nobody reads a log that does not exist.
            before(panic);
        }
        if thread::current().name().is_some_and(mcdns_serve::is_answering_thread) {
            tracing::error!(error = what, "a query was lost to a panic; please report it");
        } else {
            note(&what);
        }
    }));
}

/// Runs `work`, and returns `None` if it panics. The panic hook has reported the fault.
pub(crate) fn survive<T>(work: impl FnOnce() -> T) -> Option<T> {
    panic::catch_unwind(AssertUnwindSafe(work)).ok()
}

fn described(panic: &PanicHookInfo<'_>) -> String {
    let message = panic.payload_as_str().unwrap_or("no message");
    let place = panic.location().map_or_else(|| "an unknown place".to_owned(), ToString::to_string);
    format!("panic at {place}: {}", said(message))
}

fn lock() -> MutexGuard<'static, Faults> {
    FAULTS.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_in_the_background_is_remembered_and_one_of_an_answering_thread_is_not() {
        catch_panics();
        for name in ["reader", "udp-0"] {
            let thread = thread::Builder::new().name(name.to_owned()).spawn(move || panic!("{name}\nis lost"));
            assert!(thread.expect("a thread").join().is_err());
        }
        let faults = all();
        let told: Vec<&String> = faults.different.iter().filter(|fault| fault.ends_with("is lost")).collect();
        assert_eq!(told.len(), 1, "{faults:?}");
        assert!(told[0].starts_with("panic at src/runtime/faults.rs:") && told[0].contains("reader"), "{told:?}");
        assert!(survive(|| panic!("lost")).is_none() && survive(|| ()).is_some());
        note(told[0]);
        let after = all();
        assert!(after.count > faults.count && after.different.len() > faults.different.len());
    }
}
