//! Settings of the driver for its host. Several daemons on one machine differ in `vm_dir` and `run_dir` and
//! share nothing.

use std::ffi::OsString;
use std::path::PathBuf;

use crate::confinement::UserRange;

/// Settings of [`CloudHypervisor`](super::CloudHypervisor).
#[derive(Clone, Debug)]
pub struct Settings {
    /// One directory per VM, on disk.
    pub vm_dir: PathBuf,
    /// One directory of sockets per VM; on tmpfs, and short: a socket's path has 107 bytes at most.
    pub run_dir: PathBuf,
    /// How to start a shim.
    pub shim: ShimCommand,
    /// The VMM; chosen among those of releases and `PATH` when absent.
    pub vmm_binary: Option<PathBuf>,
    /// Records which of these has booted the test guest.
    pub proof_file: Option<PathBuf>,
    /// Firmware that boots disk images without a kernel; looked for in the usual places when absent.
    pub firmware: Option<PathBuf>,
    /// The option ROM of screens; looked for in the usual places when absent.
    pub screen_rom: Option<PathBuf>,
    /// The ids with which VMMs are confined. Without them, VMMs run as the daemon's user.
    pub vmm_users: Option<UserRange>,
}

/// A program that calls [`shim::main`](crate::shim::main) with the arguments after `args`, and serves screens too.
#[derive(Clone, Debug)]
pub struct ShimCommand {
    pub exe: PathBuf,
    /// Arguments before the shim's own: `["shim"]` if the daemon executes itself.
    pub args: Vec<OsString>,
}
