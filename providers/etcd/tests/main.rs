//! The etcd publisher against a real etcd.

mod conformance;
mod outage;
