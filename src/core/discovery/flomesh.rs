//! The adapter of ErieCanal and FSM.

use serde::{Deserialize, Serialize};

use super::view::View;

/// An object of ErieCanal and FSM.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FlomeshFact {}

pub(super) fn derive(_: &mut View<'_>, fact: &FlomeshFact) {
    match *fact {}
}
