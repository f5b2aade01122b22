//! Decides whether an image is private, which means that it may contain the data of an existing system.
//!
//! Neither the bytes nor the name can prove that a disk was never used, so a disk is private unless [`FROM_VM`] is `false`. An
//! import from the catalogue sets that.

use std::collections::BTreeMap;

use holm_model::image::{FROM_VM, ISO, Image, ImageKind};
use holm_model::project::DEFAULT;

use super::blank_content;

pub fn is_private(image: &Image) -> bool {
    decide(image.kind, &image.properties, &image.sha256)
}

/// As [`is_private`], for the record in a cell's response.
pub(super) fn is_private_in_cell(image: &holm_api::Image) -> bool {
    decide(image.kind, &image.properties, &image.sha256)
}

fn decide(kind: ImageKind, properties: &BTreeMap<String, String>, sha256: &str) -> bool {
    match properties.get(FROM_VM) {
        Some(value) => value != "false",
        None => {
            kind != ImageKind::Kernel && !properties.contains_key(ISO) && sha256 != blank_content::sha256()
        }
    }
}

/// The warning for the import of a private image that all projects share.
pub fn warning(image: &Image) -> Option<String> {
    (image.project == DEFAULT && is_private(image)).then(|| {
        format!(
            "all projects can use image `{}`, because it is in the project `{DEFAULT}`. If it is an existing system, their \
             operators can read its data in a new VM. To prevent that, delete it and import it into another project",
            image.name
        )
    })
}
