//! The scheduler against the real state machine: clusters are made by applying commands, and decisions
//! are judged by applying them.

mod admission;
mod advice;
mod alerts;
mod batches;
mod candidates;
mod cells;
mod cluster;
mod copies;
mod drain;
mod explain;
mod fencing;
mod filters;
mod filters_facts;
mod filters_nova;
mod fitness;
mod fixtures;
mod foresight;
mod groups;
mod health;
mod in_use;
mod migrating;
mod migrating_drain;
mod migration_controller;
mod migration_outlook;
mod n_plus_one;
mod n_plus_one_judge;
mod node_health;
mod odd_cases;
mod overdue;
mod parts;
mod placement;
mod power;
mod preempt;
mod properties;
mod rebalance;
mod reboot;
mod reference;
mod reference_parts;
mod reserve;
mod rest;
mod restart;
mod retry;
mod risk;
mod screens;
mod shutdown;
mod steps;
mod upgrade;
mod usb;
mod volumes;
mod weighers;
mod what_if;
mod world;

/// A number of random cases. `cargo xtask properties` runs all of them, and `cargo test` a quarter.
#[allow(clippy::disallowed_methods, reason = "the variable only chooses the length of a test")]
fn sweep<T: From<u8> + std::ops::Div<Output = T>>(full: T) -> T {
    if std::env::var_os("HOLM_FULL_SWEEPS").is_some() { full } else { full / T::from(4) }
}
