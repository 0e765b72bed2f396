//! The kinds of ErieCanal and FSM.

use crate::objects::ResourceType;

pub(super) static ROWS: &[ResourceType] = &[];
