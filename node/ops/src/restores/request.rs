//! The request for a restore, and the record that the cluster keeps of it.

use std::collections::BTreeMap;

use holm_api::backup::LATEST_FORMAT;
use holm_api::backups::{PLACE_PREFIX, RestoreBackup};
use holm_api::restores::{DiskFile, RestoreUpload};
use holm_api::{BeginRestore, CreateVm, Origin, RestoreVolume, VmBackup};
use holm_model::access::AccessRole;
use holm_model::alert::NO_BACKUP_TAG;
use holm_model::backup::{Backup, Drill};
use holm_model::version::Feature;
use holm_model::vm::{Availability, Completion, RestoreRequest, UNKNOWN_DIGEST, Unattended};
use holm_model::{ImageId, NodeId, State, VmId};

use crate::snapshots::schedule_settings;
use crate::vms::restore::to_request;
use crate::{Failure, Intent, Result, checked_name};

pub struct Request {
    /// The description of the VM.
    pub record: VmBackup,
    pub disks: Disks,
    pub options: RestoreBackup,
    pub purpose: Purpose,
    /// The nodes that cannot read the repository, each with a sentence that names the cause.
    pub unreadable: BTreeMap<NodeId, String>,
    /// The positions in `record.volumes` that are skipped, because the VM's backups now leave those volumes out.
    pub spared: Vec<usize>,
}

/// The source of the disks.
#[allow(clippy::large_enum_variant, reason = "a request has one, and is rarely moved")]
pub enum Disks {
    /// A backup that the caller may read.
    Repository(Backup),
    /// A client or a top sends them.
    Upload(RestoreUpload),
}

/// A drill and a move have reserved the VM's id, and provide its images in the order of the record.
pub enum Purpose {
    Restore,
    /// A temporary copy that shares nothing with its original.
    Drill {
        id: VmId,
        images: Vec<ImageId>,
    },
    /// The same VM in another cell. It can lose only its flavor, its addresses and its published ports.
    Move {
        id: VmId,
        images: Vec<ImageId>,
    },
}

impl Request {
    pub(super) fn name(&self) -> &str {
        self.options.name.as_deref().unwrap_or(&self.record.vm.name)
    }

    /// Whether cloud-init may have set the guest up before the backup.
    pub(super) fn has_booted(&self) -> bool {
        self.record.disk_bytes.is_some() || self.record.was_on
    }

    pub(super) fn is_for_user(&self) -> bool {
        matches!(self.purpose, Purpose::Restore)
    }

    pub(super) fn is_move(&self) -> bool {
        matches!(self.purpose, Purpose::Move { .. })
    }

    /// Whether the VM's node reads the disks by itself.
    pub(super) fn is_unattended(&self) -> bool {
        self.is_for_user() && matches!(self.disks, Disks::Repository(_))
    }

    pub(super) fn check(&self, intent: &Intent) -> Result<()> {
        intent.require(AccessRole::Operator)?;
        intent.refuse_if_match()?;
        let Self { record, options, disks, .. } = self;
        let upload = match disks {
            Disks::Upload(upload) if self.is_for_user() => Some(upload),
            _ => None,
        };
        let is_incomplete = upload.is_some_and(|it| {
            it.disk.is_some() != record.disk_bytes.is_some() || it.volume_files.len() != record.volumes.len()
        });
        let least = 1 + usize::from(record.vm.initramfs.is_some());
        let faults = [
            (record.format > LATEST_FORMAT, "record", "is from a later release of Holm"),
            (
                !(least..=least + 1).contains(&record.images.len()),
                "record",
                "must name an image, and at most one kernel and one initramfs",
            ),
            (is_incomplete, "upload", "must have one file for each disk in the record"),
            (upload.is_some() && options.salvage, "salvage", "applies only to a backup in a repository"),
            (options.replace_disk && options.node.is_some(), "node", "applies only to a new VM"),
            (options.stop && !options.replace_disk, "stop", "applies only with `replace_disk`"),
            (
                !options.only_disks.is_empty() && !options.replace_disk,
                "only_disks",
                "applies only with `replace_disk`",
            ),
            (options.from_vm.is_some_and(|id| id != record.id), "from_vm", "is not the VM of this backup"),
        ];
        match faults.into_iter().find(|(applies, ..)| *applies) {
            Some((_, field, message)) => Err(Failure::invalid(field, message)),
            None if options.replace_disk => self.check_chosen_disks(),
            None => checked_name(self.name()),
        }
    }

    /// Leaves a drill only the disks and the size, and nothing that it could take from the original.
    pub(super) fn isolated_for_drill(mut self) -> Self {
        let Purpose::Drill { id, .. } = self.purpose else { return self };
        let (name, record) = (Drill::name_of(id), &mut self.record);
        for (at, volume) in record.volumes.iter_mut().enumerate() {
            volume.name = format!("{name}-{}", at + 1);
        }
        record.description = format!("Temporary VM of a drill of VM {}", record.vm.name);
        record.tags = vec![NO_BACKUP_TAG.to_owned()];
        record.metadata.clear();
        // Either would let a scheduled drill raise the cluster's version.
        (record.readiness, record.screen) = (None, false);
        (record.usb, record.smbios, record.limits) = (Vec::new(), None, None);
        (record.was_on, record.protected, record.copies, record.snapshot_schedule) =
            (true, false, None, None);
        record.vm = CreateVm {
            name,
            vcpus: record.vm.vcpus,
            memory_mib: record.vm.memory_mib,
            disk_gib: record.vm.disk_gib,
            initramfs: record.vm.initramfs.take(),
            no_seed: record.vm.no_seed,
            cmdline: record.vm.cmdline.take(),
            availability: Some(Availability::Pinned),
            networks: Some(Vec::new()),
            ..CreateVm::default()
        };
        self
    }

    /// The disks that the VM awaits. Those in a repository have the backup's id as their digest, which ties them to it.
    pub(super) fn awaited(&self, state: &State, origin: Origin) -> BeginRestore {
        let Self { record, options, disks, .. } = self;
        let RestoreUpload { place, disk, volume_files } = match disks {
            Disks::Upload(upload) => upload.clone(),
            Disks::Repository(backup) => {
                let repository = state.vault.repositories.get(&backup.repository).map_or("", |it| &it.name);
                let file = DiskFile { bytes: 0, sha256: backup.id.to_string() };
                RestoreUpload {
                    place: Some(format!("{PLACE_PREFIX}{repository}:{}", backup.id)),
                    disk: record.disk_bytes.map(|_| file.clone()),
                    volume_files: vec![file; record.volumes.len()],
                }
            }
        };
        let (disk, positions) = (disk.filter(|_| options.selects(None)), self.positions());
        let chosen = || positions.iter().filter_map(|at| record.volumes.get(*at).zip(volume_files.get(*at)));
        let files = chosen().map(|(_, file)| file).chain(&disk);
        let packed_bytes = files.map(|it| it.bytes).fold(0, u64::saturating_add);
        let volumes = chosen().map(|(saved, file)| RestoreVolume {
            name: saved.name.clone(),
            serial: saved.serial.clone(),
            size_gib: saved.size_gib,
            packed_bytes: file.bytes,
            sha256: file.sha256.clone(),
        });
        BeginRestore {
            source: record.id,
            taken_at: record.taken_at.clone(),
            place: self.is_for_user().then(|| place.unwrap_or_else(|| "BACKUP".to_owned())),
            disk_sha256: disk
                .map(|it| it.sha256)
                .or_else(|| self.is_move().then(|| UNKNOWN_DIGEST.to_owned())),
            packed_bytes: Some(packed_bytes).filter(|bytes| *bytes > 0),
            off: options.off || options.salvage || !record.was_on,
            origin,
            volumes: volumes.collect(),
            profile: Some(record.profile.unwrap_or_default()),
        }
    }

    /// The settings that a new VM gets after its disks, because an unfinished restore must be able to delete it.
    pub(super) fn later_settings(&self, is_copy: bool) -> Completion {
        Completion {
            // A copy with another name is as unprotected as a clone.
            protects: self.record.protected && (!is_copy || self.name() == self.record.vm.name),
            snapshot_schedule: self.record.snapshot_schedule.map(schedule_settings),
            ..Completion::default()
        }
    }

    /// The record of the operation, with as much of `completion` as the cluster's version can store. Only a stop or a choice
    /// of disks raises it.
    pub(super) fn stored(
        &self,
        state: &State,
        awaited: &BeginRestore,
        mut completion: Completion,
    ) -> RestoreRequest {
        if state.supports(Feature::RestoreReaders) {
            completion.avoided =
                self.unreadable.iter().map(|(node, cause)| (*node, cause.as_str().into())).collect();
        }
        let completes =
            !self.is_move() && (state.supports(Feature::RestoreCompletion) || completion.stops_vm);
        let unattended = Unattended {
            protects: completion.protects && !completes,
            snapshot_schedule: completion.snapshot_schedule.filter(|_| !completes),
            salvages: self.options.salvage,
        };
        RestoreRequest {
            unattended: self.is_unattended().then_some(unattended),
            completion: completes.then_some(completion),
            positions: self.is_partial().then(|| self.positions().into_iter().map(|at| at as u32).collect()),
            ..to_request(awaited)
        }
    }
}
