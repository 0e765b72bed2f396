//! The kinds of Karmada.

use crate::objects::ResourceType;

pub(super) static ROWS: &[ResourceType] = &[];
