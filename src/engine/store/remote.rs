//! What the engine is told about other sites.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
};

use mcdns_model::{
    ClusterName, Object, ObjectKey, Timestamp,
    holders::{FormerNameHolders, NameHolders},
    report::{Entry, UnknownList},
    site::{SiteName, facts::Registry},
};

/// Everything that other sites contribute, apart from their entries.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Remote {
    /// The clusters for which the reading of another site counts.
    pub clusters: BTreeMap<ClusterName, RemoteCluster>,
    /// The own clusters whose reading does not count. They are still reported.
    pub displaced: BTreeSet<ClusterName>,
    /// The own registries whose stale reading gives way to that of another server.
    pub displaced_registries: Vec<Registry>,
    /// The clusters that any of their readers has cordoned.
    pub cordoned: BTreeSet<ClusterName>,
    /// The clusters that a Remedy at any of their readers takes traffic away from.
    pub under_traffic_control: BTreeSet<ClusterName>,
    /// The lists of other sites that may hold published names, and are not known.
    pub unknown: BTreeSet<UnknownList>,
    /// The name servers of all sites.
    pub servers: SiteServers,
    /// The held losses of reports.
    pub holds: Vec<RemoteHold>,
    /// The holders of contested names at each other server.
    pub holders: Vec<NameHolders>,
    /// The former holders at each other server; `None` if its release gives no name back.
    pub former_holders: Vec<Option<FormerNameHolders>>,
}

/// A cluster that another site reads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemoteCluster {
    /// That site.
    pub site: SiteName,
    /// Its inventory entry.
    pub object: Arc<Object>,
}

/// An entry in the report of another site.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemoteEntry {
    /// That site.
    pub site: SiteName,
    /// The entry.
    pub entry: Arc<Entry>,
    /// For an agent, the time that replaces the creation time in each export.
    pub ages: Vec<Timestamp>,
    /// Whether the entry is of the host's scope, and may be out of date.
    pub is_stale: bool,
}

/// The advertised addresses of the server sites.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SiteServers {
    /// The addresses of `ns1`, unless they are this site's.
    pub first: Option<Vec<IpAddr>>,
    /// The addresses of each `ns-SITE`.
    pub joined: BTreeMap<SiteName, Vec<IpAddr>>,
}

/// Entries that have vanished from a report, and stay in effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemoteHold {
    /// Releases them.
    pub checksum: String,
    /// What happened.
    pub message: String,
    /// Their keys.
    pub keys: Arc<BTreeSet<ObjectKey>>,
}
