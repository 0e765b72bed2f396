//! The source `flomesh`.
