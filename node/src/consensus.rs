//! The daemon's side of Raft.

pub mod propose;
pub(crate) mod raft_thread;
