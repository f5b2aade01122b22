//! Overlaps the steps of a new VM's first start. The shim's program loads while the caller prepares the network, and the VMM
//! starts while the root disk is written.
//!
//! The run begins only when the disk and `spec.json` are durable. Until then, the VMM has no guest, and it ends with the start
//! or the daemon. After any failure up to that point, the ordinary start takes over and reports the cause.

use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{MaybeDone, maybe_done};
use holm_model::VmId;
use tokio::process::Child;
use tokio::time::timeout;

use super::CloudHypervisor;
use super::boot_files::{self, RootDisk};
use super::start::{Host, SHIM_PATIENCE, shim_result};
use crate::confinement;
use crate::durable::{self, Sync};
use crate::host::VmmUser;
use crate::hypervisor::{Boot, Error, NewRootDisk, StartSpec};
use crate::shim::gate::Opener;
use crate::task::{self, Task};
use crate::vm_dir::VmDir;
use crate::vm_files::{self, io_error};

/// How long a shim waits for its start, and a VMM for its disk. A VM cannot be observed while its VMM waits.
const GATE_PATIENCE: Duration = Duration::from_secs(5);
/// Without reflinks, a larger image can take minutes. The caller waits for it, and then decides whether the VM may still run.
const SMALL_IMAGE_BYTES: u64 = 128 << 20;
/// The unit of [`MetadataExt::blocks`].
const BLOCK_BYTES: u64 = 512;

/// The work that has begun for a VM's first start. Dropping it ends the shim.
pub(super) struct HeadStart {
    disk: MaybeDone<Task<Result<(), Error>>>,
    /// The source of the disk, and its size in GiB.
    made_from: (Boot, u64),
    shim: Child,
    gate: Opener,
}

impl CloudHypervisor {
    pub(super) async fn prepare_root_disk(&self, disk: NewRootDisk) {
        let NewRootDisk { vm, epoch, cluster, boot, disk_gib } = disk;
        let dir = self.dir(vm);
        if dir.path().exists() || dir.has_copy() {
            return;
        }
        let shim = self.spawn_gated_shim(vm).ok();
        if self.begin_epoch(&dir, epoch, Some(cluster)).is_err() {
            return;
        }
        let made_from = (boot.clone(), disk_gib);
        let mut disk =
            maybe_done(task::spawn_blocking(move || boot_files::make_root_disk(&dir, &boot, disk_gib)));
        if shim.is_none() || !is_small(&made_from.0) {
            (&mut disk).await;
        }
        let Some((shim, gate)) = shim else { return };
        self.head_starts.lock().insert(vm, HeadStart { disk, made_from, shim, gate });
        // No start follows if the VM is stopped meanwhile, or its network fails.
        let head_starts = Arc::downgrade(&self.head_starts);
        task::spawn(async move {
            tokio::time::sleep(GATE_PATIENCE).await;
            if let Some(head_starts) = head_starts.upgrade() {
                head_starts.lock().remove(&vm);
            }
        });
    }

    fn spawn_gated_shim(&self, vm: VmId) -> io::Result<(Child, Opener)> {
        let (gate, stdin) = Opener::pair()?;
        Ok((self.shim_command(vm, true).stdin(stdin).spawn()?, gate))
    }

    /// Returns whether the run has begun. If not, the shim is gone, and the root disk is no longer being written.
    pub(super) async fn use_head_start(
        &self,
        head_start: HeadStart,
        spec: &StartSpec,
        host: &Host,
    ) -> Result<bool, Error> {
        let HeadStart { mut disk, made_from, shim, mut gate } = head_start;
        let dir = self.dir(spec.vm);
        let forked = if is_plain_first_run(&dir, spec) {
            self.fork_vmm(&dir, spec, host, &mut gate).await.ok()
        } else {
            None
        };
        let _ = timeout(GATE_PATIENCE, &mut disk).await;
        // The VM may have been resized since the copy began, or bound to a lease since the shim's check.
        let has_disk =
            matches!(disk, MaybeDone::Done(Ok(Ok(())))) && made_from == (spec.boot.clone(), spec.disk_gib);
        let may_begin = has_disk
            && is_unbound(&dir, spec)
            && forked.is_some_and(|user| confinement::grant_run(&dir, spec.vm, false, user).is_ok());
        if may_begin && open(&mut gate).await.is_ok() {
            return shim_result(shim).await.map(|()| true);
        }
        drop(gate);
        let _ = shim_result(shim).await;
        disk.await;
        match vm_files::lock_ends(&dir).await.map_err(io_error("cannot read", dir.path()))? {
            true => Ok(false),
            false => Err(Error::Unknown("the shim of a cancelled start has not exited yet".to_owned())),
        }
    }

    /// Prepares everything except the root disk, and lets the shim fork the VMM. Returns the VMM's user.
    async fn fork_vmm(
        &self,
        dir: &VmDir,
        spec: &StartSpec,
        host: &Host,
        gate: &mut Opener,
    ) -> Result<Option<VmmUser>, Error> {
        let user = self.begin_run(dir, spec, host)?;
        let payload = self.prepare(dir, spec, user, RootDisk::InProgress).await?;
        let run = self.run_spec(dir, spec.clone(), &payload, host.clone(), user);
        let path = dir.file("spec.json");
        // The sync waits behind the root disk's data, so the shim continues first. No earlier record can be lost.
        durable::write_json(&path, &run, Sync::No).map_err(io_error("cannot write", &path))?;
        open(gate).await.map_err(io_error("cannot reach the shim of", dir.path()))?;
        let synced = task::spawn_blocking(move || sync(&path).map_err(io_error("cannot sync", &path))).await;
        synced.map_err(|error| Error::Unknown(error.to_string()))?.map(|()| user)
    }
}

fn is_small(boot: &Boot) -> bool {
    match boot {
        Boot::Kernel { .. } => true,
        Boot::Disk { source, .. } => {
            source.metadata().is_ok_and(|image| image.blocks() * BLOCK_BYTES <= SMALL_IMAGE_BYTES)
        }
    }
}

/// Fencing finds a VMM through `shim.json`, and reservations through `spec.json`, so those runs must be recorded first.
fn is_plain_first_run(dir: &VmDir, spec: &StartSpec) -> bool {
    spec.lease.is_none()
        && spec.volumes.is_empty()
        && !spec.is_replicated
        && !dir.file("spec.json").exists()
        && is_unbound(dir, spec)
}

fn is_unbound(dir: &VmDir, spec: &StartSpec) -> bool {
    matches!(dir.epoch(), Ok(Some(mark)) if mark.epoch == spec.epoch && !mark.bound)
}

async fn open(gate: &mut Opener) -> io::Result<()> {
    timeout(SHIM_PATIENCE, gate.open()).await?
}

fn sync(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()?;
    durable::sync_parent(path)
}
