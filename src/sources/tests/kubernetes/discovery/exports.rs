//! The source `serviceExports`.
