//! The request that begins a restore from a repository.

use holm_api::backups::{PLACE_PREFIX, RestoreBackup};
use holm_api::restore::unbootable_warning;
use holm_api::{BeginRestore, Origin, RestoreVolume, VmBackup};
use holm_model::backup::Backup;
use holm_model::image::ImageKind;
use holm_model::vm::Unattended;
use holm_model::{ImageId, State};

use crate::app::Shared;
use crate::ops::Intent;

/// A request, with the backup that it names.
pub struct Restoring<'a> {
    pub app: &'a Shared,
    pub intent: &'a Intent,
    pub body: &'a RestoreBackup,
    pub backup: Backup,
    pub record: VmBackup,
    /// The state at the beginning of the request.
    pub state: &'a State,
}

impl Restoring<'_> {
    pub fn name(&self) -> &str {
        self.body.name.as_deref().unwrap_or(&self.record.vm.name)
    }

    pub fn has_booted(&self) -> bool {
        self.record.disk_bytes.is_some() || self.record.was_on
    }

    pub fn place(&self) -> String {
        let repository = self.state.vault.repositories.get(&self.backup.repository).map_or("", |it| &it.name);
        format!("{PLACE_PREFIX}{repository}:{}", self.backup.id)
    }

    /// The warning for a VM with these images that cannot start on its restored disks.
    pub fn boot_obstacle(&self, state: &State, images: impl Iterator<Item = ImageId>) -> Option<String> {
        images
            .filter_map(|id| state.images.get(&id))
            .filter(|image| image.kind == ImageKind::Kernel || self.record.disk_bytes.is_none())
            .find(|image| !state.holds_image(image))
            .map(|image| unbootable_warning(self.name(), &image.name))
    }

    pub fn request(&self, origin: Origin, settings: Unattended, can_boot: bool) -> BeginRestore {
        BeginRestore {
            place: Some(self.place()),
            off: self.body.off || self.body.salvage || !can_boot || !self.record.was_on,
            origin,
            unattended: Some(Unattended { salvages: self.body.salvage, ..settings }),
            ..from_repository(&self.backup, &self.record)
        }
    }
}

/// Describes the disks of a backup for a restore. Their digest is the backup's id, which ties the restore to this backup.
pub fn from_repository(backup: &Backup, record: &VmBackup) -> BeginRestore {
    let digest = backup.id.to_string();
    let volume = |saved: &holm_api::BackupVolume| RestoreVolume {
        name: saved.name.clone(),
        serial: saved.serial.clone(),
        size_gib: saved.size_gib,
        packed_bytes: 0,
        sha256: digest.clone(),
    };
    BeginRestore {
        source: record.id,
        taken_at: record.taken_at.clone(),
        place: None,
        disk_sha256: record.disk_bytes.map(|_| digest.clone()),
        packed_bytes: None,
        off: true,
        origin: Origin::default(),
        volumes: record.volumes.iter().map(volume).collect(),
        profile: Some(record.profile.unwrap_or_default()),
        unattended: None,
    }
}
