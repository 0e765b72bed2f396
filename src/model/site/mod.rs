//! Linked sites, and what their reports contain beside the observed clusters and workloads.
//!
//! Each linked site writes a *report* for the others, and renews a Lease at each server as a *heartbeat*. The report
//! has a header that describes the site, and *statements*: keyed values for all other shared data, such as
//! configuration, cordons and dynamic records. A *server* is a site that is not an agent. Each site may have its own
//! *copy* of a configuration object.

pub mod config;
pub mod facts;
pub mod operations;
pub mod records;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

pub use crate::identity::SiteName;
use crate::{ClusterName, RecordId, Timestamp, collections::SortedMap, traffic::failback::FailbackReport};

/// The links in one host, including that of its own site.
pub type Links = SortedMap<SiteName, Link>;

/// The statements in one shard. A report is stored in several such pieces.
pub type Statements = SortedMap<StatementKey, Arc<Statement>>;

/// What a site runs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum SiteRole {
    /// The site runs all components.
    #[default]
    Server,
    /// The site only watches its clusters and writes a report.
    Agent,
}

/// Which copy of a configuration object applies at a server when the copies differ.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum CopyMode {
    /// The most recently changed valid copy at any site.
    #[default]
    Newest,
    /// The site's own valid copy, or the newest if it has none.
    Own,
}

/// The link to a site, as its Site object describes it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Link {
    /// What the site runs.
    pub role: SiteRole,
    /// The epoch of the link, which is higher than that of every earlier link of any site. Reports with another epoch
    /// are ignored.
    pub epoch: u64,
    /// The server with the highest term above 0 is the coordinator.
    pub coordinator_term: u64,
    /// The site is the first server, whose name server is called `ns1` whatever `site.join` says.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_first: bool,
    /// The clusters that an agent may report.
    pub clusters: BTreeSet<ClusterName>,
    /// The namespaces that an agent may report; `None` for all.
    pub namespaces: Option<BTreeSet<Arc<str>>>,
    /// A report of this epoch has been accepted.
    pub has_reported: bool,
    /// The sites that were unlinked at this host, each with its last epoch. Set only in the link of the host's own
    /// site.
    pub unlinked: BTreeMap<SiteName, u64>,
    /// The Site as JSON, without status or credentials. It replaces the object if that is deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub manifest: Option<Arc<str>>,
    /// The Site was deleted without an unlink, so the link stays in force.
    #[serde(skip)]
    pub is_deleted: bool,
}

/// The settings that describe this site.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SiteOptions {
    /// The name of the site; empty if it is not set.
    pub name: SiteName,
    /// What the site runs.
    pub role: SiteRole,
    /// The site is inactive until it is linked.
    pub join: bool,
    /// Which copy of an object applies.
    pub copies: CopyMode,
    /// A digest for each topic of the settings that must be equal at all sites.
    pub settings: BTreeMap<String, String>,
    /// The names of its publishers.
    pub publishers: BTreeSet<String>,
    /// The Nacos groups that it reads.
    pub registries: Vec<facts::Registry>,
}

/// What the report of a linked site says about the site itself.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct SiteHeader {
    /// The site that wrote the report.
    pub name: SiteName,
    /// The epoch of its link.
    pub epoch: u64,
    /// Whether it has [`CopyMode::Own`].
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub prefers_own_copies: bool,
    /// See [`SiteOptions::settings`].
    pub settings: BTreeMap<String, String>,
    /// The names of its publishers.
    pub publishers: BTreeSet<String>,
    /// The Nacos groups that it reads.
    pub registries: Vec<facts::Registry>,
    /// The region of its host.
    pub region: Option<Arc<str>>,
    /// The addresses of its name server.
    pub name_servers: facts::NameServers,
    /// The highest `coordinator_term` that it knows, with the coordinator of that term.
    pub coordinator: Option<(u64, SiteName)>,
    /// The most recently linked server and agent that the site has reports from, each with its epoch. Another site uses
    /// them to notice that its host lacks a link, as after a restore.
    pub newest_links: Vec<(SiteName, SiteRole, u64)>,
    /// The links in force at the author. Only the author reads them, to survive the deletion of a Site.
    #[serde(skip_serializing_if = "SortedMap::is_empty")]
    pub links: Links,
    /// The sites that were unlinked at any server, each with its last epoch.
    pub unlinked: BTreeMap<SiteName, u64>,
    /// Whether the report has all statements of the site. If not, a missing statement has not been read yet, and does
    /// not count as withdrawn.
    pub is_complete: bool,
    /// How many holds were released there. If entries vanish from the report while this number rises, other servers do
    /// not hold their deletion again.
    pub releases: u64,
    /// The thresholds of its deletion guard: the number of objects, and their share in percent.
    pub deletion_guard: (u32, u32),
    /// The last edit of the cordon annotation of each of its clusters.
    pub cordons: SortedMap<ClusterName, operations::AnnotationState>,
    /// For each name that several namespaces ask for, the namespace that has it at the site.
    #[serde(skip_serializing_if = "crate::holders::NameHolders::is_empty")]
    pub holders: crate::holders::NameHolders,
    /// The namespaces that have given up a name at the site and may still take it back; `None` for release 660c9e76 and
    /// earlier, which never give a name back.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub former_holders: Option<crate::holders::FormerNameHolders>,
    /// Whether each host with both kinds of load balancers is public or internal at the site.
    #[serde(skip_serializing_if = "crate::holders::NameHolders::is_empty")]
    pub mixed_hosts: crate::holders::MixedHosts,
    /// Its self-check has found that resolvers cannot use its name server.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_name_server_broken: bool,
    /// The other sites whose name servers have not answered its self-check.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub unreached_name_servers: BTreeSet<SiteName>,
    /// The tiers that its leader serves; `None` if it does not report them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tiers: Option<ServedTiers>,
    /// What its default check has found in the clusters that their own sites cannot check.
    #[serde(skip_serializing_if = "SortedMap::is_empty")]
    pub host_targets: SortedMap<ClusterName, crate::traffic::FoundTargets>,
    /// Its leader is not ready yet.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_starting: bool,
}

/// The indexes of a record's first and last active tier, for IPv4 and for IPv6.
pub type ActiveTiers = [(usize, usize); 2];

/// The records that use another tier than their first, by a hash of the view and the record.
pub type ServedTiers = SortedMap<String, ActiveTiers>;

/// Whether the heartbeats and reports of a site arrive.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Contact {
    /// Heartbeats and reports arrive.
    #[default]
    Heard,
    /// Since this time, heartbeats have arrived but have not confirmed the accepted report.
    Leaderless(Timestamp),
    /// Since this time, neither heartbeats nor reports have arrived.
    Silent(Timestamp),
}

/// What a [`Statement`] is about.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum StatementKey {
    /// Deletions, and the reports of other sites.
    Fact(facts::Key),
    /// Configuration.
    Config(config::Key),
    /// Cordons, drains and publishers.
    Operation(operations::Key),
    /// Dynamic records and keys.
    Record(records::Key),
    /// The failback delays and the pin of a workload. A shard stores these outside the other statements, so that older
    /// releases ignore them.
    Failback(RecordId),
}

/// What a server tells the other servers beside its observations.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Statement {
    /// For [`StatementKey::Fact`].
    Fact(facts::Statement),
    /// For [`StatementKey::Config`].
    Config(config::Statement),
    /// For [`StatementKey::Operation`].
    Operation(operations::Statement),
    /// For [`StatementKey::Record`].
    Record(records::Statement),
    /// For [`StatementKey::Failback`].
    Failback(Arc<FailbackReport>),
}
