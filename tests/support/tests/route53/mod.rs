//! Tests of the fake Route 53 through the AWS SDK.

mod changes;
mod client;
mod service;
