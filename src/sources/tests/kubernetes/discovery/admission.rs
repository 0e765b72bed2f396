//! Admission and holds of discovered names.
