//! The public items of `mcdns_memory`.

use mcdns_core::dns::OwnerName;
use mcdns_core::plan::{ManagerId, RecordSet};
use mcdns_memory::{Fault, Memory, Store};
use mcdns_publish::{Capabilities, PublishError, Publisher};
use mcdns_publish::ownership::TxtRegistry;
use std::collections::BTreeMap;
use std::fmt::Debug;
use crate::is;

fn match_fault(this: &Fault) { match this {
    Fault::Crash | Fault::Half | Fault::Lie => {}
    Fault::Fails(a0) => { is::<PublishError>(a0); }
} }
const _: fn() -> Fault = Fault::throttled;
const _: fn() -> Fault = Fault::unavailable;
implements!(Fault: Clone + Debug + Eq + PartialEq + Send + Sync);

const _: fn(&str, ManagerId, Store) -> Memory = Memory::new;
const _: fn(&str, TxtRegistry, Store) -> Memory = Memory::with_registry;
const _: fn(Memory, Capabilities) -> Memory = Memory::with_capabilities;
implements!(Memory: Debug + Publisher + Send + Sync);

fn call_store_new(a0: impl IntoIterator<Item = OwnerName>) -> Store { Store::new(a0) }
const _: fn(&Store, &OwnerName) -> BTreeMap<OwnerName, Vec<RecordSet>> = Store::sets;
const _: fn(&Store, &OwnerName, OwnerName, RecordSet) = Store::put;
const _: fn(&Store, &OwnerName, &OwnerName) = Store::take;
const _: fn(&Store) -> usize = Store::calls;
const _: fn(&Store) -> usize = Store::writes;
const _: fn(&Store, usize, Fault) = Store::fail;
const _: fn(&Store, &OwnerName, Option<&str>) = Store::poison;
const _: fn(&Store, &OwnerName, bool) = Store::ignore;
implements!(Store: Clone + Debug + Default + Send + Sync);
