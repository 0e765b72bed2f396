//! The adapter of the MCS API.

use serde::{Deserialize, Serialize};

use super::view::View;

/// An object of the MCS API.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum McsFact {}

pub(super) fn derive(_: &mut View<'_>, fact: &McsFact) {
    match *fact {}
}
