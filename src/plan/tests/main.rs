//! Integration tests of plans.

mod plans;
