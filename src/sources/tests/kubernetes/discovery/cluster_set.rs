//! The source `clusterSet`.
