//! Metrics of health checks and peers.
