//! Publishes to a primary name server by dynamic update (RFC 2136), over TCP with TSIG.
//!
//! A zone is read by AXFR. Changes take two UPDATE messages. The first replaces the RRsets and their TXT ownership
//! records, provided that they are unchanged. With linked sites, the *publishing lease* must be unchanged too: a TXT
//! record that says which site may write. The second message has only prerequisites, and verifies the result, because
//! servers ignore some records and still answer NOERROR.

mod apply;
mod child_zones;
mod claim;
mod client;
mod edit;
mod lease;
mod settings;
mod tsig;
mod wire;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use futures::future::BoxFuture;
use mcdns_dns::{OwnerName, RecordType, Ttl, rdata_target};
use mcdns_plan::{CurrentName, CurrentZone, Group, ManagerId, Ownership, RecordSet, Unpublishable};
use mcdns_publish::{
    ApplyReport, Batch, Capabilities, NameLookups, PublishError, Publisher, RoutedName, SettingError, Translation,
    ZoneStore,
    lease::LeaseStore,
    limits::ZoneLimits,
    ownership::{TxtRegistry, ownable_types},
};
use serde_json::Value;

pub use claim::View;
use client::Client;
pub use settings::{HELP as SETTINGS_HELP, overlap};
pub use tsig::{Key, Keys};

/// The maximum number of names in a batch. Such a batch takes only a few messages, so a failover never waits long
/// behind it.
const MAX_GROUPS: usize = 250;
/// The maximum size of one name's records in octets. One message must hold the old and new records, their ownership
/// records, and the old and new value of the publishing lease.
const MAX_GROUP_SIZE: usize = 24_000;

/// Creates the publisher, which connects on first use.
pub fn publisher(
    name: &str,
    zones: &[OwnerName],
    manager: &ManagerId,
    section: &Value,
    keys: Keys,
    view: Option<&View<'_>>,
) -> Result<Arc<dyn Publisher>, Vec<SettingError>> {
    let others = view.into_iter().flat_map(|view| &view.others);
    let mut other_views: Vec<_> = others
        .filter_map(|(apex, section)| Some((apex.clone(), settings::read(section, manager, keys.clone()).ok()?.0)))
        .collect();
    let (client, registry) = settings::read(section, manager, keys)?;
    other_views.retain(|(_, other)| other.server == client.server);
    // The ownership record of a DNAME would lie below it, where no record may be (RFC 6672 section 2.4).
    let types = ownable_types().filter(|one| *one != RecordType::DNAME);
    let capabilities = Capabilities { max_groups: MAX_GROUPS, ..Capabilities::plain(types) };
    let (name, zones, view) = (name.to_owned(), zones.to_vec(), view.map(|view| view.name.to_owned()));
    Ok(Arc::new(Rfc2136 { name, zones, capabilities, registry, client, view, other_views, cache: Mutex::default() }))
}

struct Rfc2136 {
    name: String,
    zones: Vec<OwnerName>,
    capabilities: Capabilities,
    registry: TxtRegistry,
    client: Client,
    view: Option<String>,
    /// The apex and the client of each publisher that writes another view to this server.
    other_views: Vec<(OwnerName, Client)>,
    cache: Mutex<BTreeMap<OwnerName, ZoneCache>>,
}

/// Data about a zone that is cached between calls, mostly from its last transfer.
#[derive(Default)]
struct ZoneCache {
    /// The RRsets of other writers.
    foreign: edit::ForeignSets,
    /// The TXT RRset of the publishing lease, exactly as read. A prerequisite must repeat it, even if it is malformed.
    lease: Option<RecordSet>,
    /// Whether the TXT record that reserves the zone for this publisher's split-horizon view has been verified; see the
    /// `claim` module.
    is_view_claim_verified: bool,
    negative_ttl: Option<Ttl>,
    children: child_zones::ChildZones,
}

impl ZoneCache {
    fn update_foreign_sets(&mut self, current_name: &CurrentName) {
        let foreign = current_name.all_sets().filter(|(_, ownership)| **ownership != Ownership::Ours);
        let foreign: Vec<_> = foreign.map(|(set, ownership)| (set.clone(), ownership.clone())).collect();
        if foreign.is_empty() {
            self.foreign.remove(current_name.group.owner());
        } else {
            self.foreign.insert(current_name.group.owner().clone(), foreign);
        }
    }
}

impl Rfc2136 {
    fn cache(&self) -> MutexGuard<'_, BTreeMap<OwnerName, ZoneCache>> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Publisher for Rfc2136 {
    fn name(&self) -> &str {
        &self.name
    }

    fn capabilities(&self) -> &Capabilities {
        &self.capabilities
    }

    fn translate(&self, name: &RoutedName, _: Option<&CurrentName>) -> Result<Translation, Unpublishable> {
        name.translate_plain(|wanted| {
            if let Some(child) = self.cache().get(&wanted.apex).and_then(|cache| cache.children.above(&wanted.owner))
                && wanted.infrastructure.is_none()
            {
                let why =
                    format!("the server answers from its zone {child}; give that zone a Domain, and add it to `zones`");
                return Err(Unpublishable::occluded(&why));
            }
            let records = wanted.rrsets.iter().flat_map(mcdns_dns::Rrset::data);
            let size: usize = records.map(|data| wire::COMPRESSED_HEAD + data.len()).sum();
            if size > MAX_GROUP_SIZE {
                return Err(Unpublishable::new(format!(
                    "its records have {size} bytes, but an update holds {MAX_GROUP_SIZE}"
                )));
            }
            Ok(Group::of_rrsets(wanted.owner.clone(), &wanted.rrsets))
        })
    }

    fn prepare<'a>(&'a self, apex: &'a OwnerName, names: &'a [RoutedName]) -> BoxFuture<'a, Result<(), PublishError>> {
        let wanted: Vec<_> = names.iter().map(|name| &name.wanted).filter(|one| !one.rrsets.is_empty()).collect();
        self.with_child_zones(apex, |children| children.schedule(&wanted));
        Box::pin(std::future::ready(Ok(())))
    }

    fn lookups(&self) -> Option<&dyn NameLookups> {
        Some(self)
    }

    fn zones(&self) -> BoxFuture<'_, Result<Vec<OwnerName>, PublishError>> {
        Box::pin(std::future::ready(Ok(self.zones.clone())))
    }

    fn store<'a>(&'a self, apex: &'a OwnerName) -> BoxFuture<'a, Result<ZoneStore, PublishError>> {
        Box::pin(async move { Ok(ZoneStore { id: self.client.zone(apex).await?.to_string(), private: false }) })
    }

    fn servers<'a>(&'a self, apex: &'a OwnerName) -> BoxFuture<'a, Result<Option<Vec<OwnerName>>, PublishError>> {
        Box::pin(async move {
            let zone = self.client.zone(apex).await?;
            let response = self.client.query(&zone, RecordType::NS).await?;
            let Some(set) = response.answer(&zone, RecordType::NS) else {
                return Err(self.client.error(apex, "the query for name servers", &response));
            };
            Ok(Some(wire::data(&set).filter_map(|data| rdata_target(RecordType::NS, data)).collect()))
        })
    }

    fn read<'a>(&'a self, apex: &'a OwnerName) -> BoxFuture<'a, Result<CurrentZone, PublishError>> {
        Box::pin(async move {
            let records = self.client.transfer(apex).await?;
            let negative_ttl = records.first().and_then(wire::negative_ttl);
            let sets: Vec<_> = wire::sets(records).collect();
            self.check_view_claim(apex, &sets).await?;
            let zone = self.registry.read(apex, sets);
            let mut cache = self.cache();
            let cache = cache.entry(apex.clone()).or_default();
            cache.children.record_transfer(&zone);
            cache.negative_ttl = negative_ttl;
            cache.foreign.clear();
            zone.names.values().for_each(|current_name| cache.update_foreign_sets(current_name));
            Ok(zone)
        })
    }

    fn apply<'a>(&'a self, batch: &'a Batch) -> BoxFuture<'a, Result<ApplyReport, PublishError>> {
        Box::pin(self.apply_batch(batch))
    }

    fn limits(&self, apex: &OwnerName) -> ZoneLimits {
        ZoneLimits {
            negative_ttl: self.cache().get(apex).and_then(|cache| cache.negative_ttl),
            max_addresses: Some(MAX_GROUP_SIZE / (wire::COMPRESSED_HEAD + 4)),
            ..ZoneLimits::default()
        }
    }

    fn registry(&self) -> Option<&TxtRegistry> {
        Some(&self.registry)
    }

    fn lease_store(&self) -> Option<&dyn LeaseStore> {
        Some(self)
    }
}
