//! The released interface of the webhook, in which routing properties are packed into lists of RRsets.

use std::{collections::BTreeMap, sync::Arc};

use futures::future::BoxFuture;
use mcdns_dns::OwnerName;
use mcdns_model::{
    EndpointEntry, EndpointFamily, EndpointId, ForeignRrset, NamespacedName,
    compat::{pack_endpoints, unpack_endpoints},
};
use tokio::net::TcpListener;

use crate::webhook::{KeepError, Options, RecordStore, Report, StoredNames, owner_of, run};

/// The name suffix, after `@`, of objects that are stored without Kubernetes.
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
        self.keep(changed.into_iter().map(|(owner, entries)| (owner, pack(entries))).collect())
    }
}

fn unpack(packed: &[ForeignRrset]) -> Vec<EndpointEntry> {
    unpack_endpoints(packed).map(|(rrset, routing)| EndpointEntry { rrset: rrset.clone(), routing }).collect()
}

/// Serves `listener` until the task ends.
pub async fn serve(listener: TcpListener, options: Options, keeper: Arc<dyn Keeper>, report: Report) {
    run(listener, options, Arc::new(keeper), report).await;
}

/// The owner name that is stored in an object; `None` if the object was not made by the webhook. `namespace` is where
/// Kubernetes stores them.
pub fn name_of(key: &NamespacedName, rrsets: &[ForeignRrset], namespace: &str) -> Option<OwnerName> {
    let id = match key.name.split_once('@') {
        Some((name, FAMILY)) => {
            EndpointId { name: NamespacedName::new(&key.namespace, name), family: EndpointFamily::Webhook }
        }
        _ => EndpointId { name: key.clone(), family: EndpointFamily::KubeFed },
    };
    owner_of(&id, &unpack(rrsets), namespace)
}
