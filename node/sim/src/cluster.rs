//! The cluster as a deterministic simulation: three nodes on a simulated clock, network and disk, driven by the
//! product's own decisions, and checked after every event. One thread, one heap of events, one source of randomness: a
//! seed always gives the same run, byte for byte.
//!
//! Code of the product that runs here: the replicated model (`apply` on every replica), the controllers, the leader's
//! lease ledger, the node's lease holder, and the agent's plan. Simulated are: Raft (one log whose entries a majority
//! has; leaders, terms, lag, lost and inherited proposals), hosts, shims, VMMs and users.
//!
//! - [`run`]: one seed; [`Outcome`]: its result;
//! - [`Bug`]: faults of the product that can be planted, to see that the checks find them.

mod agent;
mod check;
mod client;
mod event;
mod faults;
mod host;
mod leader;
mod lease;
mod log;
mod messages;
mod network;
mod node;
mod operator;
mod shims;
mod sim;
mod start;
mod statistics;

pub use sim::{Bug, Options, Outcome, run};
pub use statistics::Statistics;
