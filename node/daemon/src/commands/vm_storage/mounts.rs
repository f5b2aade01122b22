//! Mounts one file system for both `vms` and `images`, so that a new disk can share the blocks of its image.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use holm_node_base::host::release;
use uuid::Uuid;

use super::program::run;
use crate::commands::output::print;
use crate::commands::units;

/// The mount point of the whole file system in the data directory.
pub const ROOT: &str = "xfs";
/// The folders of the file system that are also mounted in the data directory.
pub const FOLDERS: [&str; 2] = ["vms", "images"];

#[derive(Clone, Copy)]
pub enum Source<'a> {
    Device(&'a Path, Uuid),
    File(&'a Path),
}

struct Mount {
    source: PathBuf,
    /// A name of the source that is valid after a reboot.
    lasting_source: String,
    target: PathBuf,
    kind: &'static str,
    /// `nofail` lets the host boot without the disk. The daemon then refuses to start.
    options: &'static str,
}

/// Units and `/etc/fstab` would need different escapes for other characters.
pub fn check_path(data_dir: &Path) -> Result<()> {
    let is_plain = |byte: &u8| byte.is_ascii_alphanumeric() || b"/._-".contains(byte);
    ensure!(
        data_dir.as_os_str().as_encoded_bytes().iter().all(is_plain),
        "with a --storage option, --data-dir may contain only letters, digits and the characters / . _ -"
    );
    Ok(())
}

/// Whether a file system is mounted there. A subvolume does not count.
pub fn is_mount_point(dir: &Path) -> bool {
    let Ok(dir) = dir.canonicalize() else { return false };
    let mounts = procfs::process::Process::myself().and_then(|process| process.mountinfo());
    mounts.is_ok_and(|mounts| mounts.into_iter().any(|mount| mount.mount_point == dir))
}

/// Whether `folder` is on the mounted storage.
pub fn is_mounted(data_dir: &Path, folder: &Path) -> bool {
    let (root, device) = (data_dir.join(ROOT), |path: &Path| fs::metadata(path).map(|it| it.dev()).ok());
    is_mount_point(&root) && device(&root) == device(folder)
}

/// Fails if a mount that `holmd.service` waits for is configured, but missing. The daemon would find no VM and no image.
pub fn require_units(data_dir: &Path) -> Result<()> {
    if data_dir != Path::new("/var/lib/holm") || !release::is_supervised() || !units::systemd_runs() {
        return Ok(());
    }
    for name in FOLDERS.into_iter().filter(|name| !is_mount_point(&data_dir.join(name))) {
        let unit = format!("var-lib-holm-{name}.mount");
        ensure!(
            !is_configured(&unit),
            "{} is not mounted, so its disk may have failed. No data was changed. On the host, `systemctl status {unit}` shows the cause",
            data_dir.join(name).display()
        );
    }
    Ok(())
}

/// A failure of `systemctl` must not keep the VMs off, so the files of Holm and of /etc/fstab decide then.
fn is_configured(unit: &str) -> bool {
    match run(Command::new("systemctl").args(["show", "--property=LoadState,FragmentPath", unit])) {
        Ok(shown) => shown.contains("LoadState=loaded") && shown.contains("FragmentPath=/"),
        Err(_) => ["/etc/systemd/system", "/run/systemd/generator"]
            .iter()
            .any(|it| Path::new(it).join(unit).is_file()),
    }
}

/// Mounts the storage now and at each boot. Returns its mount point.
pub fn mount(data_dir: &Path, source: Source) -> Result<PathBuf> {
    // systemd refuses a mount point with a symbolic link in its path.
    let data_dir = &data_dir.canonicalize()?;
    check_path(data_dir)?;
    let mounts = mounts(data_dir, source);
    for mount in &mounts {
        fs::create_dir_all(&mount.target)?;
        if mount.kind == "none" {
            fs::create_dir_all(&mount.source)?;
        }
        if units::systemd_runs() {
            mount.enable()?;
        } else if !is_mount_point(&mount.target) {
            run(Command::new("mount")
                .args(["-t", mount.kind, "-o", mount.options])
                .arg(&mount.source)
                .arg(&mount.target))?;
        }
        ensure!(
            is_mounted(data_dir, &mount.target),
            "{} was not mounted. Run `journalctl -e` to find the reason",
            mount.target.display()
        );
    }
    if !units::systemd_runs() {
        let lines: Vec<String> = mounts.iter().map(Mount::fstab_line).collect();
        print(&format!(
            "This host does not run systemd. To mount the storage at each boot, add these lines to /etc/fstab:\n{}",
            lines.join("\n")
        ));
    }
    Ok(data_dir.join(ROOT))
}

fn mounts(data_dir: &Path, source: Source) -> Vec<Mount> {
    let root = data_dir.join(ROOT);
    let (source, lasting_source, options) = match source {
        Source::Device(path, uuid) => (path, format!("/dev/disk/by-uuid/{uuid}"), "nofail"),
        // `fstrim` would free the preallocated blocks of the file.
        Source::File(path) => (path, path.display().to_string(), "loop,nofail,X-fstrim.notrim"),
    };
    let bind = |name: &str| Mount {
        source: root.join(name),
        lasting_source: root.join(name).display().to_string(),
        target: data_dir.join(name),
        kind: "none",
        options: "bind,nofail,X-fstrim.notrim",
    };
    let whole =
        Mount { source: source.to_owned(), lasting_source, target: root.clone(), kind: "xfs", options };
    std::iter::once(whole).chain(FOLDERS.map(bind)).collect()
}

impl Mount {
    fn fstab_line(&self) -> String {
        format!("{} {} {} {} 0 0", self.lasting_source, self.target.display(), self.kind, self.options)
    }

    /// systemd orders a bind or loop mount after the mount of its source.
    fn unit(&self) -> String {
        format!(
            "[Unit]\nDescription=Storage of Holm\n\n[Mount]\nWhat={}\nWhere={}\nType={}\nOptions={}\n\n[Install]\nWantedBy=multi-user.target\n",
            self.lasting_source,
            self.target.display(),
            self.kind,
            self.options
        )
    }

    fn enable(&self) -> Result<()> {
        let name = run(Command::new("systemd-escape").args(["--path", "--suffix=mount"]).arg(&self.target))?;
        let path = Path::new(units::UNIT_DIR).join(&name);
        units::write(&path, self.unit().as_bytes())?;
        units::systemctl(&["daemon-reload"])?;
        units::systemctl(&["enable", "--quiet", "--now", &name])
            .with_context(|| format!("cannot mount {}", self.target.display()))?;
        print(&format!("Enabled {}.", path.display()));
        Ok(())
    }
}
