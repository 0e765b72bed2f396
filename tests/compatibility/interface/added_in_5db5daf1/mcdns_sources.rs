//! The additions to `mcdns_sources`.

use mcdns_config::DnssecSettings;
use mcdns_core::dns::OwnerName;
use mcdns_sources::kubernetes::Handle;
use mcdns_sources::master_file::Reading;
use std::collections::BTreeMap;
use std::path::Path;

fn call_handle_renew_health(a0: &Handle) -> impl Future<Output = ()> + Send + use<> { Handle::renew_health(a0) }

const _: fn(&Path, Option<&OwnerName>, &BTreeMap<OwnerName, DnssecSettings>) -> Reading = mcdns_sources::master_file::read_with;
