//! The etcd publisher against a real etcd.

mod battery;
mod outage;
