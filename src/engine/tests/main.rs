//! Integration tests of the engine.
//!
//! `status_table` and `endpoint_table` compare it with KubeFed v0.6.1. Cases `s1` to `s16` cover statuses (`s7` is about
//! labels, and is tested in `mcdns-sources`). Cases `d1` to `d20` cover inputs that KubeFed has no test for, and KubeFed's
//! own unit tests keep their names. A comment that begins with "Changed" marks an intended difference.

mod accounting;
mod admission;
mod assignments;
mod check_reviews;
mod conflicts;
mod cordons;
mod costs;
mod domain_edits;
mod endpoint_table;
mod federation;
mod foreign;
mod generators;
mod holders;
mod holds;
mod mistakes;
mod next_steps;
mod ownership;
mod properties;
mod routing;
mod status_table;
mod traffic;
mod wanted;
mod zones_of_domains;
