//! Lets one `holm dev up` or `down` at a time work in a directory: the kernel releases the lock when the process ends,
//! even by a kill. Daemons do not inherit it.

use std::fs::{self, File, TryLockError};
use std::path::{Path, PathBuf};

use crate::error::Error;

const FILE: &str = "dev.lock";

/// The lock of a directory, held until it is dropped.
pub struct Lock {
    path: PathBuf,
    _file: File,
}

impl Lock {
    /// Takes the lock of `dir`, which must exist.
    ///
    /// # Errors
    /// When another command holds it.
    pub fn take(dir: &Path) -> Result<Self, Error> {
        let path = dir.join(FILE);
        let file = File::create(&path).map_err(Error::file("open", &path))?;
        match file.try_lock() {
            Ok(()) => Ok(Self { path, _file: file }),
            Err(TryLockError::WouldBlock) => Err(Error::Failed {
                detail: format!("another `holm dev up` or `holm dev down` is running in {}", dir.display()),
                hint: Some("wait for it to finish, and then run the command again".into()),
            }),
            Err(TryLockError::Error(error)) => Err(Error::file("lock", path)(error)),
        }
    }

    /// Removes the lock file, so that the directory can be removed.
    ///
    /// # Errors
    /// When the file cannot be removed.
    pub fn remove(self) -> Result<(), Error> {
        fs::remove_file(&self.path).map_err(Error::file("remove", &self.path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_dev_command_is_refused_while_one_runs() {
        let dir = tempfile::tempdir().unwrap();
        let held = Lock::take(dir.path()).unwrap();
        let error = Lock::take(dir.path()).err().unwrap();
        assert!(
            error.to_string().starts_with("another `holm dev up` or `holm dev down` is running in "),
            "{error}"
        );
        drop(held);
        Lock::take(dir.path()).unwrap().remove().unwrap();
        assert!(!dir.path().join(FILE).exists());
    }
}
