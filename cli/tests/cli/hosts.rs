//! Upgrades from release archives and spare machines, with real daemons and simulated guests.

mod adoptions;
pub mod host;
mod hypervisors;
mod installer;
pub mod publisher;
mod refusals;
mod returns;
mod rollouts;
pub mod site;
pub mod spares;
mod updates;
mod upgrades;
