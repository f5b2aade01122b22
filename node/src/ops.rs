//! Operations on the cluster, independent of the API that calls them. An operation checks the caller's role, validates the
//! request, resolves names and proposes a command. See `ops/README.md`.

pub mod access_tokens;
pub mod admission;
pub mod aggregates;
pub mod alerts;
mod blocking;
mod caller;
pub mod cells;
pub mod cluster;
mod failure;
pub mod flavors;
pub mod groups;
pub mod images;
mod intent;
pub mod join_tokens;
pub mod keypairs;
mod names;
pub mod networks;
pub mod nodes;
pub mod operations;
pub mod placement;
mod project;
pub mod projects;
pub mod quotas;
pub mod reachability;
mod read;
pub mod reboot;
pub mod recovery;
pub mod replication;
pub mod security_groups;
pub mod snapshots;
mod stream;
pub mod usage;
pub mod vms;
pub mod volumes;
mod write;

pub use self::blocking::{run_blocking, run_detached};
pub use self::caller::Caller;
pub use self::failure::{Failure, Result, checked_name};
pub use self::intent::Intent;
pub use self::names::{node_name, node_ref, vm_name};
pub use self::project::Project;
pub use self::read::{READ_TIMEOUT, Snapshot};
pub use self::stream::{ByteStream, discard};
pub use self::write::{Accepted, Basis, Build, attempt, perform, perform_until_current};
pub use crate::clock::timestamp;
