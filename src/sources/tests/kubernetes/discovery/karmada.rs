//! The source `karmada`.
