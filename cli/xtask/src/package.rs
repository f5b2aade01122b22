//! `cargo xtask package`: a Debian package and a tarball, each with the programs, the hypervisor, the units, completions and manual pages,
//! and a release archive for `holm cluster upgrade --to`. With `--stick`, it also builds the installer image.
//! The templates and the scripts that run at installation lie in `cli/xtask/package/`.

mod hypervisor;
mod notices;
mod stick;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, ensure};
use clap::Args;
use holm_release::{archive, version};

use crate::process;
use crate::workspace::{self, Programs};

/// Files of the package that are programs.
const PROGRAM: u32 = 0o755;
const FILE: u32 = 0o644;
const ROM_LICENSE: &str = "screen.rom.license";

#[derive(Debug, Args)]
pub struct Arguments {
    /// Take `holm`, `holmd` and `holmd-shim` from this folder instead of building them. The package gets their version.
    #[arg(long, value_name = "FOLDER")]
    programs: Option<PathBuf>,
    /// Folder for the package.
    #[arg(long, value_name = "FOLDER", default_value = "target/package")]
    out: PathBuf,
    /// Version of the package and its programs [default: the version of Holm, and the time of the last commit].
    #[arg(long, value_parser = valid_version)]
    version: Option<String>,
    /// Take `cloud-hypervisor` and `CLOUDHV.fd` from this folder instead of downloading the tested ones.
    #[arg(long, value_name = "FOLDER")]
    hypervisor: Option<PathBuf>,
    /// Make the option ROM for screens from this `ovmf` package instead of downloading one.
    #[arg(long, value_name = "FILE")]
    screen_rom: Option<PathBuf>,
    /// Also build the installer image for a USB stick. This needs root, and downloads Debian.
    #[arg(long)]
    stick: bool,
}

/// The contents that all forms of a release share.
#[derive(Clone, Copy)]
struct Parts<'a> {
    programs: &'a Programs,
    rom: &'a Path,
    hypervisor: &'a Path,
}

/// Builds the package, the tarball, the release archive and their checksums, and prints their paths.
///
/// # Errors
/// When this machine lacks `dpkg-deb`, a program does not compile, `holmd` has no web page, or the ROM cannot be made.
pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let architecture = process::capture(Command::new("dpkg").arg("--print-architecture"))
        .context("a package is built with `dpkg-deb`, which Debian and Ubuntu have")?;
    if arguments.stick {
        stick::check()?;
    }
    arguments.hypervisor.as_deref().map_or(Ok(()), hypervisor::check)?;
    let programs = match &arguments.programs {
        Some(folder) => workspace::released(Some(folder), workspace::Profile::Dist)?,
        None => {
            // Otherwise a missing Node.js would be reported only after the whole build.
            process::capture(Command::new("npm").arg("--version"))
                .context("the package includes the web page. Install Node.js 26 or later with npm")?;
            workspace::shipped("dist", Some(&arguments.version.clone().unwrap_or_else(default_version)))?
        }
    };
    let printed = |program: &Path| process::capture(Command::new(program).arg("--version"));
    let version =
        common_version(&printed(&programs.holm)?, &printed(&programs.holmd)?, arguments.version.as_deref())?;
    let out = std::path::absolute(&arguments.out)?;
    fs::create_dir_all(&out).with_context(|| format!("cannot make {}", out.display()))?;
    let package = out.join(format!("holm_{version}_{}.deb", architecture.trim()));
    let tree = tempfile::tempdir()?;
    let rom = screen_rom(&programs, arguments.screen_rom.as_deref())?;
    let hypervisor = hypervisor::provide(&programs, arguments.hypervisor.as_ref())?;
    if programs.shim().is_none() {
        eprintln!(
            "warning: --programs has no `holmd-shim`, so each failover VM will lock all of `holmd` in memory"
        );
    }
    let parts = Parts { programs: &programs, rom: rom.path(), hypervisor: hypervisor.path() };
    fill(&tree.path().join("usr"), "/usr", parts)?;
    describe(tree.path(), &programs, &version, architecture.trim())?;
    let mut build = Command::new("dpkg-deb");
    process::capture(build.args(["--root-owner-group", "--build"]).arg(tree.path()).arg(&package))?;
    let tarball = tarball(&out, &format!("holm-{version}-linux-{}", std::env::consts::ARCH), parts)?;
    let release = release_archive(&out, &version, parts, &tree.path().join("usr/share/doc/holm"))?;
    let image = arguments.stick.then(|| stick::build(&out, &version, &package)).transpose()?;
    let files = [&package, &tarball, &release].into_iter().chain(&image);
    let names = files.map(|file| file.file_name().unwrap_or_default());
    let sums = out.join("SHA256SUMS");
    put(&sums, process::capture(Command::new("sha256sum").args(names).current_dir(&out))?.as_bytes(), FILE)?;
    println!("{}\n  install it with: apt install {0}", package.display());
    println!(
        "{}\n  install it with: tar -xf {0} -C /usr/local --strip-components=1 --no-overwrite-dir",
        tarball.display()
    );
    println!("{}\n  sign it with: minisign -Sm {0}", release.display());
    if let Some(image) = image {
        println!(
            "{}\n  add your fleet's settings with: holm cell stick {0} --out stick.img",
            image.display()
        );
    }
    println!("{}\n  verify copies with: sha256sum --check --ignore-missing SHA256SUMS", sums.display());
    Ok(())
}

/// A folder with the option ROM for screens and its licence. It is empty on architectures without screens.
fn screen_rom(programs: &Programs, from: Option<&Path>) -> anyhow::Result<tempfile::TempDir> {
    let folder = tempfile::tempdir()?;
    if cfg!(target_arch = "x86_64") {
        let mut make = Command::new(&programs.holmd);
        make.arg("make-screen-rom").arg(folder.path());
        if let Some(file) = from {
            make.arg("--from").arg(file);
        }
        let origin = process::capture(&mut make).context(
            "the package includes the ROM for screens. Name an `ovmf` package with --screen-rom FILE",
        )?;
        eprint!("{origin}");
        ensure!(
            fs::read_to_string(folder.path().join(ROM_LICENSE))?.contains("Redistribution and use"),
            "the drivers for screens came without the text of their licence. Name an `ovmf` package with --screen-rom FILE"
        );
    }
    Ok(folder)
}

/// Packs the files for `/usr/local` below a folder `name`, and returns the archive's path.
fn tarball(out: &Path, name: &str, parts: Parts<'_>) -> anyhow::Result<PathBuf> {
    let (tree, file) = (tempfile::tempdir()?, out.join(format!("{name}.tar.gz")));
    fill(&tree.path().join(name), "/usr/local", parts)?;
    pack(tree.path(), name, "--gzip", &file).map(|()| file)
}

/// Packs the programs with their manifest and their `notices`, and returns the archive's path. `holm-release` reads it.
fn release_archive(out: &Path, version: &str, parts: Parts<'_>, notices: &Path) -> anyhow::Result<PathBuf> {
    let (tree, name) = (tempfile::tempdir()?, format!("holm-{version}"));
    let (folder, file) = (tree.path().join(&name), out.join(format!("{name}.tar.zst")));
    let manifest = serde_json::json!({ "version": version, "architecture": std::env::consts::ARCH });
    put(&folder.join("manifest.json"), format!("{manifest:#}\n").as_bytes(), FILE)?;
    copy_programs(parts.programs, &folder)?;
    copy_files(notices, &folder.join("notices"))?;
    copy_files(parts.rom, &folder)?;
    hypervisor::copy(parts.hypervisor, &folder.join(archive::HYPERVISOR_DIR))?;
    pack(tree.path(), &name, "--use-compress-program=zstd -15 -T0", &file)
        .context("the release archive needs the package zstd")?;
    Ok(file)
}

fn pack(tree: &Path, folder: &str, compression: &str, file: &Path) -> anyhow::Result<()> {
    let mut tar = Command::new("tar");
    tar.args([
        "--create",
        compression,
        "--sort=name",
        "--owner=0",
        "--group=0",
        "--numeric-owner",
        "--mode=go=rX",
        "--file",
    ]);
    process::capture(tar.arg(file).arg(folder).current_dir(tree)).map(drop)
}

/// The version of Holm with the time and id of the last commit, so that a later build counts as an upgrade.
fn default_version() -> String {
    let mut log = Command::new("git");
    log.args(["log", "-1", "--date=format-local:%Y%m%d%H%M%S", "--format=+%cd.%h"]);
    let build = process::capture(log.env("TZ", "UTC").current_dir(workspace::root())).unwrap_or_default();
    format!("{}{}", env!("CARGO_PKG_VERSION"), build.trim())
}

fn valid_version(text: &str) -> anyhow::Result<String> {
    ensure!(
        version::is_valid(text),
        "{text:?} is not a version such as 0.6.1 or 0.6.1-rc1 of at most {} characters",
        version::BYTES_MAX
    );
    Ok(text.to_owned())
}

/// Takes the output of `--version` of both programs. A host selects its release by that, and never by the name of the package.
fn common_version(holm: &str, holmd: &str, wanted: Option<&str>) -> anyhow::Result<String> {
    let [holm, holmd] = [holm, holmd].map(|line| line.split_whitespace().nth(1).unwrap_or_default());
    let wanted = wanted.unwrap_or(holmd);
    ensure!(
        holm == wanted && holmd == wanted,
        "the package would have version {wanted}, but `holm` has {holm} and `holmd` has {holmd}. Build both with \
         HOLM_VERSION={wanted} in the environment, or omit --programs"
    );
    valid_version(wanted)
}

/// Puts the files that will be installed in `prefix` below `tree`.
fn fill(tree: &Path, prefix: &str, Parts { programs, rom, hypervisor }: Parts<'_>) -> anyhow::Result<()> {
    let page_notices = process::capture(Command::new(&programs.holmd).arg("web-licenses"))
        .context("the package must include the web page")?;
    copy_programs(programs, &tree.join("bin"))?;
    hypervisor::copy(hypervisor, &tree.join(archive::PACKAGED_HYPERVISOR_DIR))?;
    let hypervisor_notices = include_bytes!("../package/hypervisor-notices.txt");
    put(&tree.join("share/doc/holm/hypervisor-notices.txt"), hypervisor_notices, FILE)?;
    for program in [&programs.holm, &programs.holmd] {
        let pages = tree.join("share/man/man1");
        fs::create_dir_all(&pages)?;
        process::capture(Command::new(program).arg("manual").arg(&pages))?;
    }
    for page in fs::read_dir(tree.join("share/man/man1"))? {
        // A fixed time in the file makes equal pages equal packages.
        process::capture(Command::new("gzip").args(["--best", "--no-name"]).arg(page?.path()))?;
    }
    for unit in fs::read_dir(workspace::root().join("node/systemd"))? {
        let unit = unit?.path();
        if unit.extension().is_some_and(|extension| extension == "service" || extension == "timer") {
            let text = fs::read_to_string(&unit)?.replace("/usr/local/bin/", &format!("{prefix}/bin/"));
            let name = unit.file_name().context("a unit has a name")?;
            put(&tree.join("lib/systemd/system").join(name), text.as_bytes(), FILE)?;
        }
    }
    for (shell, file) in [
        ("bash", "share/bash-completion/completions/holm"),
        (
            "zsh",
            if prefix == "/usr" {
                "share/zsh/vendor-completions/_holm"
            } else {
                "share/zsh/site-functions/_holm"
            },
        ),
        ("fish", "share/fish/vendor_completions.d/holm.fish"),
    ] {
        let script = process::capture(Command::new(&programs.holm).args(["completion", shell]))?;
        put(&tree.join(file), script.as_bytes(), FILE)?;
    }
    put(&tree.join("share/doc/holm/third-party-notices.txt"), notices::of_dependencies()?.as_bytes(), FILE)?;
    copy_files(rom, &tree.join("share/holm"))?;
    let license = rom.join(ROM_LICENSE);
    if license.exists() {
        put(&tree.join("share/doc/holm/screen-rom-notices.txt"), &fs::read(license)?, FILE)?;
    }
    for name in ["rules.yml", "dashboard.json"] {
        let bytes = fs::read(workspace::root().join("node/monitoring").join(name))?;
        put(&tree.join("share/holm/monitoring").join(name), &bytes, FILE)?;
    }
    put(&tree.join("share/doc/holm/web-page-notices.txt"), page_notices.as_bytes(), FILE)?;
    put(&tree.join("share/doc/holm/rust-library-notices.html"), &notices::of_standard_library()?, FILE)?;
    put(&tree.join("share/doc/holm/copyright"), &fs::read(workspace::root().join("LICENSE"))?, FILE)
}

/// Writes what `dpkg` reads: name, version and dependencies, checksums, and the scripts.
fn describe(tree: &Path, programs: &Programs, version: &str, architecture: &str) -> anyhow::Result<()> {
    let templates = workspace::root().join("cli/xtask/package");
    let sums = process::capture(
        Command::new("sh").args(["-c", "find usr -type f | LC_ALL=C sort | xargs md5sum"]).current_dir(tree),
    )?;
    let size = process::capture(Command::new("du").args(["-sk", "usr"]).current_dir(tree))?;
    let size = size.split_whitespace().next().context("`du` says no size")?;
    let libc = [&programs.holm, &programs.holmd].map(|program| fs::read(program).map(|bytes| glibc(&bytes)));
    let [holm, holmd] = libc;
    let minor = holm?.max(holmd?);
    ensure!(minor > 0, "the programs name no version of the C library");
    let control = fs::read_to_string(templates.join("control"))?
        .replace("@VERSION@", &version::for_dpkg(version))
        .replace("@ARCHITECTURE@", architecture)
        .replace("@SIZE_KIB@", size)
        .replace("@GLIBC@", &format!("2.{minor}"));
    put(&tree.join("DEBIAN/control"), control.as_bytes(), FILE)?;
    put(&tree.join("DEBIAN/md5sums"), sums.as_bytes(), FILE)?;
    for script in ["postinst", "prerm", "postrm"] {
        put(&tree.join("DEBIAN").join(script), &fs::read(templates.join(script))?, PROGRAM)?;
    }
    Ok(())
}

/// The highest minor version of the GNU C library whose functions a program names: 34 for `GLIBC_2.34`.
fn glibc(program: &[u8]) -> u32 {
    const MARK: &[u8] = b"GLIBC_2.";
    let after = program.windows(MARK.len()).enumerate().filter(|(_, found)| *found == MARK);
    let minor = after.map(|(at, _)| {
        let digits = program[at + MARK.len()..].iter().take(3).take_while(|byte| byte.is_ascii_digit());
        digits.fold(0, |number, digit| number * 10 + u32::from(digit - b'0'))
    });
    minor.max().unwrap_or(0)
}

fn copy_programs(programs: &Programs, to: &Path) -> anyhow::Result<()> {
    for program in programs.all() {
        put(&to.join(program.file_name().context("a program has a name")?), &fs::read(&program)?, PROGRAM)?;
    }
    Ok(())
}

fn copy_files(from: &Path, to: &Path) -> anyhow::Result<()> {
    for file in fs::read_dir(from)? {
        let file = file?;
        put(&to.join(file.file_name()), &fs::read(file.path())?, FILE)?;
    }
    Ok(())
}

fn put(path: &Path, bytes: &[u8], mode: u32) -> anyhow::Result<()> {
    let folder = path.parent().context("a file lies in a folder")?;
    fs::create_dir_all(folder)?;
    fs::write(path, bytes).with_context(|| format!("cannot write {}", path.display()))?;
    Ok(fs::set_permissions(path, fs::Permissions::from_mode(mode))?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn package_has_the_version_of_both_programs() {
        let (holm, holmd) = ("holm 0.6.1 (commit a)\n", "holmd 0.6.1 (commit a)\n");
        assert_eq!(common_version(holm, holmd, None).unwrap(), "0.6.1");
        let refusal = common_version(holm, holmd, Some("0.6.2")).unwrap_err().to_string();
        assert!(refusal.contains("HOLM_VERSION=0.6.2"), "{refusal}");
        assert!(common_version("holm 0.6.0 (commit a)", holmd, None).is_err());
    }

    #[test]
    fn latest_function_of_the_c_library_decides_its_version() {
        assert_eq!(glibc(b"..GLIBC_2.2.5\0GLIBC_2.34\0GLIBC_2.17\0GLIBC_PRIVATE"), 34);
        assert_eq!(glibc(b"static"), 0);
    }
}
