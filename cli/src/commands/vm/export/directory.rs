//! The directory of an export. It is written as `DIR.partial-XXXXXX`, and gets its name only when it is complete.

use std::fs::{self, File, OpenOptions, Permissions};
use std::io;
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use crate::commands::vm::backup::blocking;
use crate::error::Error;
use crate::output;
use crate::progress::Progress;

/// Dropping it removes the files, unless it was committed. Only their owner can read them.
pub struct Directory {
    partial: TempDir,
    parent: PathBuf,
    target: PathBuf,
}

impl Directory {
    pub fn begin(target: &Path) -> Result<Self, Error> {
        let hint = || format!("give --to a new directory, such as {}", target.join("export").display());
        if fs::symlink_metadata(target).is_ok() {
            return Err(Error::usage(format!("{} already exists", target.display()), hint()));
        }
        let Some(name) = target.file_name() else {
            return Err(Error::usage(format!("{} is not a valid new directory", target.display()), hint()));
        };
        let parent = target.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
        // The error of `tempfile` would name the temporary directory.
        fs::metadata(parent).map_err(Error::file("create", target))?;
        let prefix = format!("{}.partial-", name.to_string_lossy());
        output::warn(&leftovers(parent, &prefix));
        let partial = tempfile::Builder::new()
            .prefix(&prefix)
            .permissions(Permissions::from_mode(0o700))
            .tempdir_in(parent);
        let partial = partial.map_err(Error::file("create", target))?;
        Ok(Self { partial, parent: parent.to_owned(), target: parent.join(name) })
    }

    pub fn create(&self, name: &str) -> Result<File, Error> {
        let path = self.partial.path().join(name);
        OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(path)
            .map_err(self.cannot_write(name))
    }

    /// The `map_err` of work on the file `name`.
    pub fn cannot_write(&self, name: &str) -> impl FnOnce(io::Error) -> Error + use<> {
        let path = self.target.join(name);
        move |source| Error::File { what: "write", path, source }
    }

    /// Makes the files durable, because the user may delete the VM next.
    pub async fn sync(&self) -> Result<(), Error> {
        let progress = Progress::new();
        progress.step("flushing the files to disk");
        let (partial, target) = (self.partial.path().to_owned(), self.target.clone());
        blocking(move || sync_files(&partial).map_err(Error::file("write", target))).await
    }

    /// Gives the directory its name. This fails if a file or a directory with files has taken the name meanwhile.
    pub fn commit(self) -> Result<(), Error> {
        let Self { partial, parent, target } = self;
        fs::rename(partial.path(), &target).map_err(Error::file("create", &target))?;
        let _ = partial.keep();
        sync_directory(&parent);
        Ok(())
    }
}

/// The warnings about the directories of other exports. One of them may still be running, so they stay.
fn leftovers(parent: &Path, prefix: &str) -> Vec<String> {
    let entries = fs::read_dir(parent).into_iter().flatten().flatten();
    let partial = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(prefix));
    partial
        .map(|entry| {
            format!(
                "{} is an unfinished export. Delete it, unless it is still running",
                entry.path().display()
            )
        })
        .collect()
}

fn sync_files(directory: &Path) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        OpenOptions::new().write(true).open(entry?.path())?.sync_all()?;
    }
    sync_directory(directory);
    Ok(())
}

/// Some network file systems cannot sync a directory, which is no reason to discard an export.
fn sync_directory(directory: &Path) {
    let _ = File::open(directory).and_then(|directory| directory.sync_all());
}
