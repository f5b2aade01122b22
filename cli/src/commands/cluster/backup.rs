//! `holm cluster backup`

mod series;

use std::fs;
use std::io;
use std::path::Path;
use std::time::SystemTime;

use holm_backup::{Backup, passphrase};
use uuid::Uuid;

use self::series::Series;
use crate::args::Global;
use crate::args::backup;
use crate::client::body::next_bytes;
use crate::commands::Context;
use crate::error::{Error, file_hint};
use crate::output::record::backup::Content;
use crate::output::{self, Output};
use crate::store::{Directory, Store, mounts};

/// Saves the cluster's state to a file or into a directory.
pub async fn save(cx: &Context, typed: &backup::Backup) -> Result<(), Error> {
    let (path, keep) = (typed.file.as_deref().expect("required without a verb"), typed.keep);
    let check_mount = || if typed.allow_unmounted { Ok(()) } else { mounts::require_mounted(path) };
    check_mount()?;
    let is_dir = path.is_dir();
    if keep.is_some() && !is_dir {
        let hint = "to use --keep, give the directory that contains the backups";
        return Err(Error::usage(
            format!("--keep requires a directory, but {} is not a directory", path.display()),
            hint,
        ));
    }
    if !is_dir {
        check_is_ours(path)?;
    }
    let passphrase = ask(typed.passphrase_file.as_deref(), true)?;
    let mut body = cx.client.open("/v1/cluster/backup").await?.into_body();
    let mut snapshot = Vec::new();
    while let Some(bytes) = next_bytes(&mut body).await? {
        snapshot.extend_from_slice(&bytes);
    }
    let now = SystemTime::now();
    let (sealed, backup) =
        Backup::seal(&snapshot, now, &passphrase).map_err(|error| unusable(path, &error))?;
    let (name, id) = identity(&backup);
    let series =
        is_dir.then(|| Series::read(path, &name, id)).transpose().map_err(Error::file("read", path))?;
    let file = series.as_ref().map_or_else(|| path.to_owned(), |series| path.join(series.next_name(now)));
    // The share may have been unmounted while the passphrase was typed.
    check_mount()?;
    // A link to a file on the share must not be replaced by a local file.
    replace(&mounts::resolve(&file), &sealed)?;
    let mut content = Content::of(&backup, &file, sealed.len());
    let mut pruned = Ok(Vec::new());
    if let (Some(series), Some(keep)) = (series, keep) {
        let inspect = |bytes: &[u8]| {
            let backup = Backup::open(bytes, &passphrase).map_err(|error| error.to_string())?;
            let position = (backup.state.generation(), backup.state.revision.0);
            Ok(series::Inspected { cluster: identity(&backup).1, position })
        };
        pruned = series.prune(keep as usize, inspect, &mut content.deleted);
    }
    cx.output.done(&content, &format!("saved {}", content.sentence()))?;
    output::warn(&pruned.map_err(Error::file("delete older backups in", path))?);
    Ok(())
}

/// The name and id of the cluster in a backup.
fn identity(backup: &Backup) -> (String, Uuid) {
    backup.state.cluster.as_ref().map(|cluster| (cluster.name.clone(), cluster.id.0)).unwrap_or_default()
}

/// Refuses to write where a directory was meant, and over a file that is no backup.
fn check_is_ours(file: &Path) -> Result<(), Error> {
    if file.as_os_str().as_encoded_bytes().ends_with(b"/") {
        let hint = "check that its disk is mounted. Then create the directory, or give a file name";
        return Err(Error::usage(format!("the directory {} does not exist", file.display()), hint));
    }
    if let Some(dir) =
        file.parent().filter(|dir| !dir.as_os_str().is_empty() && matches!(dir.try_exists(), Ok(false)))
    {
        let hint = "check that its disk is mounted. Then create the directory, or choose another path";
        return Err(Error::usage(format!("the directory {} does not exist", dir.display()), hint));
    }
    match fs::read(file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(Error::file("read", file)(error)),
        Ok(bytes) if bytes.is_empty() || holm_backup::is_backup(&bytes) => Ok(()),
        Ok(_) => Err(Error::usage(
            format!("{} already exists and is not a backup, so it was not overwritten", file.display()),
            "choose another file name",
        )),
    }
}

/// Checks a backup, without a cluster.
pub fn verify(global: &Global, typed: &backup::BackupVerb) -> Result<(), Error> {
    let backup::BackupVerb::Verify { file, passphrase_file } = typed;
    let bytes = fs::read(file).map_err(Error::file("read", file))?;
    let content = match Backup::downloaded(&bytes) {
        Some(backup) => backup,
        None => Backup::open(&bytes, &ask(passphrase_file.as_deref(), false)?),
    };
    let content = content.map_err(|error| unusable(file, &error))?;
    Output::new(global.output).one(&Content::of(&content, file, bytes.len()))
}

pub fn ask(file: Option<&Path>, is_new: bool) -> Result<String, Error> {
    passphrase::read(file, is_new).map_err(|error| unreadable_passphrase(&error))
}

pub fn unreadable_passphrase(error: &passphrase::Error) -> Error {
    let hint = match error {
        passphrase::Error::File(_, cause) if cause.kind() == std::io::ErrorKind::InvalidData => {
            Some("save the file as UTF-8")
        }
        passphrase::Error::File(_, cause) => file_hint(cause),
        _ => None,
    };
    Error::Usage { detail: with_cause(error), hint: hint.map(str::to_owned) }
}

fn unusable(file: &Path, error: &holm_backup::Error) -> Error {
    Error::failed(format!("{}: {}", file.display(), with_cause(error)))
}

fn with_cause(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| error.to_string(), |cause| format!("{error}: {cause}"))
}

/// Puts `bytes` in the place of `file` when they are durable; only this user can read them.
pub fn replace(file: &Path, bytes: &[u8]) -> Result<(), Error> {
    let dir = file.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let name = file.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
    let written = Directory::open(dir)?.create(&name, bytes.len() as u64).and_then(|mut upload| {
        upload.write_all(bytes)?;
        upload.finish()
    });
    written.map_err(Error::file("write", file))
}
