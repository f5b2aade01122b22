//! The texts about a restore that lacks an image or a part of its data.

use holm_model::image::ImageKind;
use holm_model::vm::LostData;

use crate::backup::{BackupImage, VmBackup};
use crate::text;

/// The command that brings back the file of an image.
pub fn import_command(image: &str, project: &str) -> String {
    format!("holm image import FILE --name {image} --project {project}")
}

impl VmBackup {
    /// The images without which the restored VM cannot start.
    pub fn boot_images(&self) -> Vec<&BackupImage> {
        self.images
            .iter()
            .filter(|image| image.kind == ImageKind::Kernel || self.disk_bytes.is_none())
            .collect()
    }
}

/// Lists the first and the last byte of each lost range.
pub fn loss_warning(lost: &LostData) -> String {
    let disk =
        lost.volume.as_ref().map_or_else(|| "the root disk".to_owned(), |name| format!("volume {name}"));
    let ranges: Vec<_> =
        lost.ranges.iter().map(|it| format!("{}-{}", it.offset, it.offset + it.bytes - 1)).collect();
    let is_exact = lost.ranges.iter().map(|it| it.bytes).sum::<u64>() == lost.bytes;
    let which = if is_exact { "These" } else { "Some of these" };
    format!("{disk} has lost {}. {which} bytes are now zeros: {}", text::bytes(lost.bytes), ranges.join(", "))
}
