//! Links and unlinks sites with the operator's credentials.
//!
//! Each site describes its clusters and configuration in a *report*. A *server* site receives the reports of all other
//! sites. An *agent* site only sends its own. Site objects in each host cluster describe the linked sites.
//!
//! [`Host`] reads the installation in each cluster, [`plan()`] turns the installations into steps without any I/O, and
//! [`apply()`] carries the steps out.
//!
//! * A site is linked once its host has a Site with its own name. That object is written last, so repeating an
//!   interrupted command completes it.
//! * Deleting a Site does not unlink the site. That needs the annotation that [`Host::note_unlink`] writes.
//! * The link, not the chart, grants the RBAC permissions that only linked sites need.
//! * The clusters and namespaces that a linked agent may report are read from the servers, so the agent cannot extend
//!   these lists itself.

mod apply;
mod host;
mod objects;
mod plan;
#[cfg(test)]
mod tests;
mod tokens;
mod unlink;

use mcdns_crds::{
    Metadata,
    site::{FIRST_SERVER_ANNOTATION, Role, SiteSpec, SiteStatus},
};
use mcdns_model::{
    check::{HasHelp, Help},
    collections::SortedMap,
};
use serde::Deserialize;
use thiserror::Error;

pub use apply::{apply, missing_reports};
pub use host::Host;
pub use plan::{Installation, LinkOptions, Plan, Step, plan};
pub use unlink::{has_unlinked, removal};

use crate::join::{Failure, objects::JOINED_SERVER_ANNOTATION};

/// Annotation of a Site: the UID of `kube-system` in that site's host.
const IDENTITY_ANNOTATION: &str = "mcdns.io/host";
/// Annotation of a Site: the kubeconfig context with which that site was first linked.
const CONTEXT_ANNOTATION: &str = "mcdns.io/context";

/// The Sites in one host, by name.
pub type SiteObjects = SortedMap<String, Site>;

/// A Site object.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct Site {
    /// `metadata`.
    pub metadata: Metadata,
    /// `spec`.
    pub spec: SiteSpec,
    /// `status`.
    pub status: SiteStatus,
    /// The object was deleted without `mcdns unlink`, and was recovered from the copy in the host's own report.
    #[serde(skip)]
    pub is_deleted: bool,
}

impl Site {
    /// Whether the site is a server.
    pub fn is_server(&self) -> bool {
        self.spec.role == Role::Server
    }

    /// Whether the site is marked as the first server, whose name server is called `ns1`.
    pub fn is_first(&self) -> bool {
        self.metadata.annotations.get(FIRST_SERVER_ANNOTATION).is_some_and(|value| value == "true")
    }

    /// Whether this host has accepted a report from the site since it was last linked.
    pub fn has_reported(&self) -> bool {
        self.status.epoch == self.spec.epoch && self.status.first_report_time.is_some()
    }

    /// The UID of `kube-system` in the site's host.
    pub fn identity(&self) -> Option<&str> {
        self.metadata.annotations.get(IDENTITY_ANNOTATION).map(String::as_str)
    }

    /// The kubeconfig context with which the site was linked.
    pub fn context(&self) -> Option<&str> {
        self.metadata.annotations.get(CONTEXT_ANNOTATION).map(String::as_str)
    }

    /// The URL that the operator's kubeconfig had for this server.
    pub fn linked_url(&self) -> Option<&str> {
        self.metadata.annotations.get(JOINED_SERVER_ANNOTATION).map(String::as_str)
    }
}

/// Why sites could not be linked or unlinked. The command can be repeated once the cause is removed.
#[derive(Debug, Error)]
pub enum LinkError {
    /// An API server refuses, or does not answer.
    #[error("cannot {what} in context {context}")]
    Api {
        /// The failed action.
        what: String,
        /// The kubeconfig context.
        context: String,
        /// The client's error.
        source: Box<Failure>,
    },
    /// The request does not fit the installations.
    #[error("{problem}")]
    Refused {
        /// What is wrong.
        problem: String,
        /// How to fix it.
        help: Help,
    },
}

impl HasHelp for LinkError {
    fn helps(&self) -> Vec<Help> {
        match self {
            Self::Api { source, .. } => source.helps(),
            Self::Refused { help, .. } => vec![help.clone()],
        }
    }
}

fn refuse<T>(problem: impl Into<String>, help: impl Into<Help>) -> Result<T, LinkError> {
    Err(LinkError::Refused { problem: problem.into(), help: help.into() })
}
