//! The Route 53 publisher against an in-process Route 53.

#![allow(deprecated, reason = "the tests cover the released interface too")]

mod battery;
mod calls;
mod common;
mod delegation;
mod health_checks;
mod lease;
mod levels;
mod partial;
mod policies;
mod quotas;
mod records;
mod refusals;
mod routing;
mod zones;
