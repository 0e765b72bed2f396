//! SkyDNS keys in etcd, as CoreDNS' plug-in `etcd` reads them.
//!
//! ```text
//!   Group ─ wire ─► keys, values ─ apply ─► transactions that compare revisions ─► etcd ─► CoreDNS
//!   Standing ◄─ read ─ pages of keys ◄───────────────────────────────────────────── etcd
//!   Drift ◄─ watch ──────────────────────────────────────────────────────────────── etcd
//! ```
//!
//! The field `owner` in its value says who owns a key; a key without it has no owner, unless a TXT record of
//! external-dns names one. Each name is written in one transaction, which checks that nothing of ours there is newer
//! than what the change was planned from, and that all of that still exists. So a writer that was frozen, or two that
//! both believe they lead, never undo newer changes, and a name is never half written. Only a name with more keys than
//! fit in a transaction is written in parts, new keys first.
//!
//! Keys are the same for the same name, type, target, cluster and manager, so nothing has to be remembered; see
//! [`mcdns_skydns::Prefix`]. The place of an alias depends on the names near it; see `names`.

mod apply;
mod client;
mod lease;
mod names;
mod read;
mod settings;
mod site_lease;
mod state;
mod watch;
mod wire;

pub use settings::{HELP as SETTINGS_HELP, overlap};

use std::sync::Arc;

use client::{Connection, Range, Reading, Trouble};
use futures::{future::BoxFuture, stream::BoxStream};
use lease::Lease;
use mcdns_dns::{OwnerName, RecordType};
use mcdns_etcd_client::Position;
use mcdns_plan::{CurrentZone, Group, ManagerId, WantedName};
use mcdns_publish::{
    ApplyReport, Batch, Capabilities, Drift, PublishError, Publisher, ReadName, SettingError, Unpublishable,
    lease::LeaseStore,
};
use mcdns_skydns::Prefix;
use names::Names;
use read::Reader;
use serde_json::Value;
use settings::Settings;
use state::{State, Zone};
use wire::{Wire, apex_names};

/// Names in one call of [`Publisher::apply`]: some tens of transactions, so that several can run concurrently.
const MAX_GROUPS: usize = 4_096;
/// Number of keys below a name up to which one call reads it, whosever they are.
const FEW: i64 = 256;
/// Pages that wait to be parsed.
const PAGES: usize = 4;

/// A publisher of SkyDNS keys. A clone shares everything.
#[derive(Debug, Clone)]
pub struct Etcd {
    name: String,
    capabilities: Capabilities,
    wire: Arc<Wire>,
    zones: Vec<OwnerName>,
    settings: Arc<Settings>,
    connection: Connection,
    lease: Lease,
    state: Arc<State>,
}

/// A publisher with the settings of `publish.to[].etcd`. It connects later.
pub fn open(
    name: &str,
    zones: &[OwnerName],
    manager: &ManagerId,
    section: &Value,
) -> Result<Arc<dyn Publisher>, Vec<SettingError>> {
    Ok(Arc::new(Etcd::open(name, zones, manager, section)?))
}

/// Like [`open`], with the errors as text.
pub fn publisher(
    name: &str,
    zones: &[OwnerName],
    manager: &ManagerId,
    section: &Value,
) -> Result<Arc<dyn Publisher>, Vec<String>> {
    open(name, zones, manager, section).map_err(SettingError::texts)
}

impl Etcd {
    /// Like [`publisher`], but returns the concrete type.
    ///
    /// # Errors
    ///
    /// As for [`publisher`].
    pub fn new(name: &str, zones: &[OwnerName], manager: &ManagerId, section: &Value) -> Result<Self, Vec<String>> {
        Self::open(name, zones, manager, section).map_err(SettingError::texts)
    }

    fn open(name: &str, zones: &[OwnerName], manager: &ManagerId, section: &Value) -> Result<Self, Vec<SettingError>> {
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
        let wire = Wire {
            prefix: Prefix::new(&settings.prefix),
            manager: manager.clone(),
            name_servers: settings.name_servers.clone(),
        };
        let connection = Connection::new(&settings);
        let lease = Lease::new(&connection, settings.lease, name, manager);
        Ok(Self {
            name: name.to_owned(),
            capabilities,
            wire: Arc::new(wire),
            zones: zones.to_vec(),
            settings,
            connection,
            lease,
            state: Arc::default(),
        })
    }

    async fn read_zone(&self, apex: &OwnerName) -> Result<CurrentZone, Trouble> {
        let key = self.zone_key(apex)?;
        let (from, end) = ([&*key, b"/"].concat(), [&*key, b"0"].concat());
        let (sender, mut pages) = tokio::sync::mpsc::channel(PAGES);
        let (wire, zones, lease, owned) = (self.wire.clone(), self.zones.clone(), self.lease.id(), apex.clone());
        // Parsing many keys takes time and must not block the runtime.
        let reader = tokio::task::spawn_blocking(move || {
            let mut reader = Reader::new(&wire, &owned, &zones, lease);
            let mut is_whole = false;
            while let Some(page) = pages.blocking_recv() {
                match page {
                    Some(page) => reader.take(page),
                    None => is_whole = true,
                }
            }
            // A partial reading is not the zone.
            is_whole.then(|| reader.finish())
        });
        let (revision, cluster) = self.connection.read_pages(&(key, None), 0, &sender).await?;
        self.connection.read_pages(&(from, Some(end)), revision, &sender).await?;
        // The parser ends with the sender.
        let _ = sender.send(None).await;
        drop(sender);
        let read = reader.await.ok().flatten();
        let (zone, names) = read.ok_or_else(|| client::unavailable("the read was cancelled"))?;
        tracing::debug!(zone = %apex, names = zone.names.len(), revision, "keys were read");
        self.state.was_read(&self.wire, apex, names, Position { revision, cluster });
        Ok(zone)
    }

    async fn read_one(&self, apex: &OwnerName, owner: &OwnerName) -> Result<ReadName, Trouble> {
        let key = self.zone_key(owner)?;
        let below: Range = ([&*key, b"/"].concat(), Some([&*key, b"0"].concat()));
        let own: Range = (key.clone(), None);
        let mut reading = Reading { more: true, ..Reading::default() };
        if owner != apex {
            reading = self.connection.read(&[own.clone(), below], FEW).await?;
        }
        if reading.more {
            // A name above many others: keys of ours and of other managers are together; other foreign keys are known
            // from the last reading of the zone.
            let mut ranges = vec![own, targets(&key)];
            if let Some((addresses, servers)) = apex_names(apex).filter(|_| owner == apex) {
                for name in [addresses, servers] {
                    let key = self.zone_key(&name)?;
                    ranges.push(([&*key, b"/"].concat(), Some([&*key, b"0"].concat())));
                }
            }
            if !self.has_no_others(apex, owner) {
                return Ok(ReadName::Costly);
            }
            reading = self.connection.read(&ranges, 0).await?;
        }
        let mut reader = Reader::new(&self.wire, apex, &self.zones, self.lease.id());
        reader.take(reading.keys);
        let mut zones = self.state.zones();
        let zone = zones.entry(apex.clone()).or_insert_with(|| Zone::new(&self.wire, apex));
        // Unreadable keys are reported when the zone is read.
        let Ok((standing, place)) = reader.one(owner, &zone.names) else { return Ok(ReadName::Costly) };
        zone.names.note(owner, standing.as_ref(), place);
        Ok(ReadName::Standing(standing.map(Box::new)))
    }

    /// True if the last reading of the zone shows that nobody else has anything at this name.
    fn has_no_others(&self, apex: &OwnerName, owner: &OwnerName) -> bool {
        self.state.zones().get(apex).is_some_and(|zone| Names::others(&zone.names, owner).is_empty())
    }

    fn zone_key(&self, name: &OwnerName) -> Result<Vec<u8>, Trouble> {
        let no_key = || {
            let words = "a label with a slash cannot be part of a key".to_owned();
            Trouble::Error(PublishError::NoZone { apex: name.clone(), words })
        };
        self.wire.prefix.key(name).ok_or_else(no_key)
    }
}

/// The range with the targets of all managers for the name with this key.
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

    fn translate(&self, wanted: &WantedName) -> Result<Group, Unpublishable> {
        self.wire.translate(wanted)
    }

    /// The zones of the settings, as etcd has none.
    fn zones(&self) -> BoxFuture<'_, Result<Vec<OwnerName>, PublishError>> {
        Box::pin(async { Ok(self.zones.clone()) })
    }

    fn read<'a>(&'a self, apex: &'a OwnerName) -> BoxFuture<'a, Result<CurrentZone, PublishError>> {
        Box::pin(async move { self.read_zone(apex).await.map_err(Trouble::error) })
    }

    fn read_name<'a>(
        &'a self,
        apex: &'a OwnerName,
        owner: &'a OwnerName,
    ) -> BoxFuture<'a, Result<ReadName, PublishError>> {
        Box::pin(async move { self.read_one(apex, owner).await.map_err(Trouble::error) })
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
