//! Operations on the cluster, independent of the API that calls them. An operation checks the caller's role, validates the
//! request, resolves names and proposes a command. See `README.md`.

pub mod access_tokens;
pub mod admission;
pub mod aggregates;
pub mod alerts;
pub mod audit;
pub mod backups;
mod blocking;
mod caller;
pub mod cell_limit;
pub mod cells;
pub mod cluster;
mod failure;
pub mod flavors;
pub mod groups;
pub mod host_updates;
pub mod http;
pub mod images;
mod intent;
pub mod join_tokens;
pub mod keypairs;
mod names;
pub mod networks;
pub mod next_actions;
pub mod nodes;
pub mod openstack;
pub mod operations;
pub mod orphans;
pub mod people;
pub mod placement;
mod project;
pub mod projects;
pub mod proof;
pub mod quotas;
pub mod reachability;
mod read;
pub mod reboot;
pub mod recovery;
pub mod replication;
pub mod restores;
pub mod risks;
pub mod rollouts;
pub mod security_groups;
pub mod sessions;
mod setback;
pub mod shutdown;
pub mod sites;
pub mod snapshots;
pub mod spares;
pub mod sso;
mod stream;
#[cfg(test)]
#[path = "../../agent/src/test_vm.rs"]
mod test_vm;
pub mod trash;
pub mod upgrade;
pub mod usage;
pub mod usb;
mod versions;
pub mod vms;
pub mod volumes;
pub mod waits;
pub mod web_name;
mod write;

pub use holm_node_base::host::clock::timestamp;

pub use self::blocking::{run_blocking, run_detached};
pub use self::caller::Caller;
pub use self::failure::{Failure, Result, checked_name};
pub use self::intent::{Intent, Rehearsal};
pub use self::names::{check_is_own, node_name, node_ref, vm_name};
pub use self::project::Project;
pub use self::read::{READ_TIMEOUT, Snapshot};
pub use self::stream::{ByteStream, discard};
pub use self::versions::require_feature;
pub use self::write::{Accepted, Basis, Build, attempt, perform, perform_until_current};
