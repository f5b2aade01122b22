//! Sends the images that the cluster lacks, from beside the backup.

use holm_api::ImageKind;
use holm_api::restores::MissingImage;

use super::source::Source;
use crate::args::image::{Import, Kind};
use crate::commands::vm::backup::images::file_of;
use crate::commands::vm::backup::record::BackupRecord;
use crate::commands::vm::backup::{blocking, cannot};
use crate::commands::{Context, image};
use crate::error::Error;
use crate::{output, store};

/// Skips an image that was not saved. The cluster refuses the restore if it needs that image.
pub async fn send(
    cx: &Context,
    source: &Source,
    record: &BackupRecord,
    missing: &[MissingImage],
) -> Result<(), Error> {
    for MissingImage { name, sha256, warning } in missing {
        let saved = record.backup.images.iter().find(|saved| saved.sha256 == *sha256);
        let Some((saved, root)) = saved.zip(source.root.clone()) else { continue };
        let (file, size, cipher) = (file_of(saved, &record.cipher), saved.size_bytes, record.cipher.clone());
        let opened = blocking(move || {
            let store = store::open(&root)?;
            let unreadable = cannot("read", &*store, &file);
            match image::Source::kept(store, cipher, file, size) {
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
                source => source.map(Some).map_err(unreadable),
            }
        });
        let Some(mut bytes) = opened.await? else { continue };
        let typed = Import {
            name: Some(name.clone()),
            // A VM was made from this image, whatever a new import would refuse.
            allow_damaged: true,
            kind: Some(match saved.kind {
                ImageKind::Kernel => Kind::Kernel,
                ImageKind::RawDisk => Kind::RawDisk,
                ImageKind::Qcow2Disk => Kind::Qcow2Disk,
            }),
            properties: saved
                .properties
                .clone()
                .into_iter()
                .filter(|(key, value)| !holm_api::image::is_sharing(key, value))
                .collect(),
            ..Import::default()
        };
        output::warn(warning.as_slice());
        image::import(cx, &typed, name, &mut bytes, Some(&image::checksum::typed(sha256)?)).await?;
        output::note(&format!("imported image {name}, which the VM was created from"));
    }
    Ok(())
}
