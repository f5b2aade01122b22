//! The files and programs of the host.

use std::collections::BTreeSet;
use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::error::{Error, failed};
use crate::process;

#[derive(Clone, Debug)]
pub struct Host {
    root: PathBuf,
}

impl Host {
    /// With a root other than `/`, apt and dpkg also work below it, and apt reads its `etc/apt/apt.conf` first.
    pub fn below(root: PathBuf) -> Self {
        Self { root }
    }

    pub fn path(&self, relative: &str) -> PathBuf {
        self.root.join(relative)
    }

    /// A missing file is empty.
    pub(crate) fn read(&self, relative: &str) -> Result<String, Error> {
        let path = self.path(relative);
        match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(String::new()),
            bytes => Ok(String::from_utf8_lossy(&bytes.map_err(failed("read", &path))?).into_owned()),
        }
    }

    /// Replaces a file atomically and durably.
    pub(crate) fn write(&self, relative: &str, text: &str, mode: u32) -> Result<(), Error> {
        let path = self.path(relative);
        let dir = path.parent().expect("a file has a directory");
        let write = || {
            fs::create_dir_all(dir)?;
            let mut file = tempfile::NamedTempFile::new_in(dir)?;
            file.write_all(text.as_bytes())?;
            // FAT has no modes, and only needs to hold files that GRUB reads.
            file.as_file()
                .set_permissions(Permissions::from_mode(mode))
                .or_else(|error| if mode == 0o600 { Ok(()) } else { Err(error) })?;
            file.as_file().sync_all()?;
            file.persist(&path)?;
            File::open(dir)?.sync_all()
        };
        write().map_err(failed("write", &path))
    }

    /// The names in a directory. One that cannot be read is empty.
    pub(crate) fn names(&self, relative: &str) -> BTreeSet<String> {
        let entries = fs::read_dir(self.path(relative)).into_iter().flatten().flatten();
        entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect()
    }

    /// Syncs the file systems of the operating system. A sync of all could wait for a dead network share.
    pub(crate) fn sync(&self) -> Result<(), Error> {
        let mut paths =
            ["", "usr", "var", "boot"].into_iter().map(|it| self.path(it)).filter(|it| it.exists());
        paths.try_for_each(|path| {
            File::open(&path).and_then(|dir| Ok(nix::unistd::syncfs(dir)?)).map_err(failed("sync", &path))
        })
    }

    /// A command that asks no questions, and restarts no services by itself.
    pub(crate) fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command.stdin(Stdio::null()).env_remove("NOTIFY_SOCKET").envs([
            ("LC_ALL", "C"),
            ("DEBIAN_FRONTEND", "noninteractive"),
            ("APT_LISTCHANGES_FRONTEND", "none"),
            ("UCF_FORCE_CONFFOLD", "1"),
            ("NEEDRESTART_SUSPEND", "1"),
        ]);
        if self.root != Path::new("/") {
            command.env("APT_CONFIG", self.path("etc/apt/apt.conf")).env("DPKG_ROOT", &self.root);
            command.env("DPKG_FORCE", "script-chrootless,not-root");
            command.args(program.starts_with("apt-").then(|| format!("-oDir={}", self.root.display())));
        }
        command
    }

    pub(crate) fn run_logged(&self, command: &mut Command) -> Result<(), Error> {
        process::run_logged(command, &self.path("var/log/holm-updates.log"))
    }

    /// A value of `os-release`.
    pub fn release(&self, key: &str) -> Option<String> {
        let text = ["etc/os-release", "usr/lib/os-release"]
            .iter()
            .find_map(|it| fs::read_to_string(self.path(it)).ok())?;
        let value = text.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix('='))?;
        Some(value.trim().trim_matches(['"', '\'']).to_owned())
    }

    pub fn running_kernel(&self) -> Result<String, Error> {
        Ok(self.read("proc/sys/kernel/osrelease")?.trim().to_owned())
    }

    /// The clock of a trial's guard.
    pub fn uptime(&self) -> Duration {
        Duration::from_secs(
            self.read("proc/uptime").ok().and_then(|it| it.split('.').next()?.parse().ok()).unwrap_or(0),
        )
    }

    pub fn installed_kernels(&self) -> Vec<String> {
        self.names("boot")
            .iter()
            .filter_map(|name| name.strip_prefix("vmlinuz-"))
            .map(str::to_owned)
            .collect()
    }

    /// The value of a parameter on the kernel's command line.
    pub(crate) fn boot_parameter(&self, name: &str) -> Result<Option<String>, Error> {
        let line = self.read("proc/cmdline")?;
        Ok(line
            .split_whitespace()
            .find_map(|word| word.strip_prefix(name)?.strip_prefix('='))
            .map(str::to_owned))
    }

    /// The network cards that have a link.
    pub fn connected_cards(&self) -> BTreeSet<String> {
        let mut names = self.names("sys/class/net");
        names.retain(|name| {
            self.path(&format!("sys/class/net/{name}/device")).exists()
                && self.read(&format!("sys/class/net/{name}/carrier")).is_ok_and(|it| it.trim() == "1")
        });
        names
    }

    pub fn has_default_route(&self) -> bool {
        self.read("proc/net/route")
            .is_ok_and(|it| it.lines().any(|line| line.split('\t').nth(1) == Some("00000000")))
    }

    pub fn has_module(&self, name: &str) -> bool {
        self.path("sys/module").join(name).exists()
    }

    pub fn load_module(&self, name: &str) -> Result<(), Error> {
        if self.has_module(name) {
            Ok(())
        } else {
            process::query(self.command("modprobe").arg(name)).map(drop)
        }
    }
}
