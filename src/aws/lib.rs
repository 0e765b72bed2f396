//! What the Route 53 provider and the Kubernetes source need of AWS: an HTTP client, partitions, and IAM tokens for EKS.

pub mod eks;
mod partition;
mod proxy;

pub use partition::Partition;
pub use proxy::http_client;
