//! Discovered names on real API servers.
