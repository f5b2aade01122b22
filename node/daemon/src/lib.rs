//! The commands of `holmd`, and the wiring that starts the parts of the daemon.

pub mod address;
pub mod cli;
pub mod commands;
pub mod line;
mod wiring;
