//! Opens the directory or the bucket that the user has named.

mod cipher;
mod keepalive;

use std::path::Path;
use std::sync::Arc;

use holm_store::{Bucket, BucketSettings, Link, S3};
pub use holm_store::{Directory, File, Store, Upload, is_abandoned, mounts};

pub use self::cipher::Cipher;
pub use self::keepalive::keep_alive;
use crate::args::value::duration;
use crate::error::Error;
use crate::output;

/// The place that holds `place`, so many levels up; none if there is no such.
pub fn above(place: &str, levels: usize) -> Option<String> {
    let (scheme, path) = match place.strip_prefix(S3) {
        Some(rest) => (S3, rest.to_owned()),
        None => ("", std::fs::canonicalize(place).ok()?.to_str()?.to_owned()),
    };
    let mut path = path.trim_end_matches('/');
    for _ in 0..levels {
        path = path.rsplit_once('/')?.0;
    }
    Some(format!("{scheme}{path}"))
}

/// Opens `place`: a directory that exists, or `s3://BUCKET/PREFIX` with the endpoint and the credentials of the environment.
///
/// # Errors
/// When there is no such directory, or the environment lacks something.
pub fn open(place: &str) -> Result<Arc<dyn Store>, Error> {
    match place.strip_prefix(S3) {
        Some(rest) => Ok(Arc::new(bucket(rest)?)),
        None => Ok(Arc::new(Directory::open(Path::new(place))?)),
    }
}

/// Opens `place` as the target of backups. A directory must be on its mount unless `allow_unmounted`.
///
/// # Errors
/// As [`open`], and when the directory is below a mount point that is not mounted.
pub fn open_target(place: &str, allow_unmounted: bool) -> Result<Arc<dyn Store>, Error> {
    if allow_unmounted || place.starts_with(S3) {
        return open(place);
    }
    Ok(Arc::new(Directory::open_mounted(Path::new(place))?))
}

/// Opens `BUCKET/PREFIX` with the variables that other S3 clients read too.
///
/// # Errors
/// When a variable is missing or invalid.
pub fn bucket(place: &str) -> Result<Bucket, Error> {
    let mut link = Link::new(|warning| output::note(&format!("warning: {warning}")));
    if let Some(typed) = std::env::var("HOLM_S3_RETRY_FOR").ok().filter(|typed| !typed.trim().is_empty()) {
        link.retry_for = duration(&typed).map_err(|why| {
            Error::usage(format!("HOLM_S3_RETRY_FOR: {why}"), "set it to a duration such as 10m")
        })?;
    }
    Ok(Bucket::open(place, &bucket_settings()?, Arc::new(link))?)
}

/// The address and the credentials in the environment.
///
/// # Errors
/// When the credentials are missing, or `AWS_CA_BUNDLE` cannot be read.
pub fn bucket_settings() -> Result<BucketSettings, Error> {
    Ok(BucketSettings::from_variables(&|name| std::env::var(name).ok())?)
}
