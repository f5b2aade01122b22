//! The ISOs of `holm vm create` and `holm vm insert`.

use std::io::Read;
use std::path::Path;

use holm_api::{CreateVm, Image};
use sha2::{Digest, Sha256};

use crate::args::image::Import;
use crate::client::path;
use crate::commands::Context;
use crate::commands::image::import;
use crate::error::Error;
use crate::output::{self, text};

const DEFAULT_MEMORY_MIB: u64 = 2048;

/// Adds the default memory to a request with an ISO, and imports an ISO that is a file or a URL.
pub async fn complete(cx: &Context, body: &mut CreateVm, is_dry_run: bool) -> Result<(), Error> {
    if body.flavor.is_empty() {
        if body.disk_gib.is_none() {
            return Err(Error::usage(
                "--iso needs the size of the empty disk",
                "add `--disk 20G`, for example",
            ));
        }
        body.memory_mib.get_or_insert(DEFAULT_MEMORY_MIB);
    }
    if let Some(source) = body.iso.take() {
        body.iso = Some(image_for(cx, source, is_dry_run, false).await?);
    }
    Ok(())
}

pub fn is_file_or_url(source: &str) -> bool {
    source.contains('/') || Path::new(source).is_file()
}

/// The name of the image for the CD `source`. A file or a URL is imported first.
pub async fn imported(cx: &Context, source: String, is_dry_run: bool) -> Result<String, Error> {
    image_for(cx, source, is_dry_run, true).await
}

async fn image_for(cx: &Context, source: String, is_dry_run: bool, is_cd: bool) -> Result<String, Error> {
    if !is_file_or_url(&source) {
        return Ok(source);
    }
    let file_name = source.split('?').next().and_then(|path| path.rsplit('/').next()).unwrap_or_default();
    let name = import::default_name(file_name);
    match cx.client.find::<Image>(&path::of("images", &name, "")?).await? {
        Some(image) if sha256(&source).is_some_and(|sum| sum == image.sha256) => {}
        Some(_) => {
            return Err(Error::Failed {
                detail: format!("an image named `{name}` exists, and may be another file"),
                hint: Some(format!(
                    "to use it, write `{name}` in place of the file. Otherwise import the ISO with `holm image import FILE --name NAME` first"
                )),
            });
        }
        None if is_dry_run => {
            let detail = format!("{file_name} has not been imported, and a dry run does not import it");
            return Err(Error::Failed {
                detail,
                hint: Some("run `holm image import FILE` first".to_owned()),
            });
        }
        None => {
            let image = import::download_and_import(
                cx,
                &Import { source, name: Some(name.clone()), is_cd, ..Import::default() },
            )
            .await?;
            output::note(&format!("image {name} imported ({})", text::bytes(image.size_bytes)));
        }
    }
    Ok(name)
}

fn sha256(file: &str) -> Option<String> {
    let (mut file, mut hash, mut buffer) = (std::fs::File::open(file).ok()?, Sha256::new(), vec![0; 1 << 20]);
    loop {
        match file.read(&mut buffer).ok()? {
            0 => return Some(hex::encode(hash.finalize())),
            length => hash.update(&buffer[..length]),
        }
    }
}
