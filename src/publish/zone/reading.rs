//! Reads a zone's records from the provider into the cache: the entire zone, or single names.

use std::collections::BTreeSet;

use futures::future::BoxFuture;
use mcdns_dns::OwnerName;
use mcdns_plan::CurrentZone;

use super::PublishedZone;
use crate::{
    Neighbour, PublishError, ReadName, Retry, Scope, config::ZoneConfig, desired::ProviderServers, lease::record_name,
    records::is_in_any_zone,
};

impl PublishedZone {
    /// The publisher's pending lookups, if it has any. They return the names that must be planned again.
    pub(crate) fn begin_lookups(&self) -> Option<BoxFuture<'static, Vec<OwnerName>>> {
        if !self.config.publisher.lookups()?.has_pending(&self.config.apex) {
            return None;
        }
        let publisher = self.config.publisher.clone();
        let apex = self.config.apex.clone();
        Some(Box::pin(async move {
            let Some(lookups) = publisher.lookups() else { return Vec::new() };
            lookups.run(&apex).await
        }))
    }

    /// Invalidates a name that another writer may have changed, so that it is read again before it is planned.
    pub fn doubt(&mut self, owner: OwnerName) {
        self.cache.invalidate(owner);
    }

    /// Records that a call to the provider has failed. After an outage, the zone is read before the next write.
    pub(crate) fn record_error(&mut self, error: &PublishError) {
        if error.is_outage() {
            self.cache.distrust();
        }
    }

    /// Whether the entire zone must be read: it is not cached, the provider has had an outage, or too many names are
    /// invalidated.
    pub fn needs_reading(&self) -> bool {
        self.cache.needs_reading()
    }

    /// True if this name can be planned without reading the entire zone.
    pub fn is_known(&self, owner: &OwnerName) -> bool {
        self.cache.is_known(owner)
    }

    /// Starts to list the zone for [`PublishedZone::compare`]. Single names can be published meanwhile. If listings
    /// overlap, only the one that started last may be used.
    pub(crate) fn begin_reading(&mut self) -> impl Future<Output = Result<CurrentZone, PublishError>> + Send + 'static {
        self.cache.begin_reading();
        self.list_zone()
    }

    /// Like [`PublishedZone::begin_reading`], for a preview.
    pub(crate) fn begin_preview(&mut self) -> impl Future<Output = Result<CurrentZone, PublishError>> + Send + 'static {
        self.cache.begin_preview();
        self.list_zone()
    }

    fn list_zone(&self) -> impl Future<Output = Result<CurrentZone, PublishError>> + Send + 'static {
        let config = self.config.clone();
        async move { list_own_names(&config).await }
    }

    /// Returns the listing from [`PublishedZone::begin_preview`], updated with the changes made since it began.
    pub(crate) fn end_preview(
        &mut self,
        listing: Result<CurrentZone, PublishError>,
    ) -> Result<CurrentZone, PublishError> {
        self.cache.end_preview(listing)
    }

    /// Reads the invalidated names of the scope, or the entire zone if necessary. Returns true for the latter.
    pub(super) async fn read(&mut self, scope: &Scope) -> Result<bool, PublishError> {
        let Some(invalidated) = self.cache.names_to_read(scope) else { return self.reload_zone().await.map(|()| true) };
        let colocated = colocated_zones(&self.config).await?;
        let (of_children, own): (BTreeSet<_>, _) =
            invalidated.into_iter().partition(|owner| is_in_any_zone(&colocated, owner));
        for owner in &of_children {
            self.cache.mark_valid(owner);
        }
        for owner in own {
            let ReadName::Standing(existing) = self.config.publisher.read_name(&self.config.apex, &owner).await? else {
                return self.reload_zone().await.map(|()| true);
            };
            self.cache.refresh(&owner, existing.map(|existing| *existing));
        }
        Ok(false)
    }

    async fn reload_zone(&mut self) -> Result<(), PublishError> {
        self.cache.begin_reload();
        self.cache.end_reload(list_own_names(&self.config).await?);
        self.trim();
        Ok(())
    }
}

/// Lists a zone, without the lease record that linked sites keep there, and without the names of child zones.
#[tracing::instrument(
    name = "read",
    level = "debug",
    skip_all,
    fields(publisher = zone.publisher.name(), zone = %zone.apex),
    err(level = "debug")
)]
pub(super) async fn list_own_names(zone: &ZoneConfig) -> Result<CurrentZone, PublishError> {
    let ZoneConfig { publisher, manager, apex, .. } = zone;
    let mut read = publisher.read(apex).await?.of(apex);
    if let Some(lease) = record_name(manager, apex) {
        read.names.remove(&lease);
    }
    let colocated = colocated_zones(zone).await?;
    if !colocated.is_empty() {
        read.names.retain(|owner, _| !is_in_any_zone(&colocated, owner));
        read.unreadable.retain(|owner, _| !is_in_any_zone(&colocated, owner));
    }
    Ok(read)
}

/// The child zones that the provider stores together with this one. This zone does not touch their names, and omits
/// their delegations, which would hide them.
pub(super) async fn colocated_zones(zone: &ZoneConfig) -> Result<Vec<&OwnerName>, PublishError> {
    let ZoneConfig { publisher, apex, child_zones, .. } = zone;
    let mut colocated = Vec::new();
    if child_zones.is_empty() {
        return Ok(colocated);
    }
    let own_store = publisher.store(apex).await?.id;
    for child in child_zones {
        let is_colocated = match child.publisher.store(&child.apex).await {
            Ok(store) => store.id == own_store,
            // The child's location is unknown until an operator fixes its settings or permissions. Assuming that it is
            // here protects its names.
            Err(error) if error.retry() == Retry::Slowly => true,
            Err(error) => return Err(error),
        };
        if is_colocated {
            colocated.push(&child.apex);
        }
    }
    Ok(colocated)
}

/// The name servers for a delegation or its glue, if the provider's own servers serve the child zone.
pub(super) async fn delegation_servers(
    zone: &ZoneConfig,
    owner: &OwnerName,
) -> Result<Option<ProviderServers>, PublishError> {
    let mut private = None;
    // The same zone may be published twice, as a public and as a private zone.
    for child in zone.child_zones.iter().filter(|child| owner.is_at_or_below(&child.apex)) {
        match provider_name_servers(zone, child).await {
            Ok(Some(servers @ ProviderServers::Public { .. })) => return Ok(Some(servers)),
            Ok(other) => private = private.or(other),
            // An operator has to fix the child zone. The rest of this zone is still published.
            Err(error) if error.retry() == Retry::Slowly => {
                return Ok(Some(ProviderServers::Unknown(error.to_string())));
            }
            Err(error) => return Err(error),
        }
    }
    Ok(private)
}

/// The provider's name servers for a child zone; `None` if the delegation should point at mcdns.
async fn provider_name_servers(zone: &ZoneConfig, child: &Neighbour) -> Result<Option<ProviderServers>, PublishError> {
    let cut = child.apex.clone();
    if zone.publisher.store(&zone.apex).await?.private || child.publisher.store(&child.apex).await?.private {
        return Ok(Some(ProviderServers::Private { cut }));
    }
    Ok(child.publisher.servers(&child.apex).await?.map(|servers| ProviderServers::Public { cut, servers }))
}
