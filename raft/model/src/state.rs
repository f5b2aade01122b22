//! The replicated state: all records, the indexes kept beside them, recent events and replies, and snapshots of them.

mod accept;
mod alerts;
pub mod cells;
mod clock;
mod copies;
mod description;
mod disk_snapshots;
pub mod disks;
pub mod event;
mod flavors;
mod free_capacity;
mod freeze;
pub mod generation;
mod group_hosts;
pub(crate) mod host_names;
mod incomplete;
mod lookup;
mod migrations;
mod mirrors;
pub mod node_summary;
pub mod nodes;
mod operations;
pub mod port_index;
mod ports;
mod projects;
pub mod replicated;
mod restored_volumes;
mod rolling_reboot;
mod security_groups;
mod seeds;
pub mod snapshot;
pub mod table;
mod volumes;
pub mod window;

pub use replicated::{Cluster, Leadership, State};
