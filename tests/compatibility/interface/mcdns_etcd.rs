//! The public items of `mcdns_etcd`.

use mcdns_core::dns::OwnerName;
use mcdns_core::plan::ManagerId;
use mcdns_etcd::Etcd;
use mcdns_publish::{Overlap, Publisher};
use serde_json::Value;
use std::fmt::Debug;
use std::sync::Arc;

const _: fn(&str, &[OwnerName], &ManagerId, &Value) -> Result<Etcd, Vec<String>> = Etcd::new;
implements!(Etcd: Clone + Debug + Publisher + Send + Sync);

const _: [(&str, &str); 15] = mcdns_etcd::SETTINGS_HELP;
const _: fn(&Value, &Value) -> Overlap = mcdns_etcd::overlap;
const _: fn(&str, &[OwnerName], &ManagerId, &Value) -> Result<Arc<dyn Publisher>, Vec<String>> = mcdns_etcd::publisher;
