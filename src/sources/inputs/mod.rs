//! Implementations of [`mcdns_runtime::Source`]. Each `launch` returns the source with its first event.
//!
//! To read another system:
//!
//! 1. Implement `Source` here, following `skydns.rs`. Report a gap until everything is read, or mcdns will answer
//!    NXDOMAIN for the source's names and delete them.
//! 2. Declare its settings in `src/config/schema.rs` and `src/config/lib.rs`.
//! 3. Open it in `add_sources` in `src/daemon/sources.rs`, and pass it its saved objects.

mod addresses;
pub(crate) mod contexts;
mod directory;
pub(crate) mod geoip;
mod kubernetes;
mod nacos;
mod skydns;
mod static_records;
mod webhook;
mod zones;

use std::error::Error;

use mcdns_model::check::{HasHelp, Help};

pub use addresses::{HostNames, HostsSource, ResolverSource, hosts_file};
pub use directory::{DirectorySource, directory_options};
pub use geoip::ClientSource;
pub use kubernetes::KubernetesSource;
pub use nacos::NacosSource;
pub use skydns::SkyDnsSource;
pub use static_records::StaticRecords;
pub use webhook::{EndpointStore, WebhookSource, WebhookStorage};
pub use zones::ZoneSource;

/// How many batches of one source may wait for the runtime. A queued batch cannot be updated, and delays every later
/// change by one step, whereas a source that waits merges its changes. One batch keeps the runtime busy.
const QUEUE: usize = 1;

/// Why a source cannot be opened.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct OpenError {
    message: String,
    help: Option<&'static str>,
    source: Box<dyn Error + Send + Sync>,
}

impl HasHelp for OpenError {
    fn helps(&self) -> Vec<Help> {
        Vec::from_iter(self.help.map(Help::from))
    }
}

pub(crate) fn context<E: Error + Send + Sync + 'static>(message: impl Into<String>) -> impl FnOnce(E) -> OpenError {
    |error| OpenError { message: message.into(), help: None, source: Box::new(error) }
}
