//! What `mcdns plan` plans and skips.
