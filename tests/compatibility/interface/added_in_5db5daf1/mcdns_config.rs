//! The additions to `mcdns_config`.

use mcdns_config::{Setting, Settings, SiteSettings};
use mcdns_core::dns::OwnerName;
use std::fmt::Debug;
use crate::is;

fn fields_settings(x: &Settings) { is::<SiteSettings>(&x.site); }
fn call_settings_publisher_view<'s>(a0: &'s Settings, a1: &str) -> Option<&'s str> { Settings::publisher_view(a0, a1) }
fn call_settings_delegated_zones<'s>(a0: &'s Settings, a1: &str) -> &'s [OwnerName] { Settings::delegated_zones(a0, a1) }
const _: fn(&Settings) -> bool = Settings::is_agent;

fn same_site_settings(x: &mcdns::settings::SiteSettings) { is::<SiteSettings>(x); }
fn fields_site_settings(x: &SiteSettings) { is::<Setting<Option<String>>>(&x.name); is::<Setting<bool>>(&x.join); }
implements!(SiteSettings: Clone + Debug + Eq + PartialEq + Send + Sync);
