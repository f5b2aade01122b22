//! The image catalogue: the official cloud images of common distributions, and the files with their checksums.
//!
//! Every image is for x86-64, boots with UEFI and runs cloud-init. Fedora and Alpine have no address for their latest build, so
//! their entries name one build.

use holm_model::image::FROM_VM;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// An image that a distribution publishes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CatalogImage {
    /// The distribution and its version, such as `debian:13`.
    pub name: String,
    /// The name under which the image is stored, such as `debian-13`.
    pub image_name: String,
    pub distribution: String,
    /// The official address of the distribution's images. A mirror replaces it.
    pub base_url: String,
    /// The path of the image below `base_url`.
    pub path: String,
    /// The path of the checksum file below `base_url`.
    pub checksum_path: String,
}

impl CatalogImage {
    /// Replaces the official address. A mirror of one distribution takes precedence over a mirror of all.
    ///
    /// # Errors
    /// The name of an unknown distribution among `places`.
    pub fn on_mirror<'a>(mut self, places: impl Iterator<Item = &'a str>) -> Result<Self, &'a str> {
        let (mut own, mut common) = (None, None);
        for place in places.map(|place| place.trim().trim_end_matches('/')) {
            match place.split_once('=').filter(|(distribution, _)| !distribution.contains('/')) {
                Some((distribution, base)) if distribution == self.distribution => {
                    own = Some(base.to_owned())
                }
                Some((distribution, _)) if all().iter().any(|known| known.distribution == distribution) => {}
                Some((distribution, _)) => return Err(distribution),
                None if place.is_empty() => {}
                None => common = Some(format!("{place}/{}", self.distribution)),
            }
        }
        self.base_url = own.or(common).unwrap_or(self.base_url);
        Ok(self)
    }
}

/// The image catalogue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ImageCatalog {
    pub items: Vec<CatalogImage>,
}

/// Every image of the catalogue. The versions of a distribution are in ascending order.
pub fn all() -> Vec<CatalogImage> {
    vec![
        almalinux("9"),
        almalinux("10"),
        alpine("3.23", "nocloud_alpine-3.23.4-x86_64-uefi-cloudinit-r0.qcow2"),
        alpine("3.24", "alpine-3.24.3-x86_64-cloudinit-r0.qcow2"),
        debian("12", "bookworm"),
        debian("13", "trixie"),
        fedora("44", "1.7"),
        fedora("45", "1.4"),
        ubuntu("22.04", "jammy"),
        ubuntu("24.04", "noble"),
        ubuntu("26.04", "resolute"),
    ]
}

/// The property of a stored image that came from the catalogue. It lets readers download the image.
pub fn public_property() -> (String, String) {
    (FROM_VM.to_owned(), false.to_string())
}

/// The image with this name, in any case of letters.
pub fn find(name: &str) -> Option<CatalogImage> {
    all().into_iter().find(|image| image.name.eq_ignore_ascii_case(name))
}

/// Whether `name` has the form `DISTRIBUTION:VERSION`. The name of a stored image never has.
pub fn is_catalog_name(name: &str) -> bool {
    let is_word =
        |word: &str| !word.is_empty() && word.chars().all(|c| c.is_ascii_alphanumeric() || c == '.');
    name.split_once(':').is_some_and(|(distribution, version)| is_word(distribution) && is_word(version))
}

fn image(
    distribution: &str,
    version: &str,
    base_url: &str,
    [directory, file, sums]: [&str; 3],
) -> CatalogImage {
    CatalogImage {
        name: format!("{distribution}:{version}"),
        image_name: format!("{distribution}-{version}"),
        distribution: distribution.to_owned(),
        base_url: base_url.to_owned(),
        path: format!("{directory}/{file}"),
        checksum_path: format!("{directory}/{sums}"),
    }
}

fn almalinux(version: &str) -> CatalogImage {
    let directory = format!("{version}/cloud/x86_64/images");
    let file = format!("AlmaLinux-{version}-GenericCloud-latest.x86_64.qcow2");
    image("almalinux", version, "https://repo.almalinux.org/almalinux", [&directory, &file, "CHECKSUM"])
}

fn alpine(version: &str, file: &str) -> CatalogImage {
    let (directory, sums) = (format!("v{version}/releases/cloud"), format!("{file}.sha512"));
    image("alpine", version, "https://dl-cdn.alpinelinux.org/alpine", [&directory, file, &sums])
}

fn debian(version: &str, codename: &str) -> CatalogImage {
    let (directory, file) =
        (format!("{codename}/latest"), format!("debian-{version}-genericcloud-amd64.qcow2"));
    image("debian", version, "https://cloud.debian.org/images/cloud", [&directory, &file, "SHA512SUMS"])
}

fn fedora(version: &str, build: &str) -> CatalogImage {
    let directory = format!("releases/{version}/Cloud/x86_64/images");
    let file = format!("Fedora-Cloud-Base-Generic-{version}-{build}.x86_64.qcow2");
    let sums = format!("Fedora-Cloud-{version}-{build}-x86_64-CHECKSUM");
    // `download.fedoraproject.org` would redirect the checksum file to a third party's mirror.
    image("fedora", version, "https://dl.fedoraproject.org/pub/fedora/linux", [&directory, &file, &sums])
}

fn ubuntu(version: &str, codename: &str) -> CatalogImage {
    let directory = format!("releases/{codename}/release");
    let file = format!("ubuntu-{version}-server-cloudimg-amd64.img");
    image("ubuntu", version, "https://cloud-images.ubuntu.com", [&directory, &file, "SHA256SUMS"])
}
