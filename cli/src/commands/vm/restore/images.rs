//! Finds the image that a VM was made from, or imports it from beside the backup.

use std::fs::{self, File};
use std::path::PathBuf;

use holm_api::{BackupImage, Code, Image, ImageKind, ProjectListQuery};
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

/// Returns the id of the image. If no node has its bytes, as after a restore of the cluster, the saved one is imported.
pub async fn ensure(cx: &Context, medium: &Medium, image: &BackupImage) -> Result<String, Error> {
    let here: Vec<Image> = cx.client.list("/v1/images", &ProjectListQuery::default()).await?;
    let known = here.iter().find(|known| known.sha256 == image.sha256);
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
