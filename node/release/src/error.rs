//! The reasons why a release cannot be installed.

use std::io;
use std::path::{Path, PathBuf};

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("no release key is trusted, so upgrades from archives are off. Copy your minisign public key into {}, with a name that ends in .pub", .0.display())]
    NoKey(PathBuf),
    #[error("{} is not a minisign public key. Replace or remove that file", .0.display())]
    InvalidKey(PathBuf),
    #[error(
        "the signature is not a minisign signature. Sign the archive with `minisign -Sm FILE`, in version 0.10 or later"
    )]
    InvalidSignature,
    #[error("the archive was signed with a key that is not trusted. Sign it with one of the keys in {}", .0.display())]
    UnknownKey(PathBuf),
    #[error(
        "the archive does not match its signature. It is incomplete or was changed, or the signature belongs to another file. Copy both files again"
    )]
    WrongSignature,
    #[error("the archive is incomplete or damaged ({0}). Build it again with `cargo xtask package`")]
    Damaged(io::Error),
    #[error(
        "the archive contains {0:?}, which is outside its folder. Build it again with `cargo xtask package`"
    )]
    Outside(String),
    #[error("the archive is not a release of Holm: {0}. Build it with `cargo xtask package`")]
    NotARelease(String),
    #[error("release {version} is for {built_for}, but this host has {}", std::env::consts::ARCH)]
    Architecture { version: String, built_for: String },
    #[error("the disk of {} is full: the release needs at least {needed_mib} MiB more. Free some space there", .dir.display())]
    NoSpace { dir: PathBuf, needed_mib: u64 },
    #[error("another build of release {0} is in use on this host. Build the archive with a new version")]
    InUse(String),
    #[error("cannot {action} {}: {cause}", .path.display())]
    File { action: &'static str, path: PathBuf, cause: io::Error },
}

pub(crate) fn failed<'a>(action: &'static str, path: &'a Path) -> impl Fn(io::Error) -> Error + 'a {
    move |cause| Error::File { action, path: path.to_owned(), cause }
}
