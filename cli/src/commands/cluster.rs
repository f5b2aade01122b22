//! `holm cluster …`

pub mod backup;
pub mod candidates;
pub mod freeze;
pub mod policy;
pub mod rebalance;
pub mod reboot;
mod release;
pub mod shutdown;
pub mod status;
pub mod upgrade;
pub mod what_if;
