//! Decides which disks of a backup a restore uses.
//!
//! A restore from a repository skips the volumes that the VM's backups now leave out. A client decides which files it sends, so
//! an upload must choose the other disks itself. In every case, apply refuses to overwrite such a volume.

use holm_api::{Code, Origin};
use holm_model::vm::Vm;
use holm_model::volume::{Volume, choice_of};
use holm_model::{State, lost_disks};

use super::request::Request;
use super::target::{self, Target};
use crate::vms::restore::to_request;
use crate::{Failure, Intent, Result};

impl Request {
    /// The positions in `record.volumes` of the volumes to restore.
    pub(super) fn positions(&self) -> Vec<usize> {
        let volumes = self.record.volumes.iter().enumerate();
        let chosen = volumes.filter(|(_, volume)| self.options.selects(Some(&volume.name)));
        chosen.map(|(at, _)| at).filter(|at| !self.spared.contains(at)).collect()
    }

    /// Whether the backup has a root disk, and the restore uses it.
    pub(super) fn restores_root(&self) -> bool {
        self.record.disk_bytes.is_some() && self.options.selects(None)
    }

    /// Whether the restore skips a disk that the backup has.
    pub(super) fn is_partial(&self) -> bool {
        self.restores_root() != self.record.disk_bytes.is_some()
            || self.positions().len() < self.record.volumes.len()
    }

    pub(super) fn check_chosen_disks(&self) -> Result<()> {
        let root = self.record.disk_bytes.map(|_| choice_of(None));
        let volumes = self.record.volumes.iter().map(|volume| choice_of(Some(&volume.name)));
        let present: Vec<String> = root.into_iter().chain(volumes).collect();
        let Some(name) = self.options.only_disks.iter().find(|name| !present.contains(name)) else {
            return Ok(());
        };
        let hint = if self.record.excluded_volumes.iter().any(|it| choice_of(Some(&it.name)) == *name) {
            "the backup of this volume was turned off. Give the id or the dated folder of a backup from before that. For a repository, `holm backup list` shows \
             the later ones as partial"
                .to_owned()
        } else if present.is_empty() {
            "the backup has no disks. Choose another one".to_owned()
        } else {
            format!("choose from these disks: {}", present.join(", "))
        };
        Err(Failure::invalid(
            "only_disks",
            format!("names the disk `{name}`, which the backup does not contain"),
        )
        .hint(hint))
    }
}

/// The value for [`Request::spared`].
pub fn spared(state: &State, intent: &Intent, request: &Request) -> Vec<usize> {
    if !request.is_unattended() || !request.options.only_disks.is_empty() {
        return Vec::new();
    }
    let Ok(Target::InPlace(vm)) = target::find(state, intent, request) else { return Vec::new() };
    let saved = to_request(&request.awaited(state, Origin::default())).volumes;
    let is_spared =
        |at: &usize| state.volume_for_restore(vm, &saved[*at], &saved).is_some_and(Volume::refuses_restore);
    (0..saved.len()).filter(is_spared).collect()
}

/// Refuses a choice that restores no disk, or that leaves a VM which `is_empty` without data that the backup has.
pub fn check(state: &State, request: &Request, vm: &Vm, is_empty: bool) -> Result<()> {
    let (name, positions) = (&vm.name, request.positions());
    if !request.is_partial() {
        return Ok(());
    }
    if positions.is_empty() && !request.restores_root() {
        let detail =
            format!("the backup contains only volumes that the backups of VM `{name}` now leave out");
        return Err(Failure::new(Code::WrongState, detail)
            .hint("to overwrite such a volume, first run `holm volume set VOLUME --backup on`"));
    }
    let is_kept = |serial: &str| {
        state.local_volumes_of(vm).any(|(it, _)| it.refuses_restore() && it.serial() == serial)
    };
    let mut volumes = request.record.volumes.iter().enumerate();
    let skips_lost_disk = !request.options.selects(None) && request.record.disk_bytes.is_some()
        || volumes.any(|(at, saved)| !positions.contains(&at) && !is_kept(&saved.serial));
    if is_empty && skips_lost_disk && !request.options.only_disks.is_empty() {
        let detail = format!("VM `{name}` has lost its disks, so it needs all the disks of the backup");
        return Err(Failure::new(Code::WrongState, detail).hint("repeat the restore without `only_disks`"));
    }
    Ok(())
}

/// The warnings about the lost volumes that apply detaches from `vm`, because the backup leaves them out.
pub fn detached(state: &State, request: &Request, vm: &Vm) -> Vec<String> {
    if !lost_disks::needs_node(state, vm) {
        return Vec::new();
    }
    let saved = to_request(&request.awaited(state, Origin::default())).volumes;
    let is_filled = |volume: &Volume| {
        saved.iter().filter_map(|one| state.volume_for_restore(vm, one, &saved)).any(|it| it.id == volume.id)
    };
    let lost = state.local_volumes_of(vm).filter(|(it, _)| it.no_backup && it.is_lost() && !is_filled(it));
    lost.map(|(volume, disk)| {
        format!(
            "volume {0} was lost with its node, and is not in the backup. It is detached, and VM {1} runs without it. For an \
             empty one, run `holm volume delete {0} --delete-data`, `holm volume create {0} --size {2}G --no-backup` and \
             `holm vm attach {1} {0}`",
            volume.name, vm.name, disk.size_gib
        )
    })
    .collect()
}
