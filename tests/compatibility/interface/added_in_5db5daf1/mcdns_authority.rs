//! The additions to `mcdns_authority`.

use mcdns_authority::{ActionError, DynamicZone, SignedZone};
use std::error::Error;
use std::fmt::{Debug, Display};
use crate::is;

fn match_action_error(this: &ActionError) { match this {
    ActionError::Refused(a0) => { is::<String>(a0); }
    ActionError::Store(a0) => { is::<String>(a0); }
    _ => {}
} }
implements!(ActionError: Debug + Display + Error + Send + Sync);

const _: fn(&DynamicZone, &str) -> Option<Vec<String>> = DynamicZone::held;
fn call_dynamic_zone_release(a0: &DynamicZone, a1: &str) -> impl Future<Output = Result<(), ActionError>> + Send { DynamicZone::release(a0, a1) }

const _: fn(&SignedZone) -> Result<(), ActionError> = SignedZone::require_coordinator;
fn call_signed_zone_new_key(a0: &SignedZone) -> impl Future<Output = Result<(), ActionError>> + Send { SignedZone::new_key(a0) }
fn call_signed_zone_adopt(a0: &SignedZone) -> impl Future<Output = Result<(), ActionError>> + Send { SignedZone::adopt(a0) }
