//! Where clients are, for answers that prefer the nearest pools.

mod options;

pub use options::{ClientNetwork, ClientOptions, Coordinates};
