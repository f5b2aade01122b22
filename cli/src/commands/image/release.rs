//! Gives a cluster the archive of a release. It travels as an image, with its signature as a property.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use digest_io::IoWrapper;
use holm_api::release::RELEASE_SIGNATURE;
use holm_api::{Cluster, Deleted, Image};
use holm_release::signature;
use hyper::Method;
use sha2::{Digest, Sha256};

use super::import::{default_name, import, is_held};
use super::source::Source;
use crate::args::image::{Import, Kind, Mirror};
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output;

/// Leaves space for the digest in the name of the image.
const STEM_MAX: usize = 48;

pub struct Archive {
    pub image: Image,
    is_new: bool,
}

impl Archive {
    /// Uploads the file unless the cluster has it already. The node refuses one that it would not install.
    pub async fn import(cx: &Context, file: &Path, signature: Option<&Path>) -> Result<Self, Error> {
        let mut digest = IoWrapper(Sha256::new());
        File::open(file)
            .and_then(|mut file| io::copy(&mut file, &mut digest))
            .map_err(Error::file("read", file))?;
        let signature = read_signature(file, signature)?;
        if cx.client.get::<Cluster>("/v1/cluster").await?.hosts.is_none() {
            return Err(Error::Failed {
                detail: "the cluster runs Holm 0.4.0 or earlier, which cannot install release archives"
                    .to_owned(),
                hint: Some(
                    "install the package on each node once, and run `holm cluster upgrade`".to_owned(),
                ),
            });
        }
        let stem = default_name(&file.file_name().unwrap_or_default().to_string_lossy());
        let name =
            format!("{stem:.STEM_MAX$}-{:.8}", hex::encode(digest.0.chain_update(&signature).finalize()));
        let known = cx.client.find::<Image>(&path::of("images", &name, "")?).await?;
        if let Some(image) = &known
            && is_held(cx, image).await
        {
            return Ok(Self { image: image.clone(), is_new: false });
        }
        let typed = Import {
            is_cd: false,
            source: std::path::absolute(file).map_err(Error::file("read", file))?.display().to_string(),
            name: None,
            sha256: None,
            checksum_file: None,
            allow_damaged: false,
            kind: Some(Kind::Kernel),
            properties: vec![(RELEASE_SIGNATURE.to_owned(), signature)],
            mirror: Mirror::default(),
        };
        let image = import(cx, &typed, &name, &mut Source::open(&typed.source, true)?, None).await;
        Ok(Self {
            image: image.map_err(|error| error.about(&file.display().to_string()))?,
            is_new: known.is_none(),
        })
    }

    /// A refused request must leave the cluster as it was. After any other error, the request may be using the image.
    pub async fn keep_unless_refused<T>(&self, cx: &Context, outcome: Result<T, Error>) -> Result<T, Error> {
        if outcome.as_ref().is_err_and(|error| matches!(error.exit_code(), 1 | 2)) {
            self.discard(cx).await;
        }
        outcome
    }

    /// Deletes the image if this command has created it.
    pub async fn discard(&self, cx: &Context) {
        let target = format!("/v1/images/{}", self.image.id);
        if self.is_new
            && let Err(error) =
                cx.client.write::<Deleted>(Method::DELETE, &target, &(), "holm image list").await
        {
            output::warn(&[format!(
                "the archive stays in the cluster as image {}: {error}",
                self.image.name
            )]);
        }
    }
}

pub fn read_signature(archive: &Path, given: Option<&Path>) -> Result<String, Error> {
    let mut beside = archive.as_os_str().to_owned();
    beside.push(".minisig");
    let (path, mut bytes) = (given.map_or_else(|| PathBuf::from(beside), Path::to_owned), Vec::new());
    match File::open(&path)
        .and_then(|file| file.take(4 * signature::BYTES_MAX as u64).read_to_end(&mut bytes))
    {
        Err(error) if error.kind() == io::ErrorKind::NotFound && given.is_none() => Err(Error::Failed {
            detail: format!("the archive has no signature: {} does not exist", path.display()),
            hint: Some(format!(
                "sign it with `minisign -Sm {}`, or name the signature with --signature",
                archive.display()
            )),
        }),
        Err(error) => Err(Error::file("read", &path)(error)),
        Ok(_) => {
            signature::encode(&bytes).map_err(|error| Error::failed(format!("{}: {error}", path.display())))
        }
    }
}
