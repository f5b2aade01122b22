//! The files that this release brings for a host, and their places there.

use std::fs;
use std::path::{Path, PathBuf};

use sha2::{Digest, Sha256};

macro_rules! files {
    ($dir:literal: $($name:literal),*) => { &[$(($name, include_str!(concat!("../../../systemd/", $dir, $name)))),*] };
}

/// The names and the texts of the units of every host.
pub const UNITS: &[(&str, &str)] = files!["":
    "holm-backup.service",
    "holm-backup.timer",
    "holm-guests.service",
    "holm-spare.service",
    "holm-upgrade.service",
    "holm-upgrade.timer",
    "holm-vm-backup.service",
    "holm-vm-backup.timer",
    "holm-vms.service",
    "holm-watchdog.service",
    "holmd.service"
];
pub(super) const STICK_UNITS: &[(&str, &str)] = files!["stick/":
    "holm-adopted.service",
    "holm-lan.service",
    "holm-old-kernels.service",
    "holm-old-kernels.timer",
    "holm-welcome.service"
];
pub(super) const STICK_SCRIPTS: &[(&str, &str)] =
    files!["stick/": "adopted", "lan", "old-kernels", "welcome"];
/// The checksum of each version that these files have ever had.
const SHIPPED: &str = include_str!("../../../systemd/shipped.txt");

/// The directory in which the texts of the units expect the programs.
pub const PROGRAM_DIR: &str = "/usr/local/bin/";
const PACKAGED_PROGRAM_DIR: &str = "/usr/bin/";
/// In the order of systemd's preference.
pub(super) const UNIT_DIRS: [&str; 4] =
    ["etc/systemd/system", "usr/local/lib/systemd/system", "usr/lib/systemd/system", "lib/systemd/system"];
pub(super) const SCRIPT_DIR: &str = "usr/local/lib/holm";
/// Only a host from the stick has this file.
const STICK_MARK: &str = "usr/local/lib/holm/install";

/// The files for one host.
#[derive(Clone, Debug, Default)]
pub struct Set {
    /// The paths below the root, and their texts.
    pub files: Vec<(PathBuf, String)>,
    pub program_dir: &'static str,
}

impl Set {
    /// It is empty if the host has no unit for the daemon. Each unit takes the place of the one that systemd uses now.
    pub fn for_host(root: &Path) -> Self {
        let place = |name: &str| {
            let mut paths = UNIT_DIRS.into_iter().map(|dir| Path::new(dir).join(name));
            // A link masks a unit, or leads to one of the administrator's.
            paths.find(|path| root.join(path).symlink_metadata().is_ok())
        };
        let Some(daemon) = place("holmd.service") else { return Self::default() };
        let is_packaged =
            fs::read_to_string(root.join(&daemon)).is_ok_and(|it| it.contains("=/usr/bin/holmd"));
        let program_dir = if is_packaged { PACKAGED_PROGRAM_DIR } else { PROGRAM_DIR };
        let unit = |(name, text): &(&str, &str), usual: &Path| {
            (
                place(name).unwrap_or_else(|| usual.with_file_name(name)),
                text.replace(PROGRAM_DIR, program_dir),
            )
        };
        let mut files = Vec::from_iter(UNITS.iter().map(|it| unit(it, &daemon)));
        if root.join(STICK_MARK).exists() {
            files.extend(STICK_UNITS.iter().map(|it| unit(it, &Path::new(UNIT_DIRS[0]).join(it.0))));
            files.extend(
                STICK_SCRIPTS
                    .iter()
                    .map(|(name, text)| (Path::new(SCRIPT_DIR).join(name), (*text).to_owned())),
            );
        }
        Self { files, program_dir }
    }
}

/// The line of a file in `shipped.txt`.
pub(super) fn shipped_line(path: &Path, text: &str) -> String {
    let name = path.file_name().unwrap_or_default().display();
    format!("{}  {name}", hex::encode(Sha256::digest(text)))
}

/// Whether some release has had this text, so that no administrator has edited it.
pub(super) fn was_shipped(path: &Path, text: &str) -> bool {
    let unpackaged = text
        .replace("=/usr/bin/holm", "=/usr/local/bin/holm")
        .replace("=-/usr/bin/holm", "=-/usr/local/bin/holm");
    [text, &unpackaged].into_iter().any(|text| SHIPPED.contains(&shipped_line(path, text)))
}
