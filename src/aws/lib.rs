//! What the Route 53 provider and the Kubernetes source need of AWS: an HTTP client, and IAM tokens for EKS.

pub mod eks;
mod proxy;

pub use proxy::http_client;
