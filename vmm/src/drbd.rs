//! Drives the kernel's DRBD 8.4, and keeps the files of this node's copy of a VM's disks.
//!
//! ```text
//! /dev/holm/<vm>/<disk> ─► DRBD minor ─┬─► loop device ─► <root>/copies/<vm>/root.img, or <root>/volumes/<disk>.img
//!                                      └─► loop device ─► <root>/copies/<vm>/<disk>.md
//! ```
//!
//! One resource holds all disks of a VM, and outlives the daemon. This module only performs steps.
//! [`holm_model::mirror::plan`] decides which step is safe. All calls block, so run them with `spawn_blocking`.

mod attach;
mod availability;
mod connection;
mod copy_files;
mod error;
mod hints;
mod kernel_module;
mod layout;
mod listing;
mod metadata;
mod nodes;
mod notes;
mod observe;
mod overwritten;
mod proc_drbd;
mod programs;
mod provision;
mod removal;
mod resource;
mod roles;
mod session;
mod sizes;
mod summary;

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use holm_model::VmId;

pub use self::availability::{Unavailable, check_software};
pub use self::connection::Peer;
use self::copy_files::CopyFiles;
pub use self::copy_files::Home;
pub use self::error::Error;
pub use self::layout::{Content, LaidOutDisk, Layout, Origin};
pub use self::observe::{AttachedDisk, Observed};
pub use self::resource::Resource;
use self::session::Session;
pub use crate::device_nodes::{device_dir, device_path};

/// The DRBD resources of one node. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Drbd {
    vm_root: PathBuf,
    run_dir: PathBuf,
    is_file_system_checked: Arc<AtomicBool>,
}

impl Drbd {
    /// `vm_root` contains the directories of VMs. `run_dir` should be on tmpfs.
    pub fn new(vm_root: &Path, run_dir: &Path) -> Self {
        Self {
            vm_root: vm_root.to_owned(),
            run_dir: run_dir.to_owned(),
            is_file_system_checked: Arc::default(),
        }
    }

    /// Checks that this node can hold copies. This does not load the module, and normally starts no process.
    pub fn check(&self) -> Result<(), Unavailable> {
        availability::check_software()?;
        availability::check_exclusive(&self.run_dir)?;
        if !self.is_file_system_checked.load(Ordering::Relaxed) {
            let is_checked = availability::check_file_system(&self.vm_root)?;
            self.is_file_system_checked.store(is_checked, Ordering::Relaxed);
        }
        Ok(())
    }

    /// The VMs that have a copy directory or a resource on this node, in order.
    pub fn vms(&self) -> io::Result<Vec<VmId>> {
        let mut vms = BTreeSet::from_iter(copy_files::list(&self.vm_root)?);
        vms.extend(notes::all(&self.run_dir)?.into_iter().map(|(vm, _)| vm));
        Ok(vms.into_iter().collect())
    }

    /// The resource of `vm`. It need not exist.
    pub fn resource(&self, vm: VmId) -> Resource {
        Resource { drbd: self.clone(), files: CopyFiles::new(&self.vm_root, vm), vm }
    }

    /// Changes when the state of a resource may have changed. A thread watches DRBD for as long as a receiver exists.
    pub fn hints(&self) -> tokio::sync::watch::Receiver<()> {
        hints::watch()
    }
}

/// Makes the resource secondary after its VMM was killed, and releases the I/O that keeps the VMM alive (FENCING.md,
/// rule 33b). Does nothing if the VM has no resource.
pub fn step_down_after_kill(run_dir: &Path, vm: VmId) -> Result<(), Error> {
    match notes::read(run_dir, vm)? {
        Some(_) => Session::begin(run_dir, vm)?.step_down(),
        None => Ok(()),
    }
}
