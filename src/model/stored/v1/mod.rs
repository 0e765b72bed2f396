//! The types whose JSON is the stored format. They are released too, so none can gain a field, and `compat` re-exports
//! them.

mod convert;
mod envelope;
mod markers;
mod objects;
mod policies;
mod records;

pub use self::{convert::*, envelope::*, markers::*, objects::*, policies::*, records::*};
