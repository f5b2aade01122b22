//! The state and the services that all parts of the daemon share.

pub mod access;
pub mod app;
pub mod audit;
pub mod config;
pub mod consensus;
pub mod diagnostics;
pub mod health;
pub mod host;
pub mod lease;
pub mod listen;
pub mod notify;
pub mod peer;
pub mod spare;
pub mod tasks;
pub mod usage;
pub mod web;
