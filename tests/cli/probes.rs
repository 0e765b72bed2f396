//! Health checks in a running program.
