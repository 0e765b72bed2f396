//! The additions to `mcdns_api`.

use mcdns_api::report::SiteReportSpec;
use schemars::JsonSchema;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::fmt::Debug;
use crate::is;

const _: &str = mcdns_api::report::API_VERSION;

const _: &str = mcdns_api::report::KIND;

const _: &str = mcdns_api::report::PLURAL;

fn fields_site_report_spec(x: &SiteReportSpec) { is::<String>(&x.data); is::<i64>(&x.format); is::<i64>(&x.sequence); is::<String>(&x.summary); }
const _: fn(Value) -> SiteReportSpec = SiteReportSpec::parse;
implements!(SiteReportSpec: Clone + Debug + Default + DeserializeOwned + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);

const _: fn(&str) -> String = mcdns_api::report::path;
