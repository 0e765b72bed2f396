//! The adapter of Karmada.

use serde::{Deserialize, Serialize};

use super::view::View;
use crate::model::Timestamp;

/// An object of Karmada.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum KarmadaFact {}

pub(super) fn derive(_: &mut View<'_>, fact: &KarmadaFact) {
    match *fact {}
}

pub(super) fn carry_over(new: &KarmadaFact, _: &KarmadaFact, _: Option<Timestamp>) -> Option<KarmadaFact> {
    match *new {}
}
