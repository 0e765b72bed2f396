//! The additions to `mcdns_catalog`.

use mcdns_catalog::Catalog;
use mcdns_core::dns::OwnerName;
use mcdns_core::records::Engine;
use std::collections::BTreeSet;

const _: fn(&mut Catalog, bool) = Catalog::set_has_unknown_names;
const _: fn(&Catalog, bool) = Catalog::hold_local_transfers;
const _: fn(&mut Catalog, &mut Engine, BTreeSet<OwnerName>) = Catalog::set_incomplete_zones;
