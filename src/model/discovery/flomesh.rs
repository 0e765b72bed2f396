//! The parsed objects of ErieCanal and FSM, the multi-cluster systems of Flomesh. They expose an exported Service
//! through a gateway in its cluster.

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};

use crate::ClusterName;

/// An object of ErieCanal and FSM.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FlomeshFact {
    /// The gateway of a Cluster.
    Gateway {
        /// `spec.gatewayHost`.
        host: Option<Arc<str>>,
        /// Whether the condition `Managed` is true.
        is_managed: bool,
    },
    /// A ServiceExport.
    Export {
        /// Why the controller has not accepted it.
        rejection: Option<String>,
        /// The first path of its rules that is not `/`.
        path: Option<String>,
    },
    /// A ServiceImport, by exporting cluster.
    Import(BTreeMap<ClusterName, FlomeshTarget>),
    /// A `GlobalTrafficPolicy`.
    Policy {
        /// `spec.lbType`.
        balancing: FlomeshBalancing,
        /// The clusters of `spec.targets`, with weight 0 where none is written.
        targets: BTreeMap<ClusterName, u32>,
    },
}

/// The gateway of one cluster according to a ServiceImport.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FlomeshTarget {
    /// An address or a host name.
    pub host: Option<Arc<str>>,
    /// The first path that is not `/`.
    pub path: Option<String>,
}

/// `spec.lbType`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum FlomeshBalancing {
    /// Only the local cluster.
    #[default]
    Locality,
    /// The local cluster and the targets, by weight.
    ActiveActive,
    /// The local cluster while it has endpoints, otherwise all targets.
    FailOver,
}
