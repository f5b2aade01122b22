//! The agent makes this host match the replicated record: observe → plan → execute, one task a VM. Level-triggered: it
//! reads the state, never "what just happened", so it recovers from lost messages by itself.

pub mod adopt;
mod execute;
pub mod executor;
pub mod fence;
mod guest_hardware;
mod hardware;
mod hardware_attempt;
pub mod host_facts;
pub mod host_parts;
pub mod host_topology;
pub mod image_deletions;
pub mod images;
pub mod jobs;
pub mod load;
pub mod migration;
mod migration_facts;
mod migration_steps;
pub mod network;
mod network_records;
mod network_trails;
pub mod node_report;
pub mod orphans;
mod pause;
pub mod peer_addresses;
pub mod plan;
pub mod reboot;
mod recovery_survey;
pub mod report;
pub mod snapshot_schedule;
mod start;
pub mod start_order;
mod start_spec;
pub mod usage;
pub mod vms;
pub mod volumes;
mod worker;
