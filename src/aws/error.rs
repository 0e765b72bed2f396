//! Errors that say how to correct them, and how to find them among the causes of an SDK error.

use std::{error::Error, fmt, io, iter};

use mcdns_model::check::{causes, said};

/// A mistake in the setup, with its remedy.
#[derive(Debug)]
pub(crate) struct SetupError(pub(crate) String);

impl fmt::Display for SetupError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Error for SetupError {}

/// Formats an error of the SDK. A mistake in the setup is shown without the layers that the SDK puts around it.
pub fn describe(error: &(dyn Error + 'static)) -> String {
    find::<SetupError>(error).map_or_else(|| causes(error), |found| said(&found.0))
}

/// Returns the first error of type `T` among an error and its causes.
pub(crate) fn find<'a, T: Error + 'static>(error: &'a (dyn Error + 'static)) -> Option<&'a T> {
    iter::successors(Some(error), |&error| cause(error)).find_map(|error| error.downcast_ref::<T>())
}

/// Unlike [`Error::source`], this does not skip the error that an [`io::Error`] wraps.
fn cause<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a (dyn Error + 'static)> {
    match error.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
        Some(wrapped) => Some(wrapped),
        None => error.source(),
    }
}
