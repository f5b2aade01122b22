//! Answers for people: why a VM is where it is, where it would go, and what to do next. Nothing here changes the cluster.

pub mod advice;
mod cell_summary;
pub mod explain;
pub mod forecast;
mod ignored;
pub mod rebalance;
pub mod risk;
pub mod what_if;

pub use cell_summary::cell_summary;
pub use ignored::{ignored, ignored_rule};
