//! What is known: facts as sources observed them, filed by what depends on them.

mod discovered;
mod domain_rules;
mod extension;
mod kubefed;
mod locality;
mod neutral;
mod observation;
mod placement;
mod reference;
mod restored;
mod routing;
mod store;
mod time;

pub use domain_rules::{DomainRules, InvalidRule, NamespaceRule};
pub use extension::{Extension, ExtensionKind};
pub(crate) use kubefed::Workload;
pub use locality::{Locality, level_label};
pub(crate) use neutral::{Backends, Cluster, ClusterSelection, NameClaim, NameTemplate, Names, Placement, Readiness};
pub use observation::*;
pub use reference::ObjectRef;
pub use restored::{RESTORE_LABEL, Restored};
pub use routing::{Routing, pack_endpoints, unpack_endpoints};
pub use store::{
    IngressFacts, MemberFacts, Model, NamespacedName, RecordFacts, RecordKey, RecordKind, ServiceFacts, ServiceShard,
    Touched,
};
pub use time::Timestamp;
