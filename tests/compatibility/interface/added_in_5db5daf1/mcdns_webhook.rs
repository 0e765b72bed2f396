//! The additions to `mcdns_webhook`.

const _: fn() -> Vec<(&'static str, &'static str)> = mcdns_webhook::settings_help;
