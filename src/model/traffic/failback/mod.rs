//! When traffic returns to a preferred tier.
//!
//! A tier *serves* while one of its pools is in the answer and healthy. When a tier fails, each server moves traffic
//! away from it at once, without coordination. Two kinds of state keep the traffic from returning, and servers share
//! both:
//!
//! | State | Belongs to | Ends | Rules |
//! |---|---|---|---|
//! | delay | one tier of a record, in one view and address family | after `failbackDelay` | [`DelayInputs::advance`] |
//! | [`Pin`] | a workload with `failback: Manual` | when a person names its ID in `resume` | [`PinInputs::advance`] |
//!
//! The replicas of a site learn the leader's delays and pins from the policy's status. Linked sites exchange them in a
//! [`FailbackReport`]. A site is *in contact* while its leader confirms that its report is current.

mod delay;
mod pin;
mod report;

pub use delay::{DelayInputs, Delays, LeaderDelays, SharedTiers, TierHealth};
pub use pin::{Failover, Pin, PinId, PinInputs, PinRequest, PinRole, PinScope, PinState, ServedSince};
pub use report::{FailbackReport, FamilyReport, PIN_UNCONFIRMED, PinEffect, PinStatus, RecordReport, TIERS_DIFFER};
