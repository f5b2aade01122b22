//! Checks a file system: its free space by `statvfs`, and whether it accepts writes, by a thread that writes a little from
//! time to time and may hang there.

use std::fs::OpenOptions;
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use nix::sys::statvfs::{FsFlags, statvfs};
use tokio::sync::{Notify, watch};

use super::facts::{Space, WriteError};

/// A write that takes longer counts as hung. Flash storage that cleans up takes a second or two.
pub const HUNG: Duration = Duration::from_secs(3);
/// Time between two writes.
const PERIOD: Duration = Duration::from_secs(5);

/// Free and total space of the file system of `dir`.
///
/// # Errors
/// When `statvfs` fails.
pub fn space(dir: &Path) -> io::Result<Space> {
    let stat = statvfs(dir)?;
    let block = stat.fragment_size();
    Ok(Space {
        total_bytes: stat.blocks().saturating_mul(block),
        free_bytes: stat.blocks_available().saturating_mul(block),
        inodes: stat.files(),
        free_inodes: stat.files_available(),
        is_read_only: stat.flags().contains(FsFlags::ST_RDONLY),
    })
}

/// Whether `dir` exists and needs other checks than `parent`. A file system that was shut down refuses even to describe itself.
pub fn is_apart(parent: &Path, dir: &Path) -> bool {
    let mount = |path: &Path| io::Result::Ok((path.metadata()?.dev(), space(path)?.is_read_only));
    match mount(dir) {
        Ok(own) => mount(parent).ok() != Some(own),
        Err(error) => error.kind() != io::ErrorKind::NotFound,
    }
}

/// Writes to a file periodically, on a thread of its own, which ends after this is dropped, once its disk responds.
#[derive(Debug)]
pub struct Prober(watch::Receiver<Progress>);

#[derive(Debug, Default)]
struct Progress {
    writing_since: Option<Instant>,
    last: Option<Result<(), WriteError>>,
}

impl Prober {
    /// Waits for the first write, so that a restart of the daemon clears no fault. `changed` is notified of each new result.
    pub async fn start(file: PathBuf, changed: Arc<Notify>) -> io::Result<Self> {
        let (sender, mut progress) = watch::channel(Progress::default());
        std::thread::Builder::new()
            .name("disk probe".to_owned())
            .spawn(move || run(&file, &sender, &changed))?;
        let _ = tokio::time::timeout(HUNG, progress.wait_for(|it| it.last.is_some())).await;
        Ok(Self(progress))
    }

    pub fn is_hung(&self) -> bool {
        let progress = self.0.borrow();
        progress.last.is_none() || progress.writing_since.is_some_and(|since| since.elapsed() >= HUNG)
    }

    pub fn error(&self) -> Option<WriteError> {
        self.0.borrow().last.clone()?.err()
    }
}

fn run(file: &Path, progress: &watch::Sender<Progress>, changed: &Notify) {
    while !progress.is_closed() {
        progress.send_modify(|it| it.writing_since = Some(Instant::now()));
        let result = write(file).map_err(|error| match error.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => WriteError::Full,
            _ => WriteError::Other(error.to_string()),
        });
        let before = progress.send_replace(Progress { writing_since: None, last: Some(result.clone()) });
        if before.last.is_some_and(|last| last != result) {
            changed.notify_one();
        }
        std::thread::sleep(PERIOD);
    }
}

/// Overwrites one block in place, through to the disk.
fn write(file: &Path) -> io::Result<()> {
    let mut options = OpenOptions::new();
    options.create(true).truncate(false).write(true).mode(0o600).custom_flags(nix::libc::O_DSYNC);
    options.open(file)?.write_all_at(&[0; 4096], 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn free_space_is_read_and_the_probe_file_is_written() {
        let dir = tempfile::tempdir().unwrap();
        let space = space(dir.path()).unwrap();
        assert!(space.total_bytes > 0 && !space.is_read_only);
        write(&dir.path().join("probe")).unwrap();
        assert!(!is_apart(dir.path(), &dir.path().join("probe")));
        assert!(is_apart(dir.path(), Path::new("/proc")));
        assert!(super::space(Path::new("/nonexistent")).is_err());
    }

    #[test]
    fn read_only_file_system_is_recognised() {
        use nix::mount::{MntFlags, MsFlags, mount, umount2};
        let name = "read_only_file_system_is_recognised";
        let dir = tempfile::tempdir().unwrap();
        let mounted = mount(Some("holm"), dir.path(), Some("tmpfs"), MsFlags::MS_RDONLY, None::<&str>);
        if let Err(error) = mounted {
            holm_testing::skip(name, format!("cannot mount a tmpfs: {error}"));
            return;
        }
        let found = space(dir.path());
        umount2(dir.path(), MntFlags::MNT_DETACH).unwrap();
        assert!(found.unwrap().is_read_only);
    }
}
