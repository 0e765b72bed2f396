//! Where a client is.
