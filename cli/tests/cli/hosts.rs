//! Upgrades from release archives and spare machines, with real daemons and simulated guests.

mod host;
mod publisher;
mod refusals;
mod returns;
mod rollouts;
mod site;
mod spares;
mod upgrades;
