//! The public items of `mcdns_skydns`.

use mcdns_core::answer::OtherZone;
use mcdns_core::dns::{NameError, OwnerName, RecordType, Serial};
use mcdns_skydns::{Fault, KeyError, Keys, Lease, LeaseLimits, NetworkError, Prefix, Revision, Service, SkyDnsZone, Target, ValueError};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::error::Error;
use std::fmt::{Debug, Display};
use crate::is;

fn match_fault(this: &Fault) { match this {
    Fault::Key(a0) => { is::<KeyError>(a0); }
    Fault::Value(a0) => { is::<ValueError>(a0); }
    Fault::Host { host, source } => { is::<String>(host); is::<NameError>(source); }
} }
implements!(Fault: Clone + Debug + Display + Eq + Error + From<KeyError> + From<ValueError> + PartialEq + Send + Sync);

fn match_key_error(this: &KeyError) { match this {
    KeyError::OutsidePrefix => {}
    KeyError::NoName(a0) => { is::<NameError>(a0); }
} }
implements!(KeyError: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync);

const _: fn(Prefix) -> Keys = Keys::new;
const _: fn(&Keys) -> &Prefix = Keys::prefix;
const _: fn(&Keys) -> usize = Keys::len;
const _: fn(&Keys) -> bool = Keys::is_empty;
const _: fn(&mut Keys, &[u8], &[u8], Revision, Lease) -> Option<Fault> = Keys::put;
const _: fn(&mut Keys, &[u8], Revision) -> bool = Keys::delete;
const _: fn(&mut Keys, Lease, Option<u64>) = Keys::set_lease;
const _: fn(&Keys, Lease) -> Option<u64> = Keys::lease_end;
fn call_keys_get<'this>(a0: &'this Keys, a1: &[u8]) -> Option<(&'this [u8], Revision, Lease)> { Keys::get(a0, a1) }
fn call_keys_visit<'a>(a0: &'a Keys, a1: &mut impl FnMut(&'a [u8], &'a [u8], Revision, Lease)) { Keys::visit(a0, a1) }
implements!(Keys: Clone + Debug + Default + Send + Sync);

fn same_lease(x: &Lease) { is::<i64>(x); }

fn construct_lease_limits(least: u32, greatest: u32) -> LeaseLimits { LeaseLimits { least, greatest } }
implements!(LeaseLimits: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);

implements!(NetworkError: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync);

const _: fn(&str) -> Prefix = Prefix::new;
const _: fn(&Prefix) -> &[u8] = Prefix::as_bytes;
const _: fn(&Prefix) -> Vec<u8> = Prefix::range;
const _: fn(&Prefix, &OwnerName) -> Option<Vec<u8>> = Prefix::key;
const _: fn(&Prefix, &OwnerName, &Target<'_>) -> Option<Vec<u8>> = Prefix::target_key;
const _: fn(&Prefix, &OwnerName, &str) -> Option<(Vec<u8>, Vec<u8>)> = Prefix::targets;
const _: fn(&Prefix, &[u8]) -> Result<OwnerName, KeyError> = Prefix::name;
const _: fn(&Prefix, &[u8], &Service) -> Result<OwnerName, KeyError> = Prefix::owner;
implements!(Prefix: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn same_revision(x: &Revision) { is::<i64>(x); }

fn construct_service(host: String, port: i64, priority: i64, weight: i64, text: String, mail: bool, ttl: u32, targetstrip: i64, group: String, owner: String, cluster: String) -> Service { Service { host, port, priority, weight, text, mail, ttl, targetstrip, group, owner, cluster } }
const _: fn(&[u8]) -> Result<Service, ValueError> = Service::decode;
const _: fn(&Service) -> String = Service::encode;
implements!(Service: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

const _: fn(&OwnerName, Keys, Serial, LeaseLimits) -> Result<SkyDnsZone, NameError> = SkyDnsZone::new;
const _: fn(&OwnerName, Serial, LeaseLimits) -> Result<SkyDnsZone, NameError> = SkyDnsZone::unread;
const _: fn(&SkyDnsZone, Keys, Serial) -> SkyDnsZone = SkyDnsZone::with_keys;
const _: fn(&SkyDnsZone) -> Option<&Keys> = SkyDnsZone::keys;
implements!(SkyDnsZone: Clone + Debug + OtherZone + Send + Sync);

fn construct_target<'a>(record_type: RecordType, target: &'a str, cluster: &'a str, manager: &'a str) -> Target<'a> { Target { record_type, target, cluster, manager } }
fn call_target_label<'x>(a0: &Target<'x>) -> String { <Target<'x>>::label(a0) }
fn traits_target<'r, 'a>(x: &'r Target<'a>) -> &'r (impl Clone + Copy + Debug + Eq + PartialEq + Send + Sync) { x }

fn match_value_error(this: &ValueError) { match this {
    ValueError::TooLong(a0) => { is::<usize>(a0); }
    ValueError::NoService(a0) => { is::<String>(a0); }
} }
implements!(ValueError: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync);

const _: fn(&str) -> String = mcdns_skydns::federation_label;
const _: fn(&[u8]) -> bool = mcdns_skydns::is_target_label;
const _: fn(&str) -> Option<Result<Vec<OwnerName>, NetworkError>> = mcdns_skydns::reverse_zones;
const _: fn(&str) -> Vec<u8> = mcdns_skydns::text_rdata;
