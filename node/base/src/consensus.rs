//! The daemon's side of Raft.

pub mod propose;
pub mod raft_thread;
