//! The fencing protocol as a model under attack: two nodes that may both lead, one VM, time in ticks, and an adversary
//! that lags replicas, pauses, crashes, loses, delays and repeats at will. Every rule of `node/FENCING.md` is a switch;
//! with one left out the search finds the interleaving that the rule prevents, with all of them it finds none.
//!
//! - [`Rule`], [`Rules`]: the switches;
//! - [`World`]: one state of the whole model; [`Action`]: one step of the adversary;
//! - [`MigrationStep`]: the steps of a live or cold migration;
//! - [`interleaving`]: known interleavings, one for each rule; [`walk`]: many random walks, and the shrinking of their
//!   findings;
//! - [`search`]: breadth first through every state within bounds;
//! - [`leader_death`]: the effect of a leader's death on leases, by enumeration of times.

mod action;
pub mod interleaving;
pub mod leader_death;
mod leader_steps;
mod migration;
mod migration_interleaving;
mod migration_steps;
mod node;
mod node_steps;
pub mod piece;
mod replicated;
mod routine;
mod rule;
pub mod search;
mod shim_steps;
mod time;
pub mod walk;
mod world;

pub use action::Action;
pub use migration::{MigrationStep, Mode};
pub use replicated::Availability;
pub use rule::{Rule, Rules};
pub use world::{Disabled, Step, Violation, World};
