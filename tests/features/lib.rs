//! Gives `cargo run`, `cargo test` and `cargo test -p CRATE` the same features, so that they share one build.
//!
//! Cargo enables only the features that the selected packages ask for, and rebuilds a crate and all its dependents when
//! that set changes. This empty crate asks for the union. It is a default member of the workspace, and a dev-dependency
//! of the other crates. `cargo xtask test --only features` reports what its manifest lacks.
//!
//! `cargo install`, `cargo build -p mcdns` and users of the library crates do not select it, and get no test features.
