//! `holm cluster backup`

use std::fs;
use std::io;
use std::path::Path;
use std::time::SystemTime;

use holm_backup::{Backup, passphrase};

use crate::args::Global;
use crate::args::backup;
use crate::client::body::next_bytes;
use crate::commands::Context;
use crate::error::Error;
use crate::output::Output;
use crate::output::record::backup::Content;
use crate::store::{Directory, Store};

/// The end of the name of each backup in a directory.
const SUFFIX: &str = ".holm";

/// Saves the cluster's state to `path`, a file or a directory, of which `keep` files stay.
pub async fn save(
    cx: &Context,
    path: &Path,
    keep: Option<u32>,
    passphrase_file: Option<&Path>,
) -> Result<(), Error> {
    let is_dir = path.is_dir();
    if keep.is_some() && !is_dir {
        let hint = "name the directory that holds the backups";
        return Err(Error::usage(format!("--keep: {} is not a directory", path.display()), hint));
    }
    if !is_dir {
        check_is_ours(path)?;
    }
    let passphrase = ask(passphrase_file, true)?;
    let mut body = cx.client.open("/v1/cluster/backup").await?.into_body();
    let mut snapshot = Vec::new();
    while let Some(bytes) = next_bytes(&mut body).await? {
        snapshot.extend_from_slice(&bytes);
    }
    let now = SystemTime::now();
    let (sealed, backup) =
        Backup::seal(&snapshot, now, &passphrase).map_err(|error| unusable(path, &error))?;
    let name = backup.state.cluster.as_ref().map(|cluster| cluster.name.clone()).unwrap_or_default();
    let file = if is_dir { path.join(file_name(&name, now)) } else { path.to_owned() };
    replace(&file, &sealed)?;
    if let Some(keep) = keep {
        delete_older(path, &name, keep as usize).map_err(Error::file("delete older backups in", path))?;
    }
    let content = Content::of(&backup, &file, sealed.len());
    cx.output.done(&content, &format!("saved {}", content.sentence()))
}

/// Refuses to write where a directory was meant, and over a file that is no backup.
fn check_is_ours(file: &Path) -> Result<(), Error> {
    if file.as_os_str().as_encoded_bytes().ends_with(b"/") {
        let hint = "is its disk mounted? Make the directory, or name a file";
        return Err(Error::usage(format!("there is no directory {}", file.display()), hint));
    }
    match fs::read(file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(Error::file("read", file)(error)),
        Ok(bytes) if bytes.is_empty() || holm_backup::is_backup(&bytes) => Ok(()),
        Ok(_) => Err(Error::usage(
            format!("{} is not a backup, and would be overwritten", file.display()),
            "name another file",
        )),
    }
}

/// `plant-2027-01-31T020000Z.holm`: names sort by time, and are allowed on every file system.
fn file_name(cluster: &str, at: SystemTime) -> String {
    let at = humantime::format_rfc3339_seconds(at).to_string().replace(':', "");
    format!("{cluster}-{at}{SUFFIX}")
}

/// Deletes the oldest backups of `cluster` in `dir`, so that `keep` are left.
fn delete_older(dir: &Path, cluster: &str, keep: usize) -> io::Result<()> {
    let length = file_name(cluster, SystemTime::UNIX_EPOCH).len();
    let is_one = |name: &String| {
        name.len() == length && name.starts_with(&format!("{cluster}-")) && name.ends_with(SUFFIX)
    };
    let names = fs::read_dir(dir)?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    let mut names: Vec<String> = names.collect::<io::Result<_>>()?;
    names.retain(is_one);
    names.sort_unstable();
    let older = names.len().saturating_sub(keep);
    names[..older].iter().try_for_each(|name| fs::remove_file(dir.join(name)))
}

/// Checks a backup, without a cluster.
pub fn verify(global: &Global, typed: &backup::BackupVerb) -> Result<(), Error> {
    let backup::BackupVerb::Verify { file, passphrase_file } = typed;
    let bytes = fs::read(file).map_err(Error::file("read", file))?;
    let passphrase = ask(passphrase_file.as_deref(), false)?;
    let content = Backup::open(&bytes, &passphrase).map_err(|error| unusable(file, &error))?;
    Output::new(global.output).one(&Content::of(&content, file, bytes.len()))
}

fn ask(file: Option<&Path>, is_new: bool) -> Result<String, Error> {
    passphrase::read(file, is_new).map_err(|error| Error::Usage { detail: with_cause(&error), hint: None })
}

fn unusable(file: &Path, error: &holm_backup::Error) -> Error {
    Error::failed(format!("{}: {}", file.display(), with_cause(error)))
}

fn with_cause(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| error.to_string(), |cause| format!("{error}: {cause}"))
}

/// Puts `bytes` in the place of `file` when they are durable; only this user can read them.
fn replace(file: &Path, bytes: &[u8]) -> Result<(), Error> {
    let dir = file.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let name = file.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
    let written = Directory::open(dir)?.create(&name).and_then(|mut upload| {
        upload.write_all(bytes)?;
        upload.finish()
    });
    written.map_err(Error::file("write", file))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn oldest_backups_of_the_cluster_are_deleted_and_nothing_else() {
        let dir = tempfile::tempdir().unwrap();
        let at = |day: u64| SystemTime::UNIX_EPOCH + Duration::from_secs(1_800_000_000 + day * 86_400);
        assert_eq!(file_name("plant", at(0)), "plant-2027-01-15T080000Z.holm");
        for day in 0..5 {
            replace(&dir.path().join(file_name("plant", at(day))), b"x").unwrap();
        }
        for other in ["plant-notes.holm", "plant-b-2027-01-15T080000Z.holm"] {
            fs::write(dir.path().join(other), "x").unwrap();
        }
        delete_older(dir.path(), "plant", 2).unwrap();
        let mut left: Vec<_> =
            fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        left.sort();
        let expected = [
            "plant-2027-01-18T080000Z.holm",
            "plant-2027-01-19T080000Z.holm",
            "plant-b-2027-01-15T080000Z.holm",
            "plant-notes.holm",
        ];
        assert_eq!(left, expected);
    }
}
