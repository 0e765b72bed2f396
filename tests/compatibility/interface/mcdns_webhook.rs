//! The public items of `mcdns_webhook`.

use mcdns_core::dns::OwnerName;
use mcdns_core::plan::ManagerId;
use mcdns_publish::{Overlap, Publisher};
use mcdns_webhook::Webhook;
use serde_json::Value;
use std::fmt::Debug;
use std::sync::Arc;

const _: [(&str, &str); 5] = mcdns_webhook::SETTINGS_HELP;

const _: fn(&str, &[OwnerName], &ManagerId, &Value) -> Result<Webhook, Vec<String>> = Webhook::new;
implements!(Webhook: Debug + Publisher + Send + Sync);

const _: fn(&Value, &Value) -> Overlap = mcdns_webhook::overlap;
const _: fn(&str, &[OwnerName], &ManagerId, &Value) -> Result<Arc<dyn Publisher>, Vec<String>> = mcdns_webhook::publisher;
