//! The public items that release 5db5daf1 added.

#[rustfmt::skip]
mod mcdns;
#[rustfmt::skip]
mod mcdns_admin;
#[rustfmt::skip]
mod mcdns_api;
#[rustfmt::skip]
mod mcdns_authority;
#[rustfmt::skip]
mod mcdns_catalog;
#[rustfmt::skip]
mod mcdns_config;
#[rustfmt::skip]
mod mcdns_control;
#[rustfmt::skip]
mod mcdns_core;
#[rustfmt::skip]
mod mcdns_publish;
#[rustfmt::skip]
mod mcdns_route53;
#[rustfmt::skip]
mod mcdns_runtime;
#[rustfmt::skip]
mod mcdns_serve;
#[rustfmt::skip]
mod mcdns_sources;
#[rustfmt::skip]
mod mcdns_webhook;
#[rustfmt::skip]
mod with_hidden_types;

/// Overrides the provided items that this release added to each trait.
#[derive(Debug, Clone, Default)]
struct Extended;
