//! Compares the images of the cluster with the files that a site file gives as their sources.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::path::Path;

use digest_io::IoWrapper;
use holm_api::image::{ARCHIVE_SHA256, OVA_DISKS, OVA_MEMORY_MIB, OVA_VCPUS, VMA_NAME};
use holm_api::text::DEFAULT_PROJECT;
use holm_api::{Image, ProjectListQuery};
use holm_site_file::{Record, Site, SiteImage};
use sha2::{Digest, Sha256};

use super::file::SiteFile;
use crate::commands::Context;
use crate::error::Error;
use crate::output;
use crate::progress::Progress;

enum Finding {
    Changed(String),
    Warning(String),
}

/// Returns a message for each image whose source has changed, and warns of the sources that cannot be compared.
pub async fn changed(cx: &Context, file: &SiteFile, sites: &[Site]) -> Result<Vec<String>, Error> {
    let mut images: Vec<Image> = cx.client.list("/v1/images", &ProjectListQuery::default()).await?;
    // A project's own image hides a shared one with the same name.
    images.sort_by_key(|image| image.project != DEFAULT_PROJECT);
    let stored: BTreeMap<&str, &Image> = images.iter().map(|image| (image.name.as_str(), image)).collect();
    let (mut seen, mut changed) = (BTreeSet::new(), Vec::new());
    for declared in sites.iter().flat_map(|site| &site.records) {
        let Record::Image(image) = &declared.record else { continue };
        if !seen.insert((&image.name, &image.source, &image.sha256)) {
            continue;
        }
        let placed =
            |text: String| format!("{}, line {}: image {}: {text}", file.name, declared.line, image.name);
        match compare(&file.dir, image, stored.get(image.name.as_str()).copied()) {
            Some(Finding::Changed(text)) => changed.push(placed(text)),
            Some(Finding::Warning(text)) => output::warn(&[placed(text)]),
            None => {}
        }
    }
    Ok(changed)
}

/// Fails if a source has changed, because the VMs would get its old bytes. `result` begins the message.
pub fn refuse(changed: &[String], result: &str) -> Result<(), Error> {
    match changed {
        [] => Ok(()),
        _ => Err(Error::failed(format!("{result}:\n  {}", changed.join("\n  ")))),
    }
}

fn compare(dir: &Path, image: &SiteImage, stored: Option<&Image>) -> Option<Finding> {
    let Some(source) = image.path() else {
        let is_unchecked =
            stored.is_some() && image.sha256.is_none() && image.source.as_ref()?.contains("://");
        let text =
            "the existing image is used, and its URL is not read again. To check its contents, add `sha256`";
        return is_unchecked.then(|| Finding::Warning(text.to_owned()));
    };
    let path = dir.join(source);
    let Some(stored) = stored else {
        return fs::metadata(path)
            .err()
            .map(|error| Finding::Warning(format!("cannot read {source}: {error}")));
    };
    let is_pinned = image.sha256.as_ref().is_some_and(|hex| hex.trim().eq_ignore_ascii_case(&stored.sha256));
    let of_archive = stored.properties.get(ARCHIVE_SHA256);
    let is_from_archive = [OVA_DISKS, OVA_VCPUS, OVA_MEMORY_MIB, VMA_NAME]
        .iter()
        .any(|key| stored.properties.contains_key(*key));
    Some(match sha256(&path) {
        Ok(digest) if digest == stored.sha256 || of_archive == Some(&digest) => return None,
        Err(error) => Finding::Warning(format!(
            "the existing image is used without a comparison, because {source} cannot be read: {error}"
        )),
        Ok(_) if is_from_archive && of_archive.is_none() => Finding::Warning(format!(
            "the existing image is used without a comparison with {source}, because the digest of its archive was not recorded"
        )),
        Ok(_) if is_pinned => Finding::Warning(format!(
            "{source} has changed. The existing image is used, because it matches `sha256`"
        )),
        Ok(_) => Finding::Changed(format!(
            "{source} has changed since the image was imported. Give the image a new name in the file. \
             If no VM or cell has it yet, you can run `holm image delete {} --project {}` instead",
            stored.name, stored.project
        )),
    })
}

fn sha256(path: &Path) -> io::Result<String> {
    if !fs::metadata(path)?.is_file() {
        return Err(io::Error::other("not a regular file"));
    }
    let (progress, mut hasher) = (Progress::new(), IoWrapper(Sha256::new()));
    progress.step(&format!("checking {}", path.display()));
    io::copy(&mut io::BufReader::with_capacity(256 << 10, File::open(path)?), &mut hasher)?;
    Ok(hex::encode(hasher.0.finalize()))
}
