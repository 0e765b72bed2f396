//! Members from other inventories.
