//! The images in the backup of a VM. Only bytes with the image's SHA-256 are saved, and the disks are saved without the others.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

use holm_api::BackupImage;
use holm_model::image::Image;
use holm_model::operation::Step;
use holm_node_agent::images::Images;
use holm_node_base::app::chain;
use holm_node_ops::backups::layout;
use holm_node_ops::backups::store::on_thread;
use holm_restic::{Earlier, Error, Id, Writer, chunk_bytes_for, chunk_sizes};
use sha2::{Digest, Sha256};

use crate::backups::cache;
use crate::backups::turn::Turn;

/// Returns the SHA-256 and the file of each image that can be saved, and a description of each other one.
pub async fn open_all(
    turn: &Turn,
    images: &Images,
    wanted: &[BackupImage],
) -> (Vec<(String, File)>, Vec<String>) {
    let (mut files, mut left_out) = (Vec::new(), Vec::new());
    for wanted in wanted {
        let same = turn.state().images.values().filter(|image| image.sha256 == wanted.sha256);
        let best = same.max_by_key(|image| (image.holders.len(), image.name == wanted.name));
        let Some(image) = best else { continue };
        turn.show_progress(Step::FetchingImage, 0, 0);
        match Box::pin(open(turn, images, image)).await {
            Ok(file) => files.push((image.sha256.clone(), file)),
            Err(cause) => left_out.push(format!("its image {} ({cause})", wanted.name)),
        }
    }
    (files, left_out)
}

async fn open(turn: &Turn, images: &Images, image: &Image) -> Result<File, String> {
    let (app, sha256) = (&turn.app, &image.sha256);
    let mut damage = "";
    if let Some(path) = app.images.path(sha256).filter(|_| cache::image_chunks(app, sha256).is_none()) {
        let expected = sha256.clone();
        let checked = on_thread(move || is_intact(&File::open(path)?, &expected)).await;
        if !checked.map_err(|failure| failure.detail)?.map_err(|error| error.to_string())? {
            damage = "its file was damaged, and ";
            images.set_aside(image).await.map_err(|error| format!("{damage}{}", chain(&error)))?;
        }
    }
    images.ensure(image, |_| async {}).await.map_err(|error| {
        let hint = match error {
            holm_node_agent::images::Error::Transfer { .. } => ". Check that node, and repeat the backup",
            _ => "",
        };
        format!("{damage}{}{hint}", chain(&error))
    })?;
    if !damage.is_empty() {
        images.report_held(sha256, true).await;
    }
    File::open(app.images.path(sha256).unwrap_or_default()).map_err(|error| error.to_string())
}

/// Adds the files of [`open_all`]. If one no longer has its verified chunks, the turn ends, and the next one verifies it again.
///
/// The chunks are those of a small disk, so a raw image shares them with the disks that were made from it.
pub fn add_all(turn: &Turn, writer: &mut Writer<'_>, files: &[(String, File)]) -> Result<(), Error> {
    for ((sha256, file), chunk_bytes) in files.iter().zip(chunk_sizes_of(files)?) {
        let known = cache::image_chunks(&turn.app, sha256);
        let earlier = known.as_ref().map(|chunks| Earlier { chunks, changed: &[] });
        let added = writer.add_file(&layout::image(sha256), file, chunk_bytes, earlier);
        let Some(known) = known else {
            let chunks = added?;
            // Hours can have passed since the first verification, and all later backups rely on this list.
            if !is_intact(file, sha256).map_err(Error::Source)? {
                let cause =
                    format!("the file of image {sha256} changed during the backup. Repeat the backup");
                return Err(Error::Source(io::Error::other(cause)));
            }
            cache::keep_image_chunks(&turn.app, sha256, &chunks);
            continue;
        };
        let is_same = match added {
            Ok(mut chunks) => {
                chunks.reuses = known.reuses;
                chunks == known
            }
            Err(Error::Source(_)) => false,
            Err(error) => return Err(error),
        };
        if !is_same {
            cache::forget_image_chunks(&turn.app, sha256).map_err(Error::Source)?;
            return Err(Error::Stopped);
        }
    }
    Ok(())
}

pub fn chunk_sizes_of(files: &[(String, File)]) -> Result<Vec<u32>, Error> {
    let mut sizes = Vec::new();
    for (_, file) in files {
        sizes.push((file.metadata().map_err(Error::Source)?.len(), Some(chunk_bytes_for(0))));
    }
    Ok(chunk_sizes(&sizes))
}

/// An unreadable sector counts as damage.
fn is_intact(file: &File, sha256: &str) -> io::Result<bool> {
    let (mut hash, mut buffer, mut offset) = (Sha256::new(), vec![0; 1 << 20], 0);
    loop {
        match file.read_at(&mut buffer, offset) {
            Ok(0) => return Ok(Id(hash.finalize().into()).to_string() == sha256),
            Ok(length) => {
                hash.update(&buffer[..length]);
                offset += length as u64;
            }
            Err(error) if error.raw_os_error() == Some(nix::libc::EIO) => return Ok(false),
            Err(error) => return Err(error),
        }
    }
}
