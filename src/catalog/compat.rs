//! Methods that earlier versions of this crate have published. They are kept for compatibility, and only call their
//! successors, which new code should use.

#![allow(deprecated, reason = "this module implements the released interface")]

use std::{mem::take, sync::Arc};

use mcdns_answer::PatchError;
use mcdns_engine::{Engine, compat::Update};
use mcdns_model::Timestamp;
use mcdns_state::{Recovered, StateDirectory, internal};

use crate::Catalog;

impl Catalog {
    /// Like [`Catalog::recover_from`], with the earlier form of `Recovered`.
    pub fn recover(&mut self, state: Arc<StateDirectory>, recovered: &mut Recovered) {
        let notes = take(&mut recovered.notes);
        let differences = take(&mut recovered.differences);
        let serials = recovered.serials.clone();
        let history = recovered.history.clone();
        let mut successor = internal::Recovered { objects: Vec::new(), notes, serials, history, differences };
        self.recover_from(state, &mut successor);
        recovered.notes = successor.notes;
        recovered.differences = successor.differences;
    }

    /// Like [`Catalog::commit_update`], with the earlier form of `Update`.
    pub fn commit(
        &mut self,
        engine: &mut Engine,
        update: &mut Update,
        lag: bool,
        now: Timestamp,
    ) -> Result<(), PatchError> {
        let mut successor = (&*update).into();
        let result = self.commit_update(engine, &mut successor, lag, now);
        *update = successor.into();
        result
    }
}
