//! The released methods that have successors.

#![allow(deprecated, reason = "this module implements the released interface")]

use mcdns_engine::{Engine, compat::Update};
use mcdns_model::compat::Diagnostic;

use crate::{Limitation, Publishing};

impl Publishing {
    /// Like [`Publishing::note_update`].
    pub fn observed(&self, engine: &Engine, update: &Update) {
        self.note_update(engine, &update.into());
    }
}

impl Limitation {
    /// Like [`Limitation::diagnostic`].
    pub fn finding(&self) -> Diagnostic {
        (&self.diagnostic()).into()
    }
}
