//! Local volumes that backups leave out. No restore overwrites one, or replaces a lost one with an empty file.

use crate::apply::context::{Cx, check_expected, not_found, wrong_state};
use crate::command::SetVolumeBackup;
use crate::records::operation::Job;
use crate::records::vm::Vm;
use crate::records::volume::Volume;
use crate::values::codes;
use crate::values::id::VolumeId;
use crate::values::reply::{Kind, Outcome, Reason};

impl Cx<'_> {
    pub(super) fn set_volume_backup(&mut self, c: &SetVolumeBackup) -> Result<Outcome, Reason> {
        let volume = self.state.volumes.get(&c.id).ok_or_else(|| not_found(Kind::Volume, c.id))?.clone();
        check_expected(c.expected, volume.revision)?;
        if !volume.is_local() {
            return Err(wrong_state(codes::backup_of_shared_volume(&volume.name)));
        }
        if volume.no_backup == c.no_backup {
            return Ok(Outcome::Volume(c.id));
        }
        if c.no_backup
            && let Some(vm) = self.state.users_of_volume(c.id).find(|vm| self.is_restoring_into(vm, c.id))
        {
            return Err(wrong_state(codes::volume_awaits_backup(&volume.name, &vm.name)));
        }
        let what = if c.no_backup { "backup-off" } else { "backup-on" };
        self.event(Kind::Volume, c.id, &volume.name, what, "");
        self.state.volumes.insert(c.id, Volume { no_backup: c.no_backup, revision: self.revision, ..volume });
        Ok(Outcome::Volume(c.id))
    }

    fn is_restoring_into(&self, vm: &Vm, id: VolumeId) -> bool {
        match vm.operation.and_then(|operation| self.state.operations.get(&operation)?.job()) {
            Some(Job::Revert(job)) => return job.disks.iter().any(|disk| disk.id == id.into()),
            Some(Job::RestoreTrash(job)) if !job.creates_vm => {
                return job.disks.iter().any(|disk| disk.to == id.into());
            }
            _ => {}
        }
        let Some((_, restore)) = self.state.awaited_restore(vm) else { return false };
        let saved = &restore.request.volumes;
        saved.iter().filter_map(|one| self.state.volume_for_restore(vm, one, saved)).any(|it| it.id == id)
    }

    /// Lets a lost VM run without the lost volumes that its backup leaves out. Their records stay. The caller stores the VM.
    pub(super) fn detach_lost_excluded_volumes(&mut self, vm: &mut Vm) {
        let volumes = self.state.local_volumes_of(vm).map(|(volume, _)| volume);
        let lost: Vec<Volume> = volumes.filter(|it| it.no_backup && it.is_lost()).cloned().collect();
        for volume in lost {
            vm.spec.volumes.retain(|id| *id != volume.id);
            self.event(Kind::Vm, vm.id, &vm.name, "detaching", codes::of_volume(&volume.name));
        }
    }
}
