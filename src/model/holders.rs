//! Which namespace keeps each contested name, in the form that servers store and exchange.
//!
//! A name is *contested* if several namespaces ask for it. The namespace that has the name is its *holder*. Servers
//! store and exchange the holders, so that they agree on them, also after a restart.

use std::sync::Arc;

use mcdns_dns::OwnerName;
use serde::{Deserialize, Serialize};

use crate::{
    RecordId, Timestamp,
    collections::{SortedMap, SortedSet},
    turns::in_turns,
};

/// What a server remembers about names, and shares with its replicas and with linked sites.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct NameMemory {
    /// The namespace that keeps each contested name.
    #[serde(skip_serializing_if = "NameHolders::is_empty")]
    pub holders: NameHolders,
    /// The namespaces that have recently lost a name, and get it back if they ask for it again.
    #[serde(skip_serializing_if = "NameHolders::is_empty")]
    pub former_holders: FormerNameHolders,
    /// Whether each host with both kinds of load balancers is public or internal.
    #[serde(skip_serializing_if = "NameHolders::is_empty")]
    pub mixed_hosts: MixedHosts,
}

/// The namespace that keeps each name in one view.
pub type ViewHolders = SortedMap<OwnerName, Arc<str>>;

/// The holders by the name of their view. The empty name stands for all views together.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NameHolders<H = Arc<str>>(Arc<SortedMap<Arc<str>, SortedMap<OwnerName, H>>>);

/// The namespaces that may take a name back.
pub type FormerNameHolders = NameHolders<FormerHolder>;

/// The hosts that have both public and internal load balancers.
pub type MixedHosts = NameHolders<MixedHost>;

/// Which kind of addresses a host had first, before it had both public and private ones.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MixedHost {
    /// Private addresses are left out. The record has the public ones, or had them last.
    Public(RecordId),
    /// Private addresses stay. The record is the oldest of the namespace that has the host.
    Internal(RecordId),
}

impl MixedHost {
    /// Returns the record, which also identifies the host and its namespace.
    pub fn object(&self) -> &RecordId {
        let (Self::Public(id) | Self::Internal(id)) = self;
        id
    }

    /// Returns the record that keeps private addresses out, if the host is public.
    pub fn public_supplier(&self) -> Option<&RecordId> {
        match self {
            Self::Public(id) => Some(id),
            Self::Internal(_) => None,
        }
    }
}

/// A namespace that gave up a name, which then went to a namespace that was waiting for it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerHolder {
    /// The namespace.
    pub namespace: Arc<str>,
    /// Until this time, the namespace gets the name back if it claims the name again.
    pub until: Timestamp,
}

/// The value that [`NameHolders`] stores for each name.
pub trait Holder: Clone + PartialEq {
    /// Limits the names and namespaces, in bytes, so that no tenant can make a site's report or a `ConfigMap` too large
    /// to write.
    const MAX_BYTES: usize;

    /// The namespace whose share of the limit it uses.
    fn namespace(&self) -> &Arc<str>;

    /// How much of the limit it uses, without its name.
    fn bytes(&self) -> usize {
        self.namespace().len()
    }
}

impl Holder for Arc<str> {
    const MAX_BYTES: usize = 400 << 10;

    fn namespace(&self) -> &Arc<str> {
        self
    }
}

impl Holder for FormerHolder {
    // The field names and the deadline more than double the size.
    const MAX_BYTES: usize = 100 << 10;

    fn namespace(&self) -> &Arc<str> {
        &self.namespace
    }
}

impl Holder for MixedHost {
    const MAX_BYTES: usize = 64 << 10;

    fn namespace(&self) -> &Arc<str> {
        &self.object().name.namespace
    }

    fn bytes(&self) -> usize {
        self.object().to_string().len() + self.object().host().map_or(0, |host| host.len())
    }
}

impl<H> Default for NameHolders<H> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<H: Holder> NameHolders<H> {
    /// Collects entries of a view, a name and a holder, up to the size limit. The namespaces take turns, so that none
    /// can use up the limit for the others. If a view lists a name twice, the first holder counts.
    pub fn new<'a>(entries: impl IntoIterator<Item = (&'a str, &'a OwnerName, &'a H)>) -> Self
    where
        H: 'a,
    {
        let mut seen = SortedSet::new();
        let distinct = entries.into_iter().filter(|(view, name, _)| seen.insert((*view, *name)));
        let mut views = SortedMap::<Arc<str>, SortedMap<OwnerName, H>>::new();
        let mut bytes = 0;
        for (view, name, holder) in in_turns(distinct, |(.., holder)| Arc::clone(holder.namespace())) {
            bytes += name.as_wire().len() + holder.bytes();
            if bytes > H::MAX_BYTES {
                break;
            }
            views.entry(view.into()).or_default().insert(name.clone(), holder.clone());
        }
        Self(views.into())
    }

    /// Whether no name has a holder.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the holder of a name in a view.
    pub fn get(&self, view: &str, name: &OwnerName) -> Option<&H> {
        self.0.get(view)?.get(name)
    }

    /// Returns the holders of one view.
    pub fn in_view(&self, view: &str) -> SortedMap<OwnerName, H> {
        self.0.get(view).cloned().unwrap_or_default()
    }

    /// Returns each view, name and holder.
    pub fn entries(&self) -> impl Iterator<Item = (&str, &OwnerName, &H)> {
        self.0.iter().flat_map(|(view, all)| all.iter().map(move |(name, holder)| (&**view, name, holder)))
    }

    /// Returns the entries that `other` lacks.
    pub fn difference<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = (&'a str, &'a OwnerName, &'a H)> {
        self.entries().filter(|(view, name, holder)| other.get(view, name) != Some(holder))
    }
}
