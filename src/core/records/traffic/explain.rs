//! Why each pool is or is not in the answers at a name.
