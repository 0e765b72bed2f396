//! Stores the kinds that the first release lacks, so that every release keeps them unchanged.
//!
//! Such an *extension* is wrapped in an *envelope*: JSON in the only entry of a [`Fact::ForeignRrsets`], the variant for
//! DNSEndpoints. The name in its key ends in `@` and a *family* that identifies the real kind, as in
//! `web@mcdns.io/policy`.

use std::{collections::BTreeMap, sync::Arc};

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use super::{Fact, PolicyStatus, Restored, TrafficPolicy};
use crate::{
    DomainRules, ForeignRrset,
    discovery::{
        FlomeshFact, GatewayFact, ImportedSlice, IngressFact, KarmadaFact, McsFact, NacosFact, NodeAddresses,
        RouterObject, ServiceFact, SliceFact,
    },
    traffic::{Drain, DrainStatus, ReportedPool},
};

/// The record type of an envelope's entry.
const ENVELOPE: &str = "mcdns extension";

/// The contents of an envelope.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Extension {
    /// For `ExtensionKind::TrafficPolicy`.
    TrafficPolicy(Arc<TrafficPolicy>),
    /// For `ExtensionKind::PolicyStatus`.
    PolicyStatus(PolicyStatus),
    /// For `ExtensionKind::Drain`.
    Drain(Arc<Drain>),
    /// For `ExtensionKind::DrainStatus`.
    DrainStatus(DrainStatus),
    /// For `ExtensionKind::ServicePools` and `ExtensionKind::IngressPools`.
    Pools(Vec<ReportedPool>),
    /// For `ExtensionKind::IngressBackends`: names of Services by the host of their rule, in lower case. Rules
    /// without a host and the default backend have the empty host.
    IngressBackends(BTreeMap<String, Vec<Arc<str>>>),
    /// For `ExtensionKind::NodeNetworks`.
    NodeNetworks(Vec<IpNet>),
    /// For `ExtensionKind::DomainRules`.
    DomainRules(Arc<DomainRules>),
    /// For `ExtensionKind::Restored`.
    Restored(Arc<Restored>),
    /// For `ExtensionKind::Service`.
    Service(Arc<ServiceFact>),
    /// For `ExtensionKind::Slice`.
    Slice(Arc<SliceFact>),
    /// For `ExtensionKind::Ingress`.
    Ingress(Arc<IngressFact>),
    /// For `ExtensionKind::NodeAddresses`.
    NodeAddresses(Arc<NodeAddresses>),
    /// For the kinds of the Gateway API, and `ExtensionKind::Namespace`.
    Gateway(Arc<GatewayFact>),
    /// For the kinds of the MCS API.
    Mcs(Arc<McsFact>),
    /// For the kinds of Karmada.
    Karmada(Arc<KarmadaFact>),
    /// For the kinds of ErieCanal and FSM.
    Flomesh(Arc<FlomeshFact>),
    /// For `ExtensionKind::NacosService`.
    Nacos(Arc<NacosFact>),
    /// For an `ExtensionKind::ImportedSlice` that has the cluster IP of a Service instead of its Pods.
    ClusterIpSlice(Arc<ImportedSlice>),
    /// For the kinds of Istio, OpenShift and Traefik.
    Router(Arc<RouterObject>),
}

impl Extension {
    /// Wraps the extension in its envelope.
    pub(crate) fn to_fact(&self) -> Fact {
        let targets = serde_json::to_string(self).into_iter().collect();
        Fact::ForeignRrsets(vec![ForeignRrset { record_type: ENVELOPE.to_owned(), targets, ..ForeignRrset::default() }])
    }

    /// Opens an envelope. Returns `None` for any other fact, and for contents that this release does not know.
    pub(crate) fn from_fact(fact: &Fact) -> Option<Self> {
        let Fact::ForeignRrsets(entries) = fact else { return None };
        let envelope = entries.first().filter(|entry| entry.record_type == ENVELOPE)?;
        serde_json::from_str(envelope.targets.first()?).ok()
    }
}
