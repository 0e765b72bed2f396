//! The source `annotations`.
