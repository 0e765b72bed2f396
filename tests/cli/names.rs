//! Ownership, admission and likely mistakes in names.
