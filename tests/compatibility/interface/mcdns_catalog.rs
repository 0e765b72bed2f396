//! The public items of `mcdns_catalog`.

use mcdns_catalog::{Catalog, Note, Published};
use mcdns_core::answer::{AuthoritativeZone, OtherZone, PatchError, ZoneSigner};
use mcdns_core::check::Finding;
use mcdns_core::check::zone::ZoneContents;
use mcdns_core::clients::ClientMap;
use mcdns_core::dns::{OwnerName, Serial};
use mcdns_core::model::Timestamp;
use mcdns_core::records::{Engine, Update};
use mcdns_serve::SnapshotStore;
use mcdns_state::{Recovered, Serials, StateDirectory, StateWarning};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;
use crate::is;

const _: fn(&mut Catalog, Arc<AuthoritativeZone>, &Arc<str>, Note) = Catalog::insert_zone;
const _: fn(&mut Catalog, Box<ZoneContents>, Note) = Catalog::back_up;
const _: fn(&mut Catalog) -> bool = Catalog::save_copies;
fn call_catalog_findings(a0: &Catalog) -> impl Iterator<Item = &Finding> { Catalog::findings(a0) }
const _: fn(&mut Catalog, &mut Engine, Vec<(String, Option<Published>)>, Timestamp) -> Result<(), PatchError> = Catalog::see_published;
const _: fn(&mut Catalog, &Engine, Timestamp) -> Vec<(String, Published)> = Catalog::take_due_serials;
const _: fn(&Catalog, Timestamp) -> Option<Timestamp> = Catalog::next_serial_due;
fn call_catalog_diverged(a0: &Catalog, a1: Timestamp) -> impl Iterator<Item = &OwnerName> { Catalog::diverged(a0, a1) }
const _: fn(&Catalog, Timestamp) -> Option<Timestamp> = Catalog::next_divergence;
const _: fn(Arc<SnapshotStore>, bool) -> Catalog = Catalog::new;
const _: fn(&mut Catalog, Arc<StateDirectory>, &mut Recovered) = Catalog::recover;
const _: fn(&mut Catalog) = Catalog::detach;
const _: fn(&mut Catalog, Arc<StateDirectory>, Arc<Serials>) = Catalog::attach;
const _: fn(&Catalog, &Engine) -> bool = Catalog::lags;
const _: fn(&mut Catalog, &mut Engine, &mut Update, bool, Timestamp) -> Result<(), PatchError> = Catalog::commit;
const _: fn(&mut Catalog, &mut Engine, Vec<Arc<dyn OtherZone>>) = Catalog::set_external_zones;
const _: fn(&mut Catalog, OwnerName, Arc<dyn ZoneSigner>) = Catalog::set_signer;
const _: fn(&Catalog) -> &Arc<ClientMap> = Catalog::clients;
const _: fn(&mut Catalog, ClientMap, bool) = Catalog::set_clients;
const _: fn(&Catalog) -> bool = Catalog::has_external_zones;
const _: fn(&mut Catalog, &mut Engine) = Catalog::set_complete;
const _: fn(&Catalog) -> bool = Catalog::is_incomplete;
const _: fn(&Catalog) -> &Arc<SnapshotStore> = Catalog::store;
const _: fn(&mut Catalog, &mut Engine) = Catalog::serve;
implements!(Catalog: Debug + Send + Sync);

fn same_note(x: &Note) { is::<(String, Value)>(x); }

fn construct_published(serial: Serial, digest: u128) -> Published { Published { serial, digest } }
const _: fn(&Published) -> String = Published::digest_text;
implements!(Published: Clone + Copy + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

const _: fn(&StateWarning) = mcdns_catalog::log_ignored;
const _: fn(&StateDirectory, &OwnerName) -> Option<(Arc<AuthoritativeZone>, u128)> = mcdns_catalog::read_copy;
fn call_read_note<T: DeserializeOwned>(a0: &BTreeMap<String, Value>, a1: &str) -> Option<T> { mcdns_catalog::read_note::<T>(a0, a1) }
const _: fn(Timestamp) -> u32 = mcdns_catalog::unix_seconds;
