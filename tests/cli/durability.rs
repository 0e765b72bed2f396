//! Acknowledged writes, damaged state and hostile HTTP clients.
