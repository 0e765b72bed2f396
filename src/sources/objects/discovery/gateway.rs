//! The kinds of the Gateway API.

use crate::objects::ResourceType;

pub(super) static ROWS: &[ResourceType] = &[];
