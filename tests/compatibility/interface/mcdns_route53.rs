//! The public items of `mcdns_route53`.

use mcdns_core::dns::OwnerName;
use mcdns_core::plan::ManagerId;
use mcdns_publish::{Overlap, Publisher};
use serde_json::Value;
use std::sync::Arc;

const _: [(&str, &str); 20] = mcdns_route53::SETTINGS_HELP;
const _: fn(&Value, &Value) -> Overlap = mcdns_route53::overlap;
const _: fn(&str, &[OwnerName], &ManagerId, &Value) -> Result<Arc<dyn Publisher>, Vec<String>> = mcdns_route53::publisher;
