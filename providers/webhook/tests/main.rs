//! Tests the publisher against strict and faulty in-process webhook providers.

mod clouds;
mod conformance;
mod failures;
mod flatten;
mod lease;
mod proxied;
mod replacements;
mod routing;
