//! One Cloud Hypervisor process: the configuration it gets, forking and ending it,
//! its API and its events. The shim drives it.

pub mod address_width;
pub mod client;
pub mod config;
pub mod disks;
pub mod events;
pub mod handle;
mod headroom;
pub mod info;
mod lifeline;
pub mod migration_stream;
pub mod process;
pub mod relocate;
pub mod validate;
pub mod workers;
