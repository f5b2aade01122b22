//! Receives the disks of a VM from its node. The VM's record decides which disks an export must have.

use holm_api::{BackupPart, BackupParts, BackupProgress, DiskKind, Vm, VmBackup};
use hyper::body::Incoming;

use super::directory::Directory;
use super::disk_file::DiskFile;
use crate::args::vm_export::DiskFormat;
use crate::client::body::{cut_off, next_bytes};
use crate::error::Error;
use crate::output::record::vm_export::Disk;
use crate::progress::Progress;

/// Writes the disks into `directory`, and returns them with the VM's settings from the same moment.
pub async fn disks(
    body: Incoming,
    vm: &Vm,
    format: DiskFormat,
    directory: &Directory,
) -> Result<(VmBackup, Vec<Disk>), Error> {
    let (mut stream, progress) =
        (Stream { body, parts: BackupParts::default(), ahead: None }, Progress::new());
    let capturing = format!("{}: copying the disks on its node", vm.name);
    progress.step(&capturing);
    let settings = loop {
        match stream.next_part().await? {
            BackupPart::News(BackupProgress::Copying { done_bytes, total_bytes }) => {
                progress.bar(&capturing, done_bytes, total_bytes);
            }
            BackupPart::News(BackupProgress::Vm(settings)) => break settings,
            _ => return Err(out_of_order()),
        }
    };
    check_volumes(vm, &settings)?;
    let disks = planned(&settings, format);
    let mut volume_index = 0;
    for disk in &disks {
        if disk.volume.is_some() {
            stream.expect(BackupProgress::Volume { index: volume_index }).await?;
            volume_index += 1;
        }
        let cannot_write = |error| directory.cannot_write(&disk.file)(error);
        let mut file =
            DiskFile::new(directory.create(&disk.file)?, format, disk.size_bytes).map_err(cannot_write)?;
        let writing = format!("{}: writing {}", vm.name, disk.file);
        loop {
            match stream.next_part().await? {
                BackupPart::Disk(bytes) => file.push(&bytes).map_err(cannot_write)?,
                BackupPart::News(BackupProgress::Sent { done_bytes }) => {
                    progress.bar(&writing, done_bytes, disk.size_bytes);
                }
                following => {
                    stream.ahead = Some(following);
                    break;
                }
            }
        }
        file.finish().map_err(cannot_write)?;
    }
    stream.expect(BackupProgress::End).await?;
    Ok((*settings, disks))
}

fn check_volumes(vm: &Vm, settings: &VmBackup) -> Result<(), Error> {
    let is_sent = |name: &str| settings.volumes.iter().any(|volume| volume.name == name);
    match vm.disks.iter().find(|disk| disk.kind == DiskKind::Volume && !is_sent(&disk.owner)) {
        None => Ok(()),
        Some(missing) => Err(Error::Failed {
            detail: format!("the node did not include the local volume `{}`", missing.owner),
            hint: Some("if the volume was being attached or detached, run the command again".to_owned()),
        }),
    }
}

/// The disks in the order in which the node sends them.
fn planned(settings: &VmBackup, format: DiskFormat) -> Vec<Disk> {
    let format = format.as_str();
    let disk = |name: &str, size_bytes: u64| Disk {
        file: format!("{name}.{format}"),
        format,
        bus: "virtio",
        size_bytes,
        volume: None,
        serial: None,
    };
    let mut disks = Vec::from_iter(settings.disk_bytes.map(|size_bytes| disk("root", size_bytes)));
    for (index, volume) in settings.volumes.iter().enumerate() {
        // The number keeps the order, and separates names on file systems that ignore case.
        let name = format!("volume-{}-{}", index + 1, volume.name.replace('/', "_"));
        disks.push(Disk {
            volume: Some(volume.name.clone()),
            serial: Some(volume.serial.clone()),
            ..disk(&name, volume.size_gib << 30)
        });
    }
    disks
}

struct Stream {
    body: Incoming,
    parts: BackupParts,
    /// A part that was read too early.
    ahead: Option<BackupPart>,
}

impl Stream {
    async fn next_part(&mut self) -> Result<BackupPart, Error> {
        if let Some(part) = self.ahead.take() {
            return Ok(part);
        }
        loop {
            match self.parts.next_part().map_err(Error::failed)? {
                Some(BackupPart::News(BackupProgress::Failed { detail, hint })) => {
                    return Err(Error::Failed { detail, hint });
                }
                Some(part) => return Ok(part),
                None => {
                    let bytes = next_bytes(&mut self.body).await?.ok_or_else(cut_off)?;
                    self.parts.push(&bytes);
                }
            }
        }
    }

    async fn expect(&mut self, expected: BackupProgress) -> Result<(), Error> {
        if self.next_part().await? == BackupPart::News(expected) { Ok(()) } else { Err(out_of_order()) }
    }
}

fn out_of_order() -> Error {
    Error::failed("the node did not send all disks in the expected order")
}
