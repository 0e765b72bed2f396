//! A restore of the host from a backup.
