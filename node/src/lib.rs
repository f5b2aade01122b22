//! The Holm daemon: REST, the leader's driver, the agent, and everything wired together.

pub mod access;
pub mod address;
pub mod agent;
pub mod app;
pub mod audit;
pub mod background;
pub mod cells;
pub mod cli;
pub mod commands;
pub mod config;
pub mod consensus;
pub mod diagnostics;
pub mod health;
pub mod host;
pub mod http;
pub mod lease;
pub mod listen;
pub mod notify;
pub mod ops;
pub mod peer;
pub mod spare;
pub mod tasks;
pub mod usage;
pub mod web;
pub mod wiring;
