//! A model of a disk with two copies on DRBD 8.4. It checks rules 26 to 35 of `node/FENCING.md`.
//!
//! The decisions do not depend on the simulated world, so that the state machine and the agent can use them:
//!
//! - [`record`]: the replicated record, its commands and their checks;
//! - [`status`]: a node's observations;
//! - [`plan`]: a node's next step, as a function of both.
//!
//! The other modules simulate DRBD, Raft and faults, and search for violations:
//!
//! - [`interleaving`]: a known counterexample for each rule;
//! - [`walk`]: seeded random walks with many faults;
//! - [`search`]: every interleaving with a limited number of faults.

mod action;
mod drbd;
mod faults;
pub mod interleaving;
mod progress;
pub mod search;
mod steps;
mod trace;
pub mod walk;
mod world;

pub use action::Action;
use holm_model::mirror::rule;
pub use holm_model::mirror::{plan, record, status};
pub use progress::Ending;
pub use rule::{Rule, Rules};
pub use trace::Counterexample;
pub use world::Violation;
