//! Publishes SkyDNS keys to etcd, for the `etcd` plugin of CoreDNS.
//!
//! ```text
//!   Group ─ wire ─► keys, values ─ apply ─► transactions that compare revisions ─► etcd ─► CoreDNS
//!   CurrentName ◄─ read ─ pages of keys ◄───────────────────────────────────────────── etcd
//!   Drift ◄─ watch ──────────────────────────────────────────────────────────────── etcd
//! ```
//!
//! A `Group` holds the desired record sets of one name, a `CurrentName` its stored sets and their owners, and a `Drift`
//! reports a change by another writer.
//!
//! The `owner` field in a key's value holds the *manager*: the ID of the mcdns installation that wrote the key. A key
//! without that field is unowned, unless a TXT record of external-dns names an owner.
//!
//! Each name is written in one transaction, which fails if the name's owned keys have changed since they were read. So
//! a paused process or a former leader never undoes newer changes, and a name is never half written. Only a name with
//! more keys than fit in a transaction is written in parts, new keys first.
//!
//! A record's key is derived from its name, type, target, cluster and manager, so keys need not be saved; see
//! [`mcdns_skydns::Prefix`]. The key of a CNAME depends on the names above and below it; see `cname_placement`.

mod apply;
mod client;
mod cname_placement;
mod lease;
mod publishing_lease;
mod read;
mod settings;
mod state;
mod watch;
mod wire;

pub use settings::{HELP as SETTINGS_HELP, overlap};

use std::sync::Arc;

use client::{CallError, Connection, Range, RangeResult};
use cname_placement::NameIndex;
use futures::{future::BoxFuture, stream::BoxStream};
use lease::Leases;
use mcdns_dns::{OwnerName, RecordType};
use mcdns_etcd_client::Position;
use mcdns_plan::{CurrentName, CurrentZone, ManagerId, Unpublishable};
use mcdns_publish::{
    ApplyReport, Batch, Capabilities, Drift, PublishError, Publisher, ReadName, RoutedName, SettingError, Translation,
    lease::LeaseStore,
};
use mcdns_skydns::Prefix;
use read::Reader;
use serde_json::Value;
use settings::Settings;
use state::{State, Zone};
use wire::{Codec, apex_names};

/// Names in one call of [`Publisher::apply`]: some tens of transactions, so that several can run concurrently.
const MAX_GROUPS: usize = 4_096;
/// A name is read in one request if its subtree has at most this many keys, of any owner.
const MAX_SUBTREE_KEYS: i64 = 256;
/// Pages that wait to be parsed.
const PAGE_QUEUE: usize = 4;

/// A publisher of SkyDNS keys. Clones share the connection and all state.
#[derive(Debug, Clone)]
pub struct Etcd {
    name: String,
    capabilities: Capabilities,
    codec: Arc<Codec>,
    zones: Vec<OwnerName>,
    settings: Arc<Settings>,
    connection: Connection,
    leases: Leases,
    state: Arc<State>,
}

/// Creates a publisher from the settings in `publish.to[].etcd`. It connects on first use.
pub fn open(
    name: &str,
    zones: &[OwnerName],
    manager: &ManagerId,
    section: &Value,
) -> Result<Arc<dyn Publisher>, Vec<SettingError>> {
    Ok(Arc::new(Etcd::open(name, zones, manager, section)?))
}

impl Etcd {
    /// Like [`open`], but returns the concrete type.
    pub fn open(
        name: &str,
        zones: &[OwnerName],
        manager: &ManagerId,
        section: &Value,
    ) -> Result<Self, Vec<SettingError>> {
        let settings = Arc::new(Settings::read(section, zones)?);
        let mut types = vec![
            RecordType::A,
            RecordType::AAAA,
            RecordType::CNAME,
            RecordType::TXT,
            RecordType::MX,
            RecordType::SRV,
            RecordType::PTR,
        ];
        let apex_ns = !settings.name_servers.is_empty();
        types.extend(apex_ns.then_some(RecordType::NS));
        let capabilities =
            Capabilities { wildcard: false, apex_ns, max_groups: MAX_GROUPS, ..Capabilities::plain(types) };
        let codec = Codec {
            prefix: Prefix::new(&settings.prefix),
            manager: manager.clone(),
            name_servers: settings.name_servers.clone(),
        };
        let connection = Connection::new(&settings);
        let leases = Leases::new(&connection, settings.lease, name, manager);
        Ok(Self {
            name: name.to_owned(),
            capabilities,
            codec: Arc::new(codec),
            zones: zones.to_vec(),
            settings,
            connection,
            leases,
            state: Arc::default(),
        })
    }

    async fn read_zone(&self, apex: &OwnerName) -> Result<CurrentZone, CallError> {
        let key = self.zone_key(apex)?;
        let (from, end) = ([&*key, b"/"].concat(), [&*key, b"0"].concat());
        let (sender, mut pages) = tokio::sync::mpsc::channel(PAGE_QUEUE);
        let (codec, zones, leases, owned) = (self.codec.clone(), self.zones.clone(), self.leases.ids(), apex.clone());
        // Parsing many keys takes time and must not block the runtime.
        let reader = tokio::task::spawn_blocking(move || {
            let mut reader = Reader::new(&codec, &owned, &zones, leases);
            let mut is_complete = false;
            while let Some(page) = pages.blocking_recv() {
                match page {
                    Some(page) => reader.add_keys(page),
                    None => is_complete = true,
                }
            }
            // A partial read must not be mistaken for the zone's content.
            is_complete.then(|| reader.finish())
        });
        let (revision, cluster) = self.connection.read_pages(&(key, None), 0, &sender).await?;
        self.connection.read_pages(&(from, Some(end)), revision, &sender).await?;
        // `None` marks the read as complete. Dropping the sender stops the parser.
        let _ = sender.send(None).await;
        drop(sender);
        let read = reader.await.ok().flatten();
        let (zone, names) = read.ok_or_else(|| client::unavailable("the read was cancelled"))?;
        tracing::debug!(zone = %apex, names = zone.names.len(), revision, "keys were read");
        self.state.record_read(&self.codec, apex, names, Position { revision, cluster });
        Ok(zone)
    }

    async fn read_single_name(&self, apex: &OwnerName, owner: &OwnerName) -> Result<ReadName, CallError> {
        let key = self.zone_key(owner)?;
        let below: Range = ([&*key, b"/"].concat(), Some([&*key, b"0"].concat()));
        let own: Range = (key.clone(), None);
        let mut result = RangeResult { more: true, ..RangeResult::default() };
        if owner != apex {
            result = self.connection.read(&[own.clone(), below], MAX_SUBTREE_KEYS).await?;
        }
        if result.more {
            // The subtree is large, so read only the child keys that start with `=`, which is where mcdns writes
            // records. The last zone read shows whether other writers have keys outside that range.
            let mut ranges = vec![own, targets(&key)];
            if let Some((addresses, servers)) = apex_names(apex).filter(|_| owner == apex) {
                for name in [addresses, servers] {
                    let key = self.zone_key(&name)?;
                    ranges.push(([&*key, b"/"].concat(), Some([&*key, b"0"].concat())));
                }
            }
            if !self.has_no_foreign_sets(apex, owner) {
                return Ok(ReadName::Costly);
            }
            result = self.connection.read(&ranges, 0).await?;
        }
        let mut reader = Reader::new(&self.codec, apex, &self.zones, self.leases.ids());
        reader.add_keys(result.keys);
        let mut zones = self.state.zones();
        let zone = zones.entry(apex.clone()).or_insert_with(|| Zone::new(&self.codec, apex));
        // If a key cannot be parsed, `Costly` makes the caller read the whole zone, which reports the key.
        let Ok((current_name, placement)) = reader.finish_name(owner, &zone.names) else { return Ok(ReadName::Costly) };
        zone.names.set_current(owner, current_name.as_ref(), placement);
        Ok(ReadName::Standing(current_name.map(Box::new)))
    }

    /// Whether the last zone read found no foreign records at this name.
    fn has_no_foreign_sets(&self, apex: &OwnerName, owner: &OwnerName) -> bool {
        self.state.zones().get(apex).is_some_and(|zone| NameIndex::foreign_sets(&zone.names, owner).is_empty())
    }

    fn zone_key(&self, name: &OwnerName) -> Result<Vec<u8>, CallError> {
        let no_key = || {
            let message = "a label with a slash cannot be part of a key".to_owned();
            CallError::Error(PublishError::NoZone { apex: name.clone(), words: message })
        };
        self.codec.prefix.key(name).ok_or_else(no_key)
    }
}

/// The range of the child keys of `key` that start with `=`. Every mcdns installation writes a name's records there.
fn targets(key: &[u8]) -> Range {
    ([key, b"/="].concat(), Some([key, b"/>"].concat()))
}

impl Publisher for Etcd {
    fn name(&self) -> &str {
        &self.name
    }

    fn capabilities(&self) -> &Capabilities {
        &self.capabilities
    }

    fn translate(&self, name: &RoutedName, _: Option<&CurrentName>) -> Result<Translation, Unpublishable> {
        name.translate_plain(|wanted| self.codec.translate(wanted))
    }

    /// The configured zones, because etcd has no concept of zones.
    fn zones(&self) -> BoxFuture<'_, Result<Vec<OwnerName>, PublishError>> {
        Box::pin(async { Ok(self.zones.clone()) })
    }

    fn read<'a>(&'a self, apex: &'a OwnerName) -> BoxFuture<'a, Result<CurrentZone, PublishError>> {
        Box::pin(async move { self.read_zone(apex).await.map_err(CallError::into_publish_error) })
    }

    fn read_name<'a>(
        &'a self,
        apex: &'a OwnerName,
        owner: &'a OwnerName,
    ) -> BoxFuture<'a, Result<ReadName, PublishError>> {
        Box::pin(async move { self.read_single_name(apex, owner).await.map_err(CallError::into_publish_error) })
    }

    fn apply<'a>(&'a self, batch: &'a Batch) -> BoxFuture<'a, Result<ApplyReport, PublishError>> {
        Box::pin(self.apply_batch(batch))
    }

    fn changes<'a>(&'a self, apex: &'a OwnerName) -> Option<BoxStream<'a, Result<Drift, PublishError>>> {
        Some(self.watch(apex))
    }

    fn lease_store(&self) -> Option<&dyn LeaseStore> {
        Some(self)
    }
}
