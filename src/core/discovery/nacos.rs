//! The adapter of Nacos.

use serde::{Deserialize, Serialize};

use super::view::View;
use crate::model::Timestamp;

/// An object of Nacos.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum NacosFact {}

pub(super) fn derive(_: &mut View<'_>, fact: &NacosFact) {
    match *fact {}
}

pub(super) fn carry_over(new: &NacosFact, _: &NacosFact, _: Option<Timestamp>) -> Option<NacosFact> {
    match *new {}
}
