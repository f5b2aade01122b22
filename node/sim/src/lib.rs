//! Simulations for development, which are not shipped.
//!
//! - [`fencing`]: the protocol that keeps a VM from running twice, as a small model with every rule on a
//!   switch, and two ways to attack it;
//! - [`copies`]: the rules that keep every flushed write on a disk with two copies, as a similar model;
//! - [`cluster`]: the cluster on a simulated clock, network and hosts, driven by the product's own decisions;
//! - [`cells`]: a top and its cells, between which every message can be lost;
//! - [`rollouts`]: site files that a top releases to its cells, with undos, absences and restores;
//! - [`rng`]: the only source of randomness, so that a seed always gives the same run.

pub mod cells;
pub mod cluster;
pub mod copies;
pub mod fencing;
#[cfg(test)]
mod remote_repair;
pub mod rng;
pub mod rollouts;
#[cfg(test)]
mod upgrade_failover;
