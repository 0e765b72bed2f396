//! Integration tests of record data.

mod record_types;
mod samples;
