//! Compatibility wrappers that keep the previous release's API for the external-dns webhook. That API has no field for
//! routing properties, such as weights, so they are encoded ("packed") into its lists of RRsets.

use std::{collections::BTreeMap, sync::Arc};

use futures::future::BoxFuture;
use mcdns_dns::OwnerName;
use mcdns_model::{
    EndpointEntry, EndpointFamily, EndpointId, ForeignRrset, NamespacedName,
    collections::CollectBTree as _,
    compat::{pack_endpoints, unpack_endpoints},
};
use tokio::net::TcpListener;

use crate::webhook::{KeepError, Options, RecordStore, Report, StoredNames, owner_of, run};

/// Without Kubernetes, the webhook stores records in objects named `NAME@webhook`. This is the part after the `@`.
pub const FAMILY: &str = "webhook";

/// The stored RRsets by owner name, [packed](pack_endpoints) with their routing properties; an empty list means that
/// there are none.
pub type Names = BTreeMap<OwnerName, Vec<ForeignRrset>>;

/// The storage backend of the webhook.
pub trait Keeper: Send + Sync + 'static {
    /// All stored names; [`KeepError::NotHere`] while they have not been read.
    fn names(&self) -> Result<Names, KeepError>;

    /// Stores the new content of these names durably, and serves it from now on.
    fn keep(&self, changed: Names) -> BoxFuture<'_, Result<(), KeepError>>;
}

impl RecordStore for Arc<dyn Keeper> {
    fn names(&self) -> Result<StoredNames, KeepError> {
        Ok(Keeper::names(&**self)?.into_iter().map(|(owner, packed)| (owner, unpack(&packed))).collect())
    }

    fn write(&self, changed: StoredNames) -> BoxFuture<'_, Result<(), KeepError>> {
        let pack =
            |entries: Vec<EndpointEntry>| pack_endpoints(entries.into_iter().map(|one| (one.rrset, one.routing)));
        self.keep(changed.into_iter().map(|(owner, entries)| (owner, pack(entries))).collect_btree())
    }
}

fn unpack(packed: &[ForeignRrset]) -> Vec<EndpointEntry> {
    unpack_endpoints(packed).map(|(rrset, routing)| EndpointEntry { rrset: rrset.clone(), routing }).collect()
}

/// Serves `listener` until the task ends.
pub async fn serve(listener: TcpListener, options: Options, keeper: Arc<dyn Keeper>, report: Report) {
    run(listener, options, Arc::new(keeper), report).await;
}

/// Returns the DNS name whose records an object stores; `None` if the webhook did not create the object. `namespace` is
/// the Kubernetes namespace of the webhook's objects.
pub fn name_of(key: &NamespacedName, rrsets: &[ForeignRrset], namespace: &str) -> Option<OwnerName> {
    let id = match key.name.split_once('@') {
        Some((name, FAMILY)) => {
            EndpointId { name: NamespacedName::new(&key.namespace, name), family: EndpointFamily::Webhook }
        }
        _ => EndpointId { name: key.clone(), family: EndpointFamily::KubeFed },
    };
    owner_of(&id, &unpack(rrsets), namespace)
}
