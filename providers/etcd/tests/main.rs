//! The etcd publisher against a real etcd.

mod battery;
mod etcd;
mod outage;
