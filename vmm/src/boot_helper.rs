//! The boot helper is a small read-only disk with GRUB. The firmware starts it if the root disk has no `EFI/BOOT/BOOTX64.EFI`, and it
//! then runs the guest's own loader or configuration. It is built from the host's GRUB at each start, so Holm ships none.

mod fall_through;

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::seed::disk::write_fat;

const CONFIGURATION: &str = include_str!("boot_helper.cfg");
const SKIP_DRIVES: &str = include_str!("boot_helper/skip_drives.cfg");
const LABEL: [u8; 11] = *b"HOLMBOOT   ";
const PROGRAMS: [&str; 2] = ["grub-mkimage", "grub2-mkimage"];
const MODULE_DIRS: [&str; 2] = ["/usr/lib/grub/x86_64-efi", "/usr/share/grub2/x86_64-efi"];
/// The guest's modules are for a BIOS, so everything that its configuration may use is built in, if the host has it. `efifwsetup` is
/// left out on purpose. Newer configurations call it to test for a feature, and an older GRUB would reboot.
const MODULES: &str = "memdisk tar normal configfile regexp test true echo sleep search probe part_msdos part_gpt lvm fat ext2 \
     xfs btrfs linux chain boot loadenv gzio xzio serial all_video keystatus minicmd blscfg";

/// The host's GRUB for UEFI.
pub struct Grub {
    program: PathBuf,
    modules: PathBuf,
}

impl Grub {
    /// # Errors
    /// A text for the operator, which names the packages.
    pub fn find() -> Result<Self, &'static str> {
        let path = std::env::var_os("PATH").unwrap_or_default();
        let mut programs = std::env::split_paths(&path).flat_map(|dir| PROGRAMS.map(|name| dir.join(name)));
        let modules = MODULE_DIRS.iter().map(PathBuf::from).find(|dir| dir.join("kernel.img").is_file());
        let found = programs.find(|program| program.is_file()).zip(modules);
        found.map(|(program, modules)| Self { program, modules }).ok_or(
            "this node has no GRUB for the boot helper, which imported and installed disks need. Run `apt install grub-common \
             grub-efi-amd64-bin` or `dnf install grub2-tools grub2-efi-x64-modules` on it",
        )
    }

    /// Replaces the helper disk at `path`. If it finds no system in a guest with CD drives, the firmware tries those. Blocks.
    pub fn write_disk(&self, path: &Path, has_cd_drives: bool, has_iso: bool) -> io::Result<()> {
        let (memdisk, program) = (path.with_extension("tar"), path.with_extension("efi"));
        let ending = match (has_cd_drives, has_iso) {
            (false, _) => "",
            (true, false) => fall_through::CONFIGURATION,
            // If the screen is missing, the ISO is a disk, which GRUB does not list as a CD.
            (true, true) => "\necho \"Starting the CD.\"\nexit\n",
        };
        let search = if has_cd_drives { SKIP_DRIVES } else { "" };
        let configuration = ["set disk=hd0\n", search, CONFIGURATION, ending].concat();
        std::fs::write(&memdisk, memdisk_archive(&configuration)?)?;
        let modules =
            MODULES.split_whitespace().filter(|name| self.modules.join(format!("{name}.mod")).is_file());
        let mut command = Command::new(&self.program);
        command.args(["-O", "x86_64-efi", "-d"]).arg(&self.modules).arg("-m").arg(&memdisk);
        // GRUB syncs its output, which therefore cannot be a pipe.
        let output = command.arg("-o").arg(&program).args(modules).output();
        let built = std::fs::read(&program);
        [memdisk, program].into_iter().for_each(|file| drop(std::fs::remove_file(file)));
        let output = output?;
        if !output.status.success() {
            let reason = String::from_utf8_lossy(&output.stderr);
            return Err(io::Error::other(format!("{} failed: {}", self.program.display(), reason.trim())));
        }
        let built = if has_cd_drives { fall_through::wrap(&built?) } else { built? };
        write_fat(path, LABEL, &[("EFI/BOOT/BOOTX64.EFI", &built)])
    }
}

/// With the option `-m`, GRUB reads its configuration from this path in the archive.
fn memdisk_archive(configuration: &str) -> io::Result<Vec<u8>> {
    let (mut archive, mut header) = (tar::Builder::new(Vec::new()), tar::Header::new_gnu());
    header.set_size(configuration.len() as u64);
    header.set_mode(0o444);
    archive.append_data(&mut header, "boot/grub/grub.cfg", configuration.as_bytes())?;
    archive.into_inner()
}
