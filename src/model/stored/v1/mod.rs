//! The types whose JSON is the first stored format. None may change; a newer field goes into `StoredObject`.

mod convert;
mod envelope;
mod markers;
mod objects;
mod policies;
mod records;

pub(crate) use self::{envelope::*, markers::*, objects::*, policies::*, records::*};
