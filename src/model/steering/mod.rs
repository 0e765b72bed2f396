//! The targets in a cluster's load balancer.
//!
//! Which clusters answer is decided in [`traffic`](crate::traffic).

mod load_balancer;
mod spread;
mod target;

pub use load_balancer::LoadBalancer;
pub use spread::spread;
pub use target::{ClusterTarget, Loopback, Target, TargetProblem};

/// The terms in which messages describe the backends of a record.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Terms {
    /// The terms for a record object, which reads the objects that match `memberSelector`.
    #[default]
    RecordObject,
    /// The terms for a discovered workload.
    Workload,
}
