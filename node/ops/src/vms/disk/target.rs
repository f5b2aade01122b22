//! Checks that this node may replace the disks of a VM, and lists them.

use holm_api::Code;
use holm_model::actions::{self, VmAction};
use holm_model::image::Image;
use holm_model::vm::{RestoredVolume, Vm, VmStatus, WantPower};
use holm_model::{Epoch, OperationId, State, VmId};
use holm_node_base::app::{App, chain};
use holm_vmm::storage::Placement;
use holm_vmm::task::may_block;

use super::receive::Part;
use crate::vms::restore;
use crate::{Failure, READ_TIMEOUT, Result};

pub async fn check_storage(app: &App) -> Result<()> {
    may_block(async { app.storage_problem() })
        .await
        .map_or(Ok(()), |problem| Err(Failure::new(Code::WrongState, problem)))
}

/// A placement whose disk may be replaced.
pub struct Target {
    pub vm: VmId,
    pub name: String,
    pub project: String,
    pub epoch: Epoch,
    /// The disks in the order of the upload.
    pub parts: Vec<Part>,
    /// The restore that awaits this disk.
    pub operation: Option<OperationId>,
    pub packed_bytes: Option<u64>,
    pub has_finished_restore: bool,
}

impl Target {
    pub fn check_awaits(&self, id: OperationId) -> Result<()> {
        if self.operation == Some(id) {
            return Ok(());
        }
        let detail =
            format!("operation {id} is not running on VM `{}`, so the disk was not replaced", self.name);
        Err(Failure::new(Code::WrongState, detail).hint(format!("check `holm operation show {id}`")))
    }

    pub async fn read(app: &App, vm: VmId, digest: &str) -> Result<Self> {
        app.storage.until_examined().await;
        let published = app.raft.read(READ_TIMEOUT).await?;
        let state = &published.state;
        let record = state.vms.get(&vm);
        let record = record.ok_or_else(|| Failure::new(Code::NotFound, format!("VM {vm} was deleted")))?;
        let name = record.name.clone();
        let refuse = |reason: &str, hint: String| {
            let detail = format!("VM `{name}` {reason}, so its disk cannot be replaced");
            Err(Failure::new(Code::WrongState, detail).hint(hint))
        };
        let claim = record.claim.as_ref().filter(|claim| claim.node == app.raft.node_id());
        let Some(claim) = claim else { return refuse("is no longer on this node", "try again".to_owned()) };
        let awaited = state.awaited_restore(record);
        // The disks can arrive while the cluster is stopping or building the VM. The commit waits for that.
        let is_settling =
            record.task_state.is_some() && awaited.is_some_and(|(it, _)| it.completion().is_some());
        if !is_settling {
            actions::check(state, VmAction::Restore, record)?;
        }
        check_storage(app).await?;
        let placement = Placement { vm, epoch: claim.epoch, cluster: app.raft.identity().cluster };
        may_block(async { app.hypervisor.storage().check_directory(placement) })
            .await
            .map_err(|error| Failure::new(Code::WrongState, chain(&error)))?;
        if record.status == VmStatus::Deleting || record.recovery.vacate.is_some() {
            return refuse("is leaving its node", format!("check `holm vm show {name}`"));
        }
        if record.power.want == WantPower::On || record.task_state.is_some() && !is_settling {
            return refuse("is not off", format!("stop it with `holm vm stop {name}`"));
        }
        if let Some(job) = state.operation_on(record).filter(|operation| operation.job().is_some()) {
            return refuse("has a running operation", format!("wait with `holm operation wait {}`", job.id));
        }
        let mut parts = match awaited {
            Some((_, restore)) => volume_parts(state, record, &restore.request.volumes)?,
            // A client of an earlier release sends only the root disk, and would not mention the volumes.
            None if state.local_volumes_of(record).next().is_some() => {
                let hint = "restore it with the current release of `holm`. Over REST, begin with `PUT /v1/vms/{vm}/restore`";
                return refuse("has local volumes that this client does not restore", hint.to_owned());
            }
            None if record.mirror.is_some() => {
                let hint = "restore it with the current release of `holm`. Over REST, begin with `PUT /v1/vms/{vm}/restore`";
                return refuse("has two copies", hint.to_owned());
            }
            None => Vec::new(),
        };
        if awaited.is_none_or(|(_, restore)| restore.request.disk_sha256.is_some()) {
            let disk_bytes = disk_bytes(state, record);
            if disk_bytes == 0 {
                return refuse("has no root disk", "create the VM with --disk".to_owned());
            }
            let (label, sha256) = ("the disk".to_owned(), digest.to_owned());
            parts.push(Part { disk: vm.into(), label, disk_bytes, packed_bytes: None, sha256 });
        }
        let expected = awaited.and_then(|(_, restore)| restore.request.disk_sha256.as_deref());
        if expected.is_some_and(|expected| !expected.eq_ignore_ascii_case(digest)) {
            return refuse(
                "awaits the disk of another backup",
                restore::advice(state, record).unwrap_or_default(),
            );
        }
        Ok(Self {
            vm,
            name,
            project: record.project.clone(),
            epoch: claim.epoch,
            parts,
            operation: awaited.map(|(operation, _)| operation.id),
            packed_bytes: awaited.and_then(|(_, restore)| restore.request.packed_bytes),
            has_finished_restore: record.restored.is_some(),
        })
    }
}

/// The volumes of `vm` that get the data of `saved`.
fn volume_parts(state: &State, vm: &Vm, saved: &[RestoredVolume]) -> Result<Vec<Part>> {
    let part = |one: &RestoredVolume| {
        let disk =
            state.volume_for_restore(vm, one, saved).and_then(|volume| state.disk_of_volume(volume.id));
        let disk = disk.ok_or_else(|| {
            Failure::new(
                Code::WrongState,
                format!("VM `{}` no longer has the volume `{}`", vm.name, one.name),
            )
        })?;
        Ok(Part {
            disk: disk.id,
            label: format!("volume `{}`", one.name),
            disk_bytes: disk.size_gib << 30,
            packed_bytes: Some(one.packed_bytes),
            sha256: one.sha256.clone(),
        })
    };
    saved.iter().map(part).collect()
}

/// Size of the VM's root disk, or 0 if it has none.
fn disk_bytes(state: &State, vm: &Vm) -> u64 {
    let of_image = state.images.get(&vm.spec.image).map_or(0, Image::disk_bytes);
    (vm.spec.size.disk_gib << 30).max(of_image)
}
