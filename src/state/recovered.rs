//! What a state directory holds when it is opened.

use std::{collections::BTreeMap, sync::Arc};

use mcdns_dns::OwnerName;
use mcdns_model::{Object, ObjectKey, ResourceKind};

use crate::{Chain, History, Serials};

/// The state stored by the previous run.
#[derive(Debug)]
pub struct Recovered {
    /// Every object as last observed, sorted by key.
    pub objects: Vec<(ObjectKey, Arc<Object>)>,
    /// Small JSON values that components saved with `record_note`, by key.
    pub notes: BTreeMap<String, serde_json::Value>,
    /// Serials of zones; writes its changes to disk by itself.
    pub serials: Arc<Serials>,
    /// Change history; writes its changes to disk by itself.
    pub history: Arc<History>,
    /// The IXFR history of each zone; see [`record_difference`](crate::StateDirectory::record_difference).
    pub differences: BTreeMap<OwnerName, Chain>,
}

impl Recovered {
    /// Whether the recovered objects include a Domain or a KubeFedCluster.
    pub fn has_federation(&self) -> bool {
        self.objects.iter().any(|(key, _)| matches!(key.kind, ResourceKind::Domain | ResourceKind::Cluster))
    }
}
