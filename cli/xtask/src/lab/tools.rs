//! Programs that the lab needs on this machine, with their Debian packages.

use std::path::PathBuf;

use anyhow::{Context, bail};
use nix::unistd::Uid;

const TOOLS: &[(&str, &str)] = &[
    ("cc", "gcc"),
    ("cpio", "cpio"),
    ("gpg", "gpg gpg-agent"),
    ("grub-mkstandalone", "grub-common grub-efi-amd64-bin"),
    ("mcopy", "mtools"),
    ("mkfs.ext4", "e2fsprogs"),
    ("mkfs.vfat", "dosfstools"),
    ("mmdebstrap", "mmdebstrap"),
    ("qemu-img", "qemu-utils"),
    ("qemu-system-x86_64", "qemu-system-x86"),
    ("sfdisk", "fdisk"),
    ("sgdisk", "gdisk"),
    ("xorriso", "xorriso"),
    ("xz", "xz-utils"),
    ("zstd", "zstd"),
];

/// Checks that all programs are installed, and returns the path of Cloud Hypervisor.
///
/// # Errors
/// When the user is not root, or a program is missing: the message says how to install all of them.
pub fn check() -> anyhow::Result<PathBuf> {
    if !Uid::effective().is_root() {
        bail!("the lab needs root to unpack Debian. Run `sudo -E cargo xtask lab`");
    }
    let missing: Vec<&str> =
        TOOLS.iter().filter(|(tool, _)| find(tool).is_none()).map(|(_, package)| *package).collect();
    if !missing.is_empty() {
        bail!("the lab needs more programs. Run `apt-get install {}`", missing.join(" "));
    }
    find("cloud-hypervisor").context(
        "the lab needs `cloud-hypervisor` v55 or later on PATH. See https://www.cloudhypervisor.org/",
    )
}

pub fn find(program: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path).map(|folder| folder.join(program)).find(|file| file.is_file())
}
