//! Finds the image that a VM was made from, or imports it from beside the backup.

use std::fs::{self, File};
use std::path::PathBuf;

use holm_api::backups::RestoredImages;
use holm_api::{BackupImage, Code, Image, ImageKind, ProjectListQuery, VmBackup};
use hyper::Method;
use tempfile::TempDir;

use super::has_code;
use super::source::Medium;
use crate::args::image::{Import, Kind};
use crate::client::{body, path};
use crate::commands::Context;
use crate::commands::image::{Source, import, is_held};
use crate::commands::vm::backup::images::{FOLDER, file_of};
use crate::commands::vm::backup::{blocking, cannot};
use crate::error::Error;
use crate::output;
use crate::store;

/// Returns the ids of the VM's images. With a repository, the disks are restored even if an image is lost.
pub async fn ensure_all(cx: &Context, medium: &Medium, backup: &VmBackup) -> Result<Vec<String>, Error> {
    let mut ids = Vec::new();
    for image in &backup.images {
        match (ensure(cx, medium, image).await, medium) {
            (Ok(id), _) => ids.push(id),
            (Err(error), Medium::Store { .. }) => return Err(error),
            // Only the node can distinguish lost data from a store that does not respond.
            (Err(error), Medium::Repository(reference)) => {
                let provided = provide_on_node(cx, reference).await;
                return provided
                    .map_err(|later| if has_code(&later, Code::NoSuchRoute) { error } else { later });
            }
        }
    }
    Ok(ids)
}

async fn provide_on_node(cx: &Context, backup: &str) -> Result<Vec<String>, Error> {
    let target = path::of("backups", backup, "/images")?;
    let provided: RestoredImages =
        cx.client.for_store().write(Method::POST, &target, &(), "holm image list").await?;
    output::warn(&provided.warnings);
    Ok(provided.ids.iter().map(ToString::to_string).collect())
}

/// The name of an image that the VM boots from, and of which the cluster has only the record.
pub async fn missing_for_boot(cx: &Context, backup: &VmBackup) -> Result<Option<String>, Error> {
    for image in backup.boot_images() {
        let here: Vec<Image> = cx.client.list("/v1/images", &ProjectListQuery::default()).await?;
        let best = here.into_iter().filter(|it| it.sha256 == image.sha256).max_by_key(|it| it.holders.len());
        if let Some(known) = best
            && !is_held(cx, &known).await
        {
            return Ok(Some(known.name));
        }
    }
    Ok(None)
}

/// Returns the id of the image. If no node has its bytes, as after a restore of the cluster, the saved one is imported.
async fn ensure(cx: &Context, medium: &Medium, image: &BackupImage) -> Result<String, Error> {
    let here: Vec<Image> = cx.client.list("/v1/images", &ProjectListQuery::default()).await?;
    let known =
        here.iter().filter(|known| known.sha256 == image.sha256).min_by_key(|it| it.holders.is_empty());
    if let Some(known) = known
        && is_held(cx, known).await
    {
        return Ok(known.id.to_string());
    }
    let missing = || Error::Failed {
        detail: format!(
            "image {} is missing from both the cluster and the backup (sha256 {})",
            image.name, image.sha256
        ),
        hint: Some("import it with `holm image import`, and run this command again".to_owned()),
    };
    let (root, _downloaded) = match medium {
        Medium::Store { root, .. } => (root.clone().ok_or_else(missing)?, None),
        Medium::Repository(backup) => match download(cx, backup, image).await {
            Err(error) if has_code(&error, Code::NotFound) => return Err(missing()),
            downloaded => downloaded.map(|dir| (dir.path().display().to_string(), Some(dir)))?,
        },
    };
    let (file, size) = (file_of(image), image.size_bytes);
    let opened = blocking(move || {
        let store = store::open(&root)?;
        let unreadable = cannot("read", &*store, &file);
        match Source::kept(store, file, size) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
            source => source.map(Some).map_err(unreadable),
        }
    });
    let mut source = opened.await?.ok_or_else(missing)?;
    // Another image may have the name.
    let namesake: Option<Image> = cx.client.find(&path::of("images", &image.name, "")?).await?;
    let name = match (known, namesake) {
        (Some(known), _) => known.name.clone(),
        (None, Some(_)) => format!("{}-{}", image.name, &image.sha256.get(..8).unwrap_or_default()),
        (None, None) => image.name.clone(),
    };
    let typed = Import {
        name: Some(name.clone()),
        // A VM was made from this image, whatever a new import would refuse.
        allow_damaged: true,
        kind: Some(match image.kind {
            ImageKind::Kernel => Kind::Kernel,
            ImageKind::RawDisk => Kind::RawDisk,
            ImageKind::Qcow2Disk => Kind::Qcow2Disk,
        }),
        properties: image.properties.clone().into_iter().collect(),
        ..Import::default()
    };
    let expected = crate::commands::image::checksum::typed(&image.sha256)?;
    let imported = import(cx, &typed, &name, &mut source, Some(&expected)).await?;
    output::note(&format!("imported image {name}, which the VM was created from"));
    Ok(imported.id.to_string())
}

/// Downloads an image into a temporary directory, under the name that it has beside other backups.
async fn download(cx: &Context, backup: &str, image: &BackupImage) -> Result<TempDir, Error> {
    let target = path::of("backups", backup, &format!("/images/{}", path::encode(&image.sha256)))?;
    let response = cx.client.for_store().open(&target).await?;
    // /tmp is often in memory.
    let parent = PathBuf::from(std::env::var_os("TMPDIR").unwrap_or_else(|| "/var/tmp".into()));
    let dir = tempfile::tempdir_in(&parent).map_err(Error::file("write to", &parent))?;
    let path = dir.path().join(file_of(image));
    let created = fs::create_dir(dir.path().join(FOLDER)).and_then(|()| File::create(&path));
    let mut file = created.map_err(Error::file("write", &path))?;
    let write =
        |bytes: &[u8]| std::io::Write::write_all(&mut file, bytes).map_err(Error::file("write", &path));
    body::copy(response, &format!("reading image {}", image.name), write).await.map(|()| dir)
}
