//! Confines each VMM to its own VM when the daemon is root.
//!
//! - **A user and group of its own**, without capabilities. No other VM on the host has that id, even under another daemon.
//! - **Access through the group.** The VM's disks keep their owner, so the VMM can change neither their mode nor its directory. The
//!   group of the VM's directory records the id. An id is free again only after its group has lost every file and tap.
//! - **A root directory of its own**, with only the VM's files and devices at their usual paths. The directories above them may
//!   therefore be private, and the host's device nodes and the files of shared volumes never change.

mod access;
mod ioctl_filter;
mod jail;
pub mod script;
pub mod shared_devices;
pub(crate) mod sockets;
mod taps;
mod users;

pub use self::access::{close_to_others, reclaim_unclaimed};
pub(crate) use self::access::{grant, grant_run, link_volume, revoke};
pub(crate) use self::jail::{Jail, enter_empty_jail};
pub(crate) use self::taps::give_tap;
pub use self::users::{HostLimit, UserRange, check};
