//! The data that linked sites contribute to the engine.
//!
//! Each site sends the others a *report* of what it has read, with an *entry* for each object that contributes
//! addresses. If several namespaces ask for one DNS name, the *holder* is the one that keeps it. A *former holder* has
//! just lost a name, and may take it back.

use std::{collections::BTreeSet, net::IpAddr, sync::Arc};

use mcdns_model::{
    ClusterName, Object, ObjectKey, Timestamp,
    collections::{SortedMap, SortedSet},
    holders::NameMemory,
    member::SiteOutage,
    report::{Entry, UnknownList},
    site::{SiteName, facts::Registry},
    traffic::FoundTargets,
};

/// Everything that other sites contribute, apart from their entries.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Remote {
    /// The clusters for which another site's data is used.
    pub clusters: SortedMap<ClusterName, RemoteCluster>,
    /// This site's clusters for which its own data is not used. This site still reports them.
    pub displaced: BTreeSet<ClusterName>,
    /// This site's Nacos registries for which its data is stale, and is replaced by that of another server.
    pub displaced_registries: Vec<Registry>,
    /// The clusters that are cordoned at any site that reads them.
    pub cordoned: BTreeSet<ClusterName>,
    /// The clusters that a Karmada Remedy takes traffic away from, at any site that reads them.
    pub under_traffic_control: BTreeSet<ClusterName>,
    /// The objects at other sites that may have published names but are not known, such as the Services of one member.
    pub unknown: SortedSet<UnknownList>,
    /// The name servers of all sites.
    pub servers: SiteServers,
    /// The entries that have disappeared from reports, and whose removal is held.
    pub holds: Vec<RemoteHold>,
    /// What the servers' default checks have found in host clusters and at agents, while a target there is stopped.
    pub host_targets: SortedMap<ClusterName, FoundTargets>,
    /// What each other server remembers about names.
    pub names: Vec<NameMemory>,
}

/// A cluster that another site reads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemoteCluster {
    /// The site that reads the cluster.
    pub site: SiteName,
    /// The object that lists the cluster, such as its KubeFedCluster.
    pub object: Arc<Object>,
    /// Why the site's data about it may be out of date.
    pub outage: Option<SiteOutage>,
}

/// An entry in the report of another site.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemoteEntry {
    /// The site that reports the entry.
    pub site: SiteName,
    /// The entry.
    pub entry: Arc<Entry>,
    /// For an agent: the times that replace the reported creation time in conflicts over names, one for each of the
    /// entry's `exports`.
    pub ages: Vec<Timestamp>,
    /// Whether the entry is about an object of that site's host cluster, and may be out of date.
    pub is_stale: bool,
}

/// The advertised addresses of the server sites.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SiteServers {
    /// The addresses of `ns1`, unless they are this site's.
    pub first: Option<Vec<IpAddr>>,
    /// The addresses of each `ns-SITE`.
    pub joined: SortedMap<SiteName, Vec<IpAddr>>,
}

/// Entries that have vanished from a report, and stay in effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemoteHold {
    /// The checksum with which an operator releases the hold.
    pub checksum: String,
    /// What happened.
    pub message: String,
    /// The keys of the held entries.
    pub keys: Arc<BTreeSet<ObjectKey>>,
}
