//! What the Route 53 provider and the Kubernetes source need of AWS: an HTTP client, profiles, partitions, and IAM
//! tokens for EKS.

pub mod eks;
mod error;
mod partition;
mod profile;
mod proxy;
mod trust;

pub use error::describe;
pub use partition::Partition;
pub use profile::{Lookup, Profile};
pub use proxy::http_client;
