//! Files that the lab keeps between runs: the emulated host and the guest images, each in a folder made by a script.
//!
//! A part is made again when its scripts have changed. It gets its name only when it is complete.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context;

use super::{scripts, step};
use crate::process;

/// Variable that names the folder; the default is in the user's cache.
const VARIABLE: &str = "HOLM_LAB";
/// File in each part with the scripts that made it, one after the other.
const MADE_BY: &str = "made-by";

#[derive(Clone, Copy, Debug)]
pub enum Part {
    /// The emulated host.
    Host,
    /// The emulated host with the kernel of Debian 12.
    OldHost,
    /// An emulated host that boots from its own disk, and a repository with newer kernels.
    Uefi,
    /// A guest image like Debian's own.
    Debian,
    /// The guest image with less to do at its boot.
    Fast,
    /// A kernel and a root disk with only busybox.
    Busybox,
    /// Disks that were installed for a BIOS, and an installer.
    Installed,
    /// Installers on CDs, and guests with drivers for a screen.
    Cds,
    /// A guest with fio and iperf3.
    Fio,
}

impl Part {
    fn name(self) -> &'static str {
        match self {
            Self::Host => "host",
            Self::OldHost => "old-host",
            Self::Uefi => "uefi",
            Self::Debian => "debian",
            Self::Fast => "fast",
            Self::Busybox => "busybox",
            Self::Installed => "installed",
            Self::Cds => "cds",
            Self::Fio => "fio",
        }
    }

    fn script(self) -> &'static str {
        match self {
            Self::Host | Self::OldHost => "host.sh",
            Self::Uefi => "uefi.sh",
            Self::Debian | Self::Fast => "image.sh",
            Self::Busybox => "busybox.sh",
            Self::Installed => "installed.sh",
            Self::Cds => "cds.sh",
            Self::Fio => "fio.sh",
        }
    }

    fn what(self) -> &'static str {
        match self {
            Self::Host => "the emulated host, with Debian, its kernel and the guest firmware",
            Self::OldHost => "the emulated host with the kernel of Debian 12",
            Self::Uefi => "an emulated host with UEFI and GRUB, and a repository with newer kernels",
            Self::Debian => "a guest image similar to Debian's cloud image",
            Self::Fast => "a guest image similar to Debian's cloud image that boots faster",
            Self::Busybox => "a guest with Debian's cloud kernel and busybox",
            Self::Installed => "disks that were installed for a BIOS, and an installer",
            Self::Cds => "installers on CDs, and guests with drivers for a screen",
            Self::Fio => "a guest with fio and iperf3",
        }
    }
}

#[derive(Debug)]
pub struct Store {
    folder: PathBuf,
    /// Lock of the folder, held until this is dropped: two runs must not make the same part at once.
    lock: File,
}

impl Store {
    /// Opens the folder that `HOLM_LAB` names, or `holm/lab` in the user's cache.
    ///
    /// # Errors
    /// When the folder cannot be made.
    pub fn open() -> anyhow::Result<Self> {
        let named = std::env::var_os(VARIABLE).filter(|name| !name.is_empty()).map(PathBuf::from);
        let cache = std::env::var_os("XDG_CACHE_HOME").filter(|name| !name.is_empty()).map(PathBuf::from);
        let home = || std::env::home_dir().map(|home| home.join(".cache"));
        let folder = named.or_else(|| cache.or_else(home).map(|cache| cache.join("holm/lab")));
        Self::at(&folder.context("cannot find a home directory. Set HOLM_LAB to a directory for the lab")?)
    }

    fn at(folder: &Path) -> anyhow::Result<Self> {
        fs::create_dir_all(folder).with_context(|| format!("cannot create {}", folder.display()))?;
        let folder = fs::canonicalize(folder)?;
        let lock = File::create(folder.join("lock"))
            .with_context(|| format!("cannot write in {}", folder.display()))?;
        Ok(Self { folder, lock })
    }

    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Returns the folder of a part, after making it if it is missing or older than its scripts.
    ///
    /// # Errors
    /// When the part's script fails.
    pub fn part(&self, part: Part) -> anyhow::Result<PathBuf> {
        let made_by = ["debian.sh", part.script()].map(|script| fs::read_to_string(scripts().join(script)));
        let made_by =
            made_by.into_iter().collect::<Result<String, _>>().context("cannot read the scripts")?;
        self.keep(part.name(), &made_by, |folder| {
            step(&format!("Building {}", part.what()));
            let mut command = Command::new(scripts().join(part.script()));
            process::show(command.arg(folder).arg(part.name()))
        })
    }

    fn keep(
        &self,
        name: &str,
        made_by: &str,
        make: impl FnOnce(&Path) -> anyhow::Result<()>,
    ) -> anyhow::Result<PathBuf> {
        self.lock.lock().context("cannot lock the lab's directory")?;
        let kept = self.folder.join(name);
        if fs::read_to_string(kept.join(MADE_BY)).is_ok_and(|text| text == made_by) {
            self.lock.unlock()?;
            return Ok(kept);
        }
        let new = tempfile::tempdir_in(&self.folder).context("cannot write in the lab's directory")?;
        make(new.path())?;
        fs::write(new.path().join(MADE_BY), made_by)?;
        if kept.exists() {
            fs::remove_dir_all(&kept).with_context(|| format!("cannot remove {}", kept.display()))?;
        }
        fs::rename(new.keep(), &kept)?;
        self.lock.unlock()?;
        Ok(kept)
    }
}

#[cfg(test)]
mod tests {
    use anyhow::bail;

    use super::*;

    #[test]
    fn part_is_made_again_only_when_its_scripts_have_changed() {
        let folder = tempfile::tempdir().expect("a folder");
        let store = Store::at(&folder.path().join("lab")).expect("a store");
        let write = |text: &'static str| move |at: &Path| Ok(fs::write(at.join("file"), text)?);
        let never = |_: &Path| bail!("it is made again");
        let read = |part: PathBuf| fs::read_to_string(part.join("file")).expect("the file");

        assert_eq!(read(store.keep("host", "script", write("one")).expect("it is made")), "one");
        assert_eq!(read(store.keep("host", "script", never).expect("it is kept")), "one");
        assert_eq!(read(store.keep("host", "new script", write("two")).expect("it is made")), "two");
    }

    #[test]
    fn part_whose_script_fails_leaves_nothing() {
        let folder = tempfile::tempdir().expect("a folder");
        let store = Store::at(folder.path()).expect("a store");
        let fail = |at: &Path| {
            fs::write(at.join("file"), "half")?;
            bail!("no space")
        };
        assert_eq!(store.keep("host", "script", fail).expect_err("it fails").to_string(), "no space");
        let left: Vec<_> = fs::read_dir(folder.path()).expect("a folder").flatten().collect();
        assert_eq!(left.len(), 1, "only the lock is left: {left:?}");
    }
}
