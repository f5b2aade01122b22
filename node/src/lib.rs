//! The Holm daemon: REST, the leader's driver, the agent, and everything wired together.

pub mod addresses;
pub mod agent;
pub mod app;
pub mod audit;
pub mod cells;
pub mod cli;
pub mod clock;
pub mod config;
pub mod event_log;
pub mod guests;
pub mod health;
pub mod http;
pub mod leader;
pub mod lease;
pub mod lifecycle;
pub mod listen;
pub mod log;
pub mod pace;
pub mod peer;
pub mod program;
mod raft_thread;
pub mod recover;
pub mod reset;
pub mod systemd;
pub mod web_origin;
pub mod wiring;
