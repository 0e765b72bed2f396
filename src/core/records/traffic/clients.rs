//! The networks of members, which locate clients.
