//! The scheduler's policy, rebalancing, dry runs and explanations of placements.

pub mod convert;
pub mod downtime;
pub mod dry_run;
pub mod explain;
pub mod explain_cells;
pub mod policy;
pub mod rebalance;
pub mod refusals;
pub mod trial_state;
