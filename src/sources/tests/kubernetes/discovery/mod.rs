//! Tests of the discovery sources, from Kubernetes objects to DNS answers.

mod admission;
mod annotations;
mod cluster_set;
mod directories;
mod exports;
mod fixture;
mod flomesh;
mod gateway;
mod holds;
mod hops;
mod hostnames;
mod ingresses;
mod inventories;
mod karmada;
mod labels;
mod nacos;
mod node_ports;
mod own_targets;
mod policies;
mod proxies;
mod replaced_load_balancers;
mod routers;
mod sharing;
mod suite;
mod view_annotation;
mod views;
