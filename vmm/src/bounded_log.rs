//! A log of bounded size: the current file and one before it. Output that cannot be written (disk full) is
//! lost, and its source does not wait.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::path::PathBuf;

/// Size at which a guest's log rotates.
pub const LIMIT_BYTES: u64 = 1 << 20;

/// An append-only log.
pub struct BoundedLog {
    path: PathBuf,
    file: Option<File>,
    size: u64,
}

impl BoundedLog {
    /// Continues the log at `path`.
    pub fn open(path: PathBuf) -> Self {
        let mut log = Self::open_later(path);
        log.file = log.reopen().ok();
        log
    }

    /// As [`open`](Self::open), but does not touch the file before the first output.
    pub fn open_later(path: PathBuf) -> Self {
        Self { path, file: None, size: 0 }
    }

    fn reopen(&mut self) -> io::Result<File> {
        let file = OpenOptions::new().create(true).append(true).open(&self.path)?;
        self.size = file.metadata()?.len();
        Ok(file)
    }

    /// Appends `bytes`, if they can be written.
    pub fn append(&mut self, bytes: &[u8]) {
        let _ = self.write_all(bytes);
    }

    fn rotate(&mut self) {
        // If the rename fails, truncating the file keeps the bound.
        let _ = std::fs::rename(&self.path, previous(&self.path));
        let mut options = OpenOptions::new();
        options.create(true).write(true).truncate(true);
        self.file = options.open(&self.path).ok();
        self.size = 0;
    }
}

impl Write for BoundedLog {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.size + bytes.len() as u64 > LIMIT_BYTES {
            self.rotate();
        }
        let mut file = match self.file.take() {
            Some(file) => file,
            None => self.reopen()?,
        };
        let written = file.write(bytes);
        self.file = Some(file);
        self.size += written.as_ref().map_or(0, |written| *written as u64);
        written
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Path of the rotated file, which holds the output before that in `path`.
pub fn previous(path: &std::path::Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".1");
    name.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_keeps_the_log_within_twice_its_limit_and_loses_the_oldest() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let path = dir.path().join("console.log");
        let mut log = BoundedLog::open(path.clone());
        for i in 0u32..1000 {
            log.append(format!("{i:>4095}\n").as_bytes());
        }
        let total = std::fs::metadata(&path).expect("current").len()
            + std::fs::metadata(previous(&path)).expect("previous").len();
        assert!(total > LIMIT_BYTES && total <= 2 * LIMIT_BYTES, "{total}");
        let text = std::fs::read_to_string(&path).expect("text");
        assert!(text.ends_with("999\n"));
    }
}
