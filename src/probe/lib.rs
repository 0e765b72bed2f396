//! Health checks of addresses.
