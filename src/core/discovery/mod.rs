//! Names that are discovered from the objects of other systems, without a record object.
//!
//! ```text
//!   facts (extensions) ──► adapters ──► Exports ──► merged by record ──► NameClaim, Backends
//!                             ▲
//!                           View: notes what was read, so that a change runs only the adapters that depend on it
//! ```
//!
//! An adapter is a pure function of one object, the objects that it reads through its `View`, and the
//! time. Whatever must outlast a change of the object, such as addresses in their grace period, is carried over into the
//! new fact before that is stored, and so survives a restart.

mod annotations;
mod builtin;
mod export;
mod flomesh;
mod gateway;
mod index;
mod inventory;
mod karmada;
mod mcs;
mod nacos;
mod options;
mod target;
mod view;
mod workloads;

pub use annotations::Annotations;
pub use builtin::*;
pub(crate) use export::{ClientPolicy, Discovered, EndpointCount, Export};
pub use flomesh::*;
pub use gateway::*;
pub(crate) use index::Discovery;
pub use inventory::*;
pub use karmada::*;
pub use mcs::*;
pub use nacos::*;
pub use options::*;
pub use target::*;

use crate::model::{Extension, Timestamp};

/// Runs the adapter of a fact.
fn derive(view: &mut view::View<'_>, fact: &Extension) {
    match fact {
        Extension::Service(service) => workloads::service(view, service),
        Extension::Ingress(ingress) => workloads::ingress(view, ingress),
        Extension::Gateway(fact) => gateway::derive(view, fact),
        Extension::Mcs(fact) => mcs::derive(view, fact),
        Extension::Karmada(fact) if view.options.has(SourceKind::Karmada) => karmada::derive(view, fact),
        Extension::Flomesh(fact) => flomesh::derive(view, fact),
        Extension::Nacos(fact) => nacos::derive(view, fact),
        _ => {}
    }
    if view.options.has(SourceKind::Karmada) {
        karmada::restrict(view);
    }
}

/// Returns a fact with what it must keep from its previous version; `None` if that is nothing.
fn carry_over(new: &Extension, previous: &Extension, now: Option<Timestamp>) -> Option<Extension> {
    match (new, previous) {
        (Extension::Gateway(new), Extension::Gateway(previous)) => {
            gateway::carry_over(new, previous, now).map(|fact| Extension::Gateway(fact.into()))
        }
        (Extension::Karmada(new), Extension::Karmada(previous)) => {
            karmada::carry_over(new, previous, now).map(|fact| Extension::Karmada(fact.into()))
        }
        (Extension::Nacos(new), Extension::Nacos(previous)) => {
            nacos::carry_over(new, previous, now).map(|fact| Extension::Nacos(fact.into()))
        }
        _ => None,
    }
}

/// Returns the name under which [`View::children`](view::View::children) finds a fact, in its own namespace.
fn parent(fact: &Extension) -> Option<std::sync::Arc<str>> {
    match fact {
        Extension::Gateway(fact) => gateway::forwarded_host(fact).map(Into::into),
        Extension::Karmada(fact) => fact.parent().cloned(),
        Extension::Slice(slice) => Some(slice.service.clone()),
        Extension::Mcs(fact) if let McsFact::Slice(slice) = &**fact => Some(slice.service.clone()),
        Extension::Nacos(service) => service.label.clone(),
        _ => None,
    }
}
