//! Decides whether an image is private, which means that it may contain the data of an existing system.
//!
//! The bytes cannot prove that a disk was never used, so a disk is private unless it is known to be published. The property
//! [`FROM_VM`] overrides that. Holm sets it only where the record alone would mislead, because cells of earlier releases recognise
//! their own copy of an image by equal properties.

use std::collections::BTreeMap;

use holm_api::image::ARCHIVE_SHA256;
use holm_api::{CreateImageQuery, catalog};
use holm_model::image::{FROM_VM, ISO, Image, ImageKind};
use holm_model::project::DEFAULT;

use super::blank;

/// No image of the catalogue has a larger disk.
const CATALOG_DISK_BYTES_MAX: u64 = 10 << 30;

/// The facts that decide it, also for an image that has no record yet.
#[derive(Clone, Copy)]
pub(super) struct Facts<'a> {
    pub name: &'a str,
    pub kind: ImageKind,
    pub disk_bytes: u64,
    pub properties: &'a BTreeMap<String, String>,
}

impl<'a> Facts<'a> {
    fn of(image: &'a Image) -> Self {
        let Image { name, kind, properties, .. } = image;
        Self { name, kind: *kind, disk_bytes: image.disk_bytes(), properties }
    }

    fn is_private(self) -> bool {
        match self.properties.get(FROM_VM) {
            Some(value) => value != "false",
            None => self.is_disk() && !self.resembles_catalog(),
        }
    }

    fn is_disk(self) -> bool {
        self.kind != ImageKind::Kernel && !self.properties.contains_key(ISO)
    }

    /// Releases up to 0.5.0 did not record the source of an image.
    fn resembles_catalog(self) -> bool {
        self.kind == ImageKind::Qcow2Disk
            && self.disk_bytes <= CATALOG_DISK_BYTES_MAX
            && !self.properties.contains_key(ARCHIVE_SHA256)
            && catalog::all().iter().any(|listed| listed.image_name == self.name)
    }

    /// The value of [`FROM_VM`] that the image needs, if any.
    fn mark(self, is_private: bool) -> Option<String> {
        let is_open = self.is_disk() && !self.properties.contains_key(FROM_VM);
        (is_open && self.is_private() != is_private).then(|| is_private.to_string())
    }

    /// The value of [`FROM_VM`] that an import must add.
    pub fn mark_of_import(self, query: &CreateImageQuery) -> Option<String> {
        let file_name = query.file_name.as_deref();
        // Restores and moves import in this way, and bring the original's properties.
        if file_name.is_none() && query.allow_damaged {
            return None;
        }
        let is_listed = catalog::all()
            .iter()
            .any(|listed| listed.image_name == self.name && listed.path.rsplit('/').next() == file_name);
        self.mark(!is_listed)
    }
}

pub fn is_private(image: &Image) -> bool {
    Facts::of(image).is_private() && image.sha256 != blank::sha256()
}

/// The value of [`FROM_VM`] with which a new name changes nobody's access.
pub(super) fn mark_of_rename(image: &Image, name: &str) -> Option<String> {
    let facts = Facts::of(image);
    Facts { name, ..facts }.mark(facts.is_private())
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

#[cfg(test)]
mod tests {
    use holm_model::image::ImageKind::{Kernel, Qcow2Disk, RawDisk};

    use super::*;

    #[test]
    fn disks_are_private_unless_they_are_published() {
        for (name, kind, disk_gib, property, expected) in [
            ("server", RawDisk, 1_u64, None, true),
            ("server", Qcow2Disk, 1, None, true),
            ("server", RawDisk, 1, Some((FROM_VM, "false")), false),
            ("linux", Kernel, 0, None, false),
            ("installer", RawDisk, 1, Some((ISO, "other")), false),
            ("installed", RawDisk, 1, Some((FROM_VM, "true")), true),
            ("debian-13", Qcow2Disk, 3, None, false),
            ("debian-13", Qcow2Disk, 32, None, true),
            ("debian-13", RawDisk, 3, None, true),
            ("debian-13", Qcow2Disk, 3, Some((ARCHIVE_SHA256, "ab")), true),
            ("debian-13", Qcow2Disk, 3, Some((FROM_VM, "true")), true),
        ] {
            let properties =
                property.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
            let facts = Facts { name, kind, disk_bytes: disk_gib << 30, properties: &properties };
            assert_eq!(facts.is_private(), expected, "{name} {kind} {disk_gib} {property:?}");
        }
    }

    #[test]
    fn import_marks_a_server_with_a_name_of_the_catalogue() {
        let (name, kind, properties) = ("debian-13", Qcow2Disk, BTreeMap::new());
        for (file_name, allow_damaged, expected) in [
            (Some("debian-13-genericcloud-amd64.qcow2"), false, None),
            (Some("debian-13.qcow2"), false, Some("true")),
            (None, false, Some("true")),
            (None, true, None),
        ] {
            let file_name = file_name.map(str::to_owned);
            let query =
                CreateImageQuery { name: name.to_owned(), kind, file_name, upload: None, allow_damaged };
            let facts = Facts { name, kind, disk_bytes: 1, properties: &properties };
            assert_eq!(facts.mark_of_import(&query).as_deref(), expected, "{:?}", query.file_name);
        }
    }
}
