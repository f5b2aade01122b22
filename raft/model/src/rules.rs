//! Rules over the whole state, which the scheduler and apply share.

pub mod actions;
pub mod alerts;
pub mod backup_alerts;
pub mod backups;
pub(crate) mod device_choice;
pub mod disk_faults;
pub mod disk_series;
pub mod extra_specs;
pub mod feasible;
pub mod firewall;
pub mod guests;
pub mod image_holders;
pub mod link;
pub mod migration;
pub mod names;
pub mod quota;
pub mod reachability;
pub mod rebootable;
pub mod replication;
pub mod required_node;
pub mod resize;
pub mod retention;
pub mod rollouts;
pub mod snapshot_schedule;
