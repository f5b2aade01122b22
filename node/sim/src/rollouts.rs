//! Rollouts of one site file from a top to two or three cells.
//!
//! The states, apply and the decisions are the product's own. The network, the nodes, the disks and the users are simulated.
//! `oracle` checks the results without the product's rules.

mod application;
mod cluster;
mod days;
mod events;
mod file;
mod old_rules;
mod oracle;
mod outcome;
mod requests;
mod search;
mod undo;
mod visit;
mod world;

pub use self::outcome::{Count, Fault, Outcome, Statistics, Violation};
pub use self::search::Search;
pub use self::world::{Options, run};
