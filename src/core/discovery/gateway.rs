//! The adapter of the Gateway API.

use serde::{Deserialize, Serialize};

use super::view::View;
use crate::model::Timestamp;

/// An object of the Gateway API.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum GatewayFact {}

pub(super) fn derive(_: &mut View<'_>, fact: &GatewayFact) {
    match *fact {}
}

pub(super) fn carry_over(new: &GatewayFact, _: &GatewayFact, _: Option<Timestamp>) -> Option<GatewayFact> {
    match *new {}
}
