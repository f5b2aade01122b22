//! Operations on the cluster, independent of the API that calls them. An operation checks the caller's role, validates the
//! request, resolves names and proposes a command. See `ops/README.md`.

mod blocking;
mod caller;
mod failure;
mod intent;
mod names;
mod project;
mod read;
pub mod recovery;
mod stream;
pub mod vms;
mod write;

pub use self::blocking::{run_blocking, run_detached};
pub use self::caller::Caller;
pub use self::failure::{Failure, Result, checked_name};
pub use self::intent::Intent;
pub use self::names::{node_name, node_ref, timestamp, vm_name};
pub use self::project::Project;
pub use self::read::{READ_TIMEOUT, Snapshot};
pub use self::stream::{ByteStream, discard};
pub use self::write::{Accepted, Basis, Build, attempt, perform};
