//! Finds out whether a failing guest waits for a shared volume, which the node's health checks do not cover.

use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::time::Duration;

use holm_model::State;
use holm_model::vm::Vm;
use nix::fcntl::OFlag;
use tokio::sync::oneshot;

const TIMEOUT: Duration = Duration::from_secs(3);

/// At most one thread reads, because a read can hang for hours.
#[derive(Default)]
pub struct VolumeProbe(Option<oneshot::Receiver<io::Result<()>>>);

impl VolumeProbe {
    pub async fn fault(&mut self, state: &State, vm: &Vm) -> Option<String> {
        let volumes = vm.spec.volumes.iter().filter_map(|id| state.volumes.get(id));
        let paths = Vec::from_iter(volumes.map(|it| it.path.clone()).filter(|path| !path.is_empty()));
        if paths.is_empty() {
            return None;
        }
        let reading = self.0.get_or_insert_with(|| {
            let (sender, receiver) = oneshot::channel();
            // The receiver gets an error if the thread cannot start.
            drop(
                std::thread::Builder::new()
                    .spawn(move || sender.send(paths.iter().try_for_each(|it| read(it)))),
            );
            receiver
        });
        let Ok(result) = tokio::time::timeout(TIMEOUT, reading).await else {
            return Some("a shared volume does not respond".to_owned());
        };
        self.0 = None;
        let error = result.unwrap_or_else(|error| Err(io::Error::other(error))).err()?;
        Some(format!("a shared volume cannot be read: {error}"))
    }
}

/// Bypasses the page cache, unless the file system refuses that.
fn read(path: &str) -> io::Result<()> {
    #[repr(align(4096))]
    struct Block([u8; 4096]);
    let file = File::options()
        .read(true)
        .custom_flags(OFlag::O_DIRECT.bits())
        .open(path)
        .or_else(|_| File::open(path))?;
    let mut block = Block([0; 4096]);
    file.read_at(&mut block.0, 0).map(drop)
}
