//! Images from the catalogue, such as `debian:13`: their addresses on a mirror, and their import on first use.

use std::path::Path;

use holm_api::Image;
use holm_api::catalog::{self, CatalogImage};

use super::import;
use crate::args::image::{Import, Mirror};
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output;

/// `holm image catalog`
pub fn list(cx: &Context, mirror: &Mirror) -> Result<(), Error> {
    let images: Result<Vec<_>, _> =
        catalog::all().into_iter().map(|image| on_mirror(image, mirror)).collect();
    cx.output.list(&images?)
}

/// Completes an import whose source is a name from the catalogue. A file with that name takes precedence.
///
/// # Errors
/// When the catalogue does not have the name, or the mirror is invalid.
pub fn complete(typed: &Import) -> Result<Import, Error> {
    let mut typed = typed.clone();
    if !catalog::is_catalog_name(&typed.source) {
        return Ok(typed);
    }
    typed.name.get_or_insert_with(|| stored_name(&typed.source));
    if Path::new(&typed.source).exists() {
        output::note(&format!("using the file {0} instead of the catalogue's image {0}", typed.source));
        return Ok(typed);
    }
    let image =
        on_mirror(catalog::find(&typed.source).ok_or_else(|| unknown(&typed.source))?, &typed.mirror)?;
    typed.source = format!("{}/{}", image.base_url, image.path);
    let (key, value) = catalog::public_property();
    if typed.properties.iter().all(|(given, _)| *given != key) {
        typed.properties.push((key, value));
    }
    if typed.sha256.is_none() {
        typed.checksum_file.get_or_insert(format!("{}/{}", image.base_url, image.checksum_path));
    }
    output::note(&format!("importing {} from {}", image.name, crate::secrets::hide_password(&typed.source)));
    Ok(typed)
}

/// Whether `--image` names a missing image of the catalogue, and this machine has neither a mirror nor a file for it.
pub async fn is_for_cluster(cx: &Context, typed: &str, mirror: &Mirror) -> Result<bool, Error> {
    if catalog::find(typed).is_none()
        || mirror.places.iter().any(|it| !it.is_empty())
        || Path::new(typed).exists()
    {
        return Ok(false);
    }
    Ok(cx.client.find::<Image>(&path::of("images", &stored_name(typed), "")?).await?.is_none())
}

/// The name of the stored image that `--image` refers to. An image from the catalogue is imported if the project does not have it.
///
/// # Errors
/// When the import fails, or is needed for a dry run.
pub async fn ensure(cx: &Context, typed: &str, mirror: &Mirror, is_dry_run: bool) -> Result<String, Error> {
    if !catalog::is_catalog_name(typed) {
        return Ok(typed.to_owned());
    }
    let name = stored_name(typed);
    let target = path::of("images", &name, "")?;
    if cx.client.find::<Image>(&target).await?.is_some() {
        return Ok(name);
    }
    if is_dry_run {
        return Err(Error::Failed {
            detail: format!("image `{name}` has not been imported, and a dry run does not import it"),
            hint: Some(format!("run `holm image import {typed}` first")),
        });
    }
    let wanted = Import { source: typed.to_owned(), mirror: mirror.clone(), ..Import::default() };
    match import::download_and_import(cx, &wanted).await {
        Ok(image) => output::note(&import::imported(&image)),
        // Another command has imported it in the meantime.
        Err(_) if matches!(cx.client.find::<Image>(&target).await, Ok(Some(_))) => {}
        Err(error) => return Err(error),
    }
    Ok(name)
}

fn stored_name(name: &str) -> String {
    name.to_ascii_lowercase().replace(':', "-")
}

fn unknown(name: &str) -> Error {
    let names: Vec<_> = catalog::all().into_iter().map(|image| image.name).collect();
    Error::usage(
        format!("`{name}` is neither a file nor an image of the catalogue"),
        format!("choose one of {}, or import the image from its URL", names.join(", ")),
    )
}

fn on_mirror(image: CatalogImage, mirror: &Mirror) -> Result<CatalogImage, Error> {
    image.on_mirror(mirror.places.iter().map(String::as_str)).map_err(|distribution| {
        Error::usage(
            format!("--mirror or HOLM_IMAGE_MIRROR names the unknown distribution `{distribution}`"),
            "use almalinux, alpine, debian, fedora or ubuntu",
        )
    })
}
