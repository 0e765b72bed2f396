//! The faults that every source must survive.
