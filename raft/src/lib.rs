//! The shell round openraft: durable log, snapshots, peer service and the handle that the rest of Holm
//! uses. See README.md for the invariants, and [`Handle`] for how to use it.

mod advice;
mod applied;
pub mod cadence;
mod codec;
mod core;
pub mod data_dir;
mod exchange;
#[cfg(feature = "planted-faults")]
pub mod faults;
mod forward;
pub mod generation;
#[cfg(test)]
mod golden;
mod handle;
mod held_version;
mod history;
mod host;
pub mod identity;
mod leader_write;
mod leadership;
mod log_clock;
mod membership;
mod part_watchers;
mod peers;
mod planted;
mod progress_exchange;
mod propose;
mod published;
mod read;
mod rivalry;
#[cfg_attr(not(feature = "simulation"), doc(hidden))]
pub mod simulated;
pub mod snapshot;
mod start;
pub mod state_machine;
mod status;
pub mod store;
pub mod types;
mod upgrade;
mod wall_clocks;

pub use generation::restore_cluster;
pub use handle::Handle;
pub use held_version::hold_version;
pub use history::{HistoryError, stored_state, stored_version};
pub use host::fatal::{EXIT_CODE, ends_for_outside_cause, essential, on_store_failure};
pub use identity::Identity;
pub use leader_write::LeaderRead;
pub use leadership::leases;
pub use leadership::loads::Load;
pub use leadership::progress::ProgressTracker;
pub use leadership::transfer::TransferError;
pub use membership::address_overrides::tell_addresses;
pub use membership::credentials::{encrypts, stored_keys};
pub use membership::erase::erase_node;
pub use membership::join::{
    self, NewNode, init_closed_cluster, init_cluster, join_by_token, join_cluster, join_wishing,
};
pub use membership::other_host::DuplicateDataDir;
pub use peers::audited::AuditedCall;
pub use peers::rpc::{ClusterHypervisor, JoinOptions};
pub use progress_exchange::ProgressView;
pub use published::{Committed, ProposeError, Published, RaftStatus, ReadError, Removed};
pub use start::{Config, StartError, Timing, start};
pub use upgrade::{BlockReason, UpgradeBlocker};
