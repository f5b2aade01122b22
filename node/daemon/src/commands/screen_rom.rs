//! Gets the option ROM of screens and its licence, for `holmd install-hypervisor` and for packages.
//!
//! Debian removes a package from its mirrors when it is superseded. The tested package is therefore only the first of three sources.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, anyhow, bail, ensure};
use holm_vmm::cloud_hypervisor::{file_sha256, screen_rom};
use holm_vmm::durable::{self, Sync};
use holm_vmm::option_rom::source::{self, Rom};
use holm_vmm::option_rom::{FILE, IS_SUPPORTED, LICENSE_FILE};

use super::download::download;
use super::output::print;

const POOL: &str = "https://deb.debian.org/debian/pool/main/e/edk2/";
/// The package of Debian 13, and its SHA-256 in Debian's signed index.
const TESTED: (&str, &str) =
    ("ovmf_2025.02-8+deb13u1_all.deb", "78e0d54df11fc77406cb7a0bc9a39e5bca6d1cbe06556b91d9a73491c52decdf");
const INSTALLED_FIRMWARE: [&str; 2] = ["/usr/share/OVMF/OVMF_CODE_4M.fd", "/usr/share/OVMF/OVMF_CODE.fd"];
/// After Debian 13, `ovmf` only depends on other packages.
const PACKAGES: [&str; 2] = ["ovmf-generic", "ovmf"];
/// For a file that the user has brought without its licence.
const SHORT_LICENSE: &[u8] =
    b"screen.rom contains drivers of TianoCore EDK II, under the licence BSD-2-Clause-Patent.\n";

/// Installs the ROM unless this host has a valid one.
pub fn install_missing(from: Option<&Path>) -> Result<()> {
    if let Ok(path) = screen_rom::find(None) {
        print(&format!("The option ROM for screens is already installed as {}.", path.display()));
        return Ok(());
    }
    install(from)
}

/// Installs the ROM, also in place of a valid one.
pub fn install(from: Option<&Path>) -> Result<()> {
    ensure!(IS_SUPPORTED, "screens need an x86-64 host");
    let dir = Path::new(screen_rom::LOCAL_DIR);
    make(from, dir)?;
    let (new, used) = (dir.join(FILE), screen_rom::find(None).map_err(anyhow::Error::msg)?);
    let effect = if used == new {
        "A running holmd finds it without a restart".to_owned()
    } else {
        format!("Holm still uses {}, unless you set `hypervisor.screen_rom` in holmd.toml", used.display())
    };
    print(&format!("Installed {}. {effect}.", new.display()));
    Ok(())
}

/// Writes both files to `dir`. The ROM is last, so that an interrupted command is repeated in full.
pub fn make(from: Option<&Path>, dir: &Path) -> Result<()> {
    let rom = get(from, dir)?;
    let put = |name: &str, bytes: &[u8]| durable::replace(&dir.join(name), bytes, 0o644, Sync::Yes);
    put(LICENSE_FILE, rom.license.as_deref().unwrap_or(SHORT_LICENSE))
        .and_then(|()| put(FILE, &rom.bytes))
        .with_context(|| format!("cannot write {FILE} to {}", dir.display()))
}

/// Creates `dir`, and keeps its downloads there until it returns.
fn get(from: Option<&Path>, dir: &Path) -> Result<Rom> {
    let scratch = dir.join("screen.rom.partial");
    let _ = fs::remove_dir_all(&scratch);
    fs::create_dir_all(&scratch)
        .with_context(|| format!("cannot write to {}. Run this command as root", dir.display()))?;
    let rom = from.map_or_else(|| fetch(&scratch), read);
    let _ = fs::remove_dir_all(&scratch);
    rom.map_err(|error| {
        anyhow!("{error:#}. Get an `ovmf` package from {POOL}, and run `holmd install-hypervisor --only-screen-rom --from FILE`")
    })
}

/// Reads a file, or the first usable one in a directory.
fn read(path: &Path) -> Result<Rom> {
    let cannot_use = |path: &Path| format!("cannot use {}", path.display());
    let files = if path.is_dir() {
        sources_in(path).with_context(|| cannot_use(path))?
    } else {
        vec![path.to_owned()]
    };
    let mut results = files.iter().map(|file| source::read(file).with_context(|| cannot_use(file)));
    let first = results
        .next()
        .with_context(|| format!("{} has no {FILE}, ovmf*.deb or OVMF_CODE*.fd", path.display()))?;
    first.or_else(|error| results.find_map(Result::ok).ok_or(error))
}

fn sources_in(dir: &Path) -> std::io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().to_lowercase();
        let patterns = [(FILE, FILE), ("ovmf", ".deb"), ("ovmf_code", ".fd")];
        let rank = patterns.iter().position(|(start, end)| name.starts_with(start) && name.ends_with(end));
        found.extend(rank.map(|rank| (rank, entry.path())));
    }
    found.sort();
    Ok(found.into_iter().map(|(_, path)| path).collect())
}

fn fetch(scratch: &Path) -> Result<Rom> {
    match download_tested(scratch) {
        Ok(rom) => return Ok(rom),
        Err(error) => print(&format!("The tested drivers for screens are not available: {error:#}.")),
    }
    for file in INSTALLED_FIRMWARE {
        if let Ok(rom) = source::read(Path::new(file)) {
            print(&format!("Using the drivers of {file} instead."));
            return Ok(rom);
        }
    }
    for package in PACKAGES {
        // apt verifies the file against the signed index, and installs nothing.
        let apt = Command::new("apt-get").args(["download", package]).current_dir(scratch).output();
        if apt.is_ok_and(|apt| apt.status.success()) {
            print(&format!("Using the drivers of this distribution's package {package} instead."));
            return read(scratch);
        }
    }
    bail!(
        "cannot get the drivers for screens from Debian, from /usr/share/OVMF or with `apt-get download ovmf`"
    )
}

fn download_tested(scratch: &Path) -> Result<Rom> {
    // With this name, a refused file is not taken for the package from apt.
    let ((name, expected), file) = (TESTED, scratch.join("download"));
    download(&format!("{POOL}{name}"), &file)?;
    let found = file_sha256(&file)?;
    ensure!(found == expected, "{name} has the SHA-256 {found} instead of {expected}");
    print(&format!("Verified the SHA-256 of {name}."));
    Ok(source::read(&file)?)
}
