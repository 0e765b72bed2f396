//! What the loss of a cluster or a region would do.
