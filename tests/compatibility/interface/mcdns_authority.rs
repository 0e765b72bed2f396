//! The public items of `mcdns_authority`.

use futures::future::BoxFuture;
use kube::Client;
use mcdns_authority::{Authority, DnssecStatus, DynamicZone, KeyStatus, NoStorage, Phase, RolloverError, RolloverStatus, SignedZone};
use mcdns_config::{KeyType, Settings};
use mcdns_core::dns::OwnerName;
use mcdns_runtime::{RuntimeHandle, Setup};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::error::Error;
use std::fmt::{Debug, Display};
use std::sync::Arc;
use utoipa::ToSchema;
use crate::is;

fn construct_authority(dynamic: BTreeMap<OwnerName, Arc<DynamicZone>>, signed: BTreeMap<OwnerName, Arc<SignedZone>>) -> Authority { Authority { dynamic, signed } }
const _: fn(&Settings, Option<&Client>, &RuntimeHandle, &mut Setup) -> Result<(Authority, Vec<BoxFuture<'static, ()>>), NoStorage> = Authority::open;
implements!(Authority: Debug + Default + Send + Sync);

fn construct_dnssec_status(zone: String, storage: String, keys: Vec<KeyStatus>, ds: Option<String>, rollover: Option<RolloverStatus>, summary: String, problem: Option<String>) -> DnssecStatus { DnssecStatus { zone, storage, keys, ds, rollover, summary, problem } }
implements!(DnssecStatus: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

const _: usize = DynamicZone::MAX_BYTES;
const _: fn(&DynamicZone) -> BTreeMap<u16, u64> = DynamicZone::counts;
const _: fn(&DynamicZone) -> usize = DynamicZone::bytes;
const _: fn(&DynamicZone) -> bool = DynamicZone::is_readable;
implements!(DynamicZone: Debug + Send + Sync);

fn construct_key_status(tag: u16, algorithm: KeyType, created: String, dnskey: String, ds: String) -> KeyStatus { KeyStatus { tag, algorithm, created, dnskey, ds } }
implements!(KeyStatus: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

implements!(NoStorage: Debug + Display + Error + Send + Sync);

fn match_phase(this: &Phase) { match this { Phase::Publishing | Phase::AwaitingDs | Phase::Retiring => {} } }
implements!(Phase: Clone + Copy + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

fn match_rollover_error(this: &RolloverError) { match this {
    RolloverError::InProgress | RolloverError::ReadOnly => {}
    RolloverError::Store(a0) => { is::<String>(a0); }
} }
implements!(RolloverError: Debug + Display + Error + Send + Sync);

fn construct_rollover_status(phase: Phase, started: u64, until: Option<u64>) -> RolloverStatus { RolloverStatus { phase, started, until } }
implements!(RolloverStatus: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);

const _: fn(&SignedZone) -> DnssecStatus = SignedZone::status;
const _: fn(&SignedZone) -> &str = SignedZone::secret_name;
const _: fn(&SignedZone) -> u64 = SignedZone::signatures;
const _: fn(&SignedZone) -> bool = SignedZone::is_readable;
fn call_signed_zone_start_rollover(a0: &SignedZone) -> impl Future<Output = Result<(), RolloverError>> + Send { SignedZone::start_rollover(a0) }
implements!(SignedZone: Debug + Send + Sync);
