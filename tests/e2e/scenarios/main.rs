//! Scenarios on real API servers. Each has a world to itself and says in its name what must be so.

#![allow(clippy::panic, reason = "a test fails by a panic")]

mod admin;
mod admission;
mod changes;
mod cluster_set;
mod common;
mod discovery;
mod dnssec;
mod domains;
mod external_dns;
mod faults;
mod first_name;
mod guides;
mod harness;
mod holds;
mod host_return;
mod install;
mod inventories;
mod karmada;
mod kubefed;
mod linking;
mod members;
mod outages;
mod proxies;
mod publishing;
mod refusals;
mod region_loss;
mod registries;
mod replicas;
mod reports;
mod restore;
mod routes;
mod site_configuration;
mod site_operations;
mod site_transport;
mod sources;
mod tokens;
mod traces;
mod traffic;
mod traffic_guides;
mod traffic_objects;
mod tutorials;
mod updates;
mod versions;
mod webhook;
