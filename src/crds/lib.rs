//! Rust types of the federation's own Kubernetes objects.
//!
//! Group `multiclusterdns.kubefed.io/v1alpha1` is what mcdns writes ([`dns`]); groups `core.kubefed.io` and
//! `types.kubefed.io` are what it reads from the host ([`federation`]). Field names, what is required and what
//! is left out when empty follow KubeFed v0.6.1, so that its controllers, external-dns and `kubectl` read what
//! is printed here. Group `mcdns.io` holds the kinds of traffic management ([`traffic`]).
//!
//! Fields are in the alphabetical order of their JSON names, as `kubectl get -o yaml` prints them, so that the output
//! of mcdns can be compared with it line by line. This crate checks only types; the core validates values.
//!
//! The types are plain structs, from which `crd` generates the CRDs. kube's derive macro expects `spec` and `status`,
//! but a KubeFed Domain has its fields at the top level.

pub mod crd;
pub mod dns;
pub mod federation;
pub mod heartbeat;
pub mod meta;
pub mod policy;
pub mod report;
pub mod resources;
pub mod site;
pub mod standing;
pub mod token;
pub mod traffic;

pub use dns::{
    ClusterDns, DnsEndpoint, DnsEndpointSpec, Domain, DomainStatus, EndpointItem, IngressDnsRecord,
    IngressDnsRecordSpec, IngressDnsRecordStatus, ServiceDnsRecord, ServiceDnsRecordSpec, ServiceDnsRecordStatus,
};
pub use federation::{
    ClusterCondition, ClusterSpec, ClusterStatus, KubeFedCluster, LabelSelector, LabelSelectorRequirement,
    has_valid_port,
};
pub use meta::{Condition, List, LoadBalancerIngress, LoadBalancerStatus, Metadata, OwnerReference};
pub use standing::{FIELD_MANAGER, Kept, Standing, StandingChange, StandingCondition, StandingKey, StandingKind};
pub use token::MemberToken;

/// The annotations that stop Argo CD and Flux from deleting an object.
pub const NO_PRUNE: [(&str, &str); 2] = [
    ("argocd.argoproj.io/sync-options", "Prune=false,Delete=false"),
    ("kustomize.toolkit.fluxcd.io/prune", "disabled"),
];
