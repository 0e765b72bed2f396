//! The kinds of the MCS API.

use crate::objects::ResourceType;

pub(super) static ROWS: &[ResourceType] = &[];
