//! Generations: how a cluster goes on that has lost a majority of its voters for good. One survivor opens a new generation
//! from its own log: a Raft group of its own, with the survivor as its only voter, in a store made anew from the state as a
//! snapshot. So no vote and no membership of the old group can meet the new one. The cluster keeps its id, its records and
//! its nodes' ids; nodes of an earlier generation are refused until they follow.
//!
//! `holmd recover` writes a [`plan`], and the next start of the node carries it out.

pub mod plan;
mod restore;
pub mod rivals;
pub(crate) mod superseded;
pub mod survey;
pub mod verdict;

pub use restore::{forget_unstarted, restore_cluster};
pub use superseded::Superseded;
