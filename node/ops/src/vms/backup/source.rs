//! The record and the disks of a VM on this node, as of one moment. Both kinds of backup begin here.

use std::sync::Arc;
use std::time::Duration;

use holm_api::{Code, VmBackup, backup};
use holm_model::actions::{self, VmAction};
use holm_model::image::ImageKind;
use holm_model::vm::{MissingPart, Vm};
use holm_model::{DiskId, Epoch, State as Model, VmId, lost_disks};
use holm_node_base::app::{App, chain};
use holm_vmm::hypervisor;
use holm_vmm::storage::{Captured, Error, Progress};
use holm_wording::Worded;

use crate::vms::lost;
use crate::vms::recipe::{has_boot_options, has_interface_options, recipe};
use crate::{Failure, Project, Result};

const MISSING_HINT: &str = "run `holm check` for the next step";

pub struct Source {
    /// The capture adds the sizes of the disks and the length of the pause.
    pub record: VmBackup,
    epoch: Epoch,
    /// The root disk, followed by the local volumes.
    disks: Vec<SourceDisk>,
}

/// The local volumes to read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Volumes {
    Included,
    /// Also those that backups leave out.
    All,
}

pub struct CaptureError {
    pub detail: String,
    pub hint: Option<&'static str>,
    /// Whether another attempt will probably succeed.
    pub is_temporary: bool,
}

impl Source {
    /// Checks that a reader of `format` can get a backup of `vm` from this node.
    pub async fn read(
        app: &App,
        state: &Model,
        project: &Project,
        vm: VmId,
        wanted: Volumes,
        format: u32,
    ) -> Result<Self> {
        let record = project.visible(state.vms.get(&vm), |vm| &vm.project);
        let record = record.ok_or_else(|| Failure::new(Code::NotFound, "the VM was deleted"))?;
        let name = &record.name;
        let claim = record.claim.as_ref().filter(|claim| claim.node == app.raft.node_id());
        let Some(claim) = claim else {
            let detail = format!("VM `{name}` is no longer on this node");
            return Err(Failure::new(Code::WrongState, detail).hint("try again"));
        };
        // A problem of a volume that is left out must not cost the backup of the other disks.
        let mut saved = record.clone();
        let is_included = |id: &_| state.volumes.get(id).is_none_or(|volume| !volume.no_backup);
        saved.spec.volumes.retain(|id| wanted == Volumes::All || is_included(id));
        actions::check(state, VmAction::Backup, &saved)?;
        // After a failed restore, an empty backup would become the VM's newest one.
        let is_blank = |part: &MissingPart| {
            let MissingPart::VolumeData(id) = part else { return false };
            state.local_volumes_of(record).any(|(it, _)| it.id == *id && it.file.lacks_data)
        };
        if lost_disks::is_empty(state, record) || record.recovery.hold.missing.iter().any(is_blank) {
            lost::check_has_data(state, record)?;
        }
        let image = state.images.get(&record.spec.image);
        if image.is_some_and(|image| image.kind == ImageKind::Qcow2Disk && image.disk.is_none()) {
            let detail = format!("the disk of VM `{name}` is a qcow2 file that the first release created");
            return Err(Failure::new(Code::WrongState, detail)
                .hint("a backup can contain only raw disks. Copy the data from inside the guest instead"));
        }
        let project = project.of_record(&record.project);
        app.check_disks(state, &saved)
            .await
            .map_err(|cause| Failure::new(Code::WrongState, cause.worded()))?;
        let has_root = holm_model::disk_faults::has_root_disk(state, record);
        let if_missing = has_root.then(|| "the VM's disk is missing from its node".to_owned());
        let mut disks = vec![SourceDisk { id: vm.into(), if_missing }];
        // The checks above need the real setting, on which their advice depends.
        let with_all = (wanted == Volumes::All).then(|| without_exclusions(state, vm));
        let state = with_all.as_deref().unwrap_or(state);
        check_settings(state, record, format)?;
        disks.extend(volumes(state, record, format)?);
        let mut record = recipe(state, &project, record, app.raft.now());
        // An earlier client would drop the setting without a warning. A refusal would cost the whole backup.
        if format < backup::FORMAT_WITH_SCREEN && std::mem::take(&mut record.screen) {
            record.left_out.push("its setting `screen`, which needs a later release of `holm`".to_owned());
        }
        if format < backup::FORMAT_WITH_USB {
            let lost = [
                ("usb", !std::mem::take(&mut record.usb).is_empty()),
                ("smbios", record.smbios.take().is_some()),
                ("limits", record.limits.take().is_some()),
            ];
            let lost = lost.into_iter().filter(|(_, is_set)| *is_set);
            record.left_out.extend(
                lost.map(|(name, _)| format!("its setting `{name}`, which needs a later release of `holm`")),
            );
        }
        Ok(Self { record, epoch: claim.epoch, disks })
    }

    /// Captures the root disk and the volumes, in this order. Dropping the future cancels the copy.
    pub async fn capture(
        &mut self,
        app: &App,
        pause_limit: Duration,
        progress: Arc<Progress>,
    ) -> std::result::Result<Captured, CaptureError> {
        let (vm, hypervisor) = (VmId(self.record.id), app.hypervisor.as_ref());
        let (storage, disks) = (hypervisor.storage(), Vec::from_iter(self.disks.iter().map(|disk| disk.id)));
        let readable = || async {
            let readable = app.until_disks_are_readable(vm).await;
            readable.map_err(|detail| CaptureError { detail, hint: None, is_temporary: false })
        };
        let before = readable().await?;
        let captured = storage.capture(hypervisor, vm, self.epoch, &disks, pause_limit, progress).await;
        let captured = captured.map_err(|error| CaptureError::from(&error))?;
        if let Some(error) = &captured.range_failure {
            tracing::warn!(%vm, error = chain(error), "the disks were not cloned in ranges, so the guest waited longer");
        }
        if readable().await? != before {
            return Err((&Error::Changed).into());
        }
        let mut sizes = Vec::new();
        for (disk, captured) in self.disks.iter().zip(&captured.disks) {
            if let (None, Some(detail)) = (&captured.file, &disk.if_missing) {
                return Err(CaptureError {
                    detail: detail.clone(),
                    hint: Some(MISSING_HINT),
                    is_temporary: false,
                });
            }
            let size = captured.file.as_ref().map(|file| file.metadata().map(|meta| meta.len())).transpose();
            sizes.push(size.map_err(|error| CaptureError::from(&error.into()))?);
        }
        let (record, gib) = (&mut self.record, |bytes: u64| bytes.div_ceil(1 << 30));
        // A volume may have grown since the state was read.
        for (volume, bytes) in record.volumes.iter_mut().zip(&sizes[1..]) {
            volume.size_gib = volume.size_gib.max(bytes.map_or(0, gib));
        }
        record.disk_bytes = sizes[0];
        record.vm.disk_gib = record.vm.disk_gib.max(record.disk_bytes.map(gib));
        record.paused_ms = u64::try_from(captured.paused.as_millis()).unwrap_or(u64::MAX);
        record.frozen = captured.freeze == Some(Ok(()));
        record.freeze_problem = captured.freeze.clone().and_then(|freeze| freeze.err());
        Ok(captured)
    }
}

/// The state as it would be if backups included all volumes of `vm`.
fn without_exclusions(state: &Model, vm: VmId) -> Box<Model> {
    let mut changed = Box::new(state.clone());
    for id in state.vms.get(&vm).into_iter().flat_map(|vm| &vm.spec.volumes) {
        if let Some(volume) = changed.volumes.get_mut(id) {
            volume.no_backup = false;
        }
    }
    changed
}

struct SourceDisk {
    id: DiskId,
    /// The error for a missing file, if the disk is known to have had one.
    if_missing: Option<String>,
}

/// Checks that a client that stores `format` can back up the settings of `vm`.
fn check_settings(state: &Model, vm: &Vm, format: u32) -> Result<()> {
    let needs = [
        (
            state.local_volumes_of(vm).any(|(volume, _)| volume.no_backup),
            backup::FORMAT_WITH_EXCLUDED_VOLUMES,
            "the setting `no_backup` on a volume",
        ),
        (has_boot_options(vm), backup::FORMAT_WITH_BOOT_OPTIONS, "an initramfs or no seed"),
        (
            has_interface_options(state, vm),
            backup::FORMAT_WITH_INTERFACE_OPTIONS,
            "security groups, bandwidth limits or extra addresses",
        ),
    ];
    let Some((_, needed, what)) = needs.into_iter().find(|(has, needed, _)| *has && format < *needed) else {
        return Ok(());
    };
    Err(Failure::new(Code::WrongState, format!("VM `{}` has {what}, which this client cannot save", vm.name))
        .hint(format!("make the backup with the current release of `holm`. Over REST, add `format={needed}` to the query")))
}

/// The local volumes that a backup of `vm` includes, if a client that stores `format` can back them up.
fn volumes(state: &Model, vm: &Vm, format: u32) -> Result<Vec<SourceDisk>> {
    let (mut disks, name) = (Vec::new(), &vm.name);
    for (volume, disk) in state.local_volumes_of(vm).filter(|(volume, _)| !volume.no_backup) {
        if format < backup::FORMAT_WITH_VOLUMES {
            let detail =
                format!("VM `{name}` has the local volume `{}`, which this client cannot save", volume.name);
            return Err(Failure::new(Code::WrongState, detail).hint(
                "make the backup with the current release of `holm`. Over REST, add `format=2` to the query",
            ));
        }
        volume.check_usable().map_err(|why| Failure::new(Code::WrongState, why.worded()))?;
        let missing = format!("the file of volume `{}` is missing from its node", volume.name);
        disks
            .push(SourceDisk { id: disk.id, if_missing: (volume.file.confirmed_gib > 0).then_some(missing) });
    }
    Ok(disks)
}

impl From<&Error> for CaptureError {
    fn from(error: &Error) -> Self {
        let hint = match error {
            Error::Unknown(_) | Error::Changed | Error::Moved => Some("try again"),
            Error::Pause(hypervisor::Error::PauseFailed(_)) => Some(
                "the guest may be frozen until its disks respond, and Holm then resumes it. Check the storage of its \
             disk and volumes, and try again when `holm vm show NAME` reports ACTIVE",
            ),
            Error::Pause(_) => {
                Some("stop the VM with `holm vm stop NAME`, so that the backup does not need to pause it")
            }
            Error::NoSpace(_) => Some(
                "stop the VM first, or keep its disk on XFS or btrfs. The backup then needs no temporary copy",
            ),
            Error::WouldTakeTooLong { .. } | Error::TooLong(_) => Some(
                "allow a longer pause with --max-pause, stop the VM first, or keep the disks of VMs on XFS or btrfs",
            ),
            Error::MissingDisk(_) => Some(MISSING_HINT),
            _ => None,
        };
        if let Error::NoSpace(shortage) = error {
            let detail = format!(
                "the disk of a running VM must first be copied on its node, because the node's file system cannot \
             clone files: {shortage}"
            );
            return Self { detail, hint, is_temporary: false };
        }
        let is_temporary = matches!(error, Error::Unknown(_) | Error::Changed | Error::Moved);
        Self { detail: chain(error), hint, is_temporary }
    }
}
