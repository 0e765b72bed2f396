//! The additions to `mcdns_route53`.

use serde_json::Value;

const _: fn(&Value, &Value) -> bool = mcdns_route53::may_share_zone;

const _: fn() -> Vec<(&'static str, &'static str)> = mcdns_route53::settings_help;
