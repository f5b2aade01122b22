//! The folders in which releases of Holm keep their hypervisor and firmware.

use std::path::PathBuf;
use std::sync::OnceLock;

static OF_PROCESS: OnceLock<Folders> = OnceLock::new();

#[derive(Clone, Debug, Default)]
pub struct Folders {
    /// The folder of the archive that this program is from. It comes before all others.
    pub own: Option<PathBuf>,
    /// The folders of packages and of earlier archives. Among these and `PATH`, the newest hypervisor comes first.
    pub others: Vec<PathBuf>,
}

impl Folders {
    /// Like `PATH`, the folders apply to the whole process. Only the first call counts.
    pub fn use_in_process(self) {
        OF_PROCESS.get_or_init(|| self);
    }

    pub fn of_process() -> Self {
        OF_PROCESS.get().cloned().unwrap_or_default()
    }

    /// The files of this name that exist.
    pub fn files(&self, name: &str) -> impl Iterator<Item = PathBuf> {
        self.own.iter().chain(&self.others).map(move |folder| folder.join(name)).filter(|file| file.is_file())
    }
}
