//! The source `nacos`.
