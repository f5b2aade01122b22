//! `holmd install-hypervisor`: installs Cloud Hypervisor and its firmware, which few distributions package, and the ROM for screens.
//!
//! A file gets its final name only after it is complete and validated, so the command can be interrupted and repeated.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow, ensure};
use holm_model::hypervisor_versions::can_lose_data;
use holm_node_base::config::HypervisorConfig;
use holm_raft::ClusterHypervisor;
use holm_vmm::cloud_hypervisor::{
    Binary, Folders, PROGRAM_FILE, Selector, file_sha256, find_program, firmware,
};
use holm_vmm::host::kernel_release;

use super::download::download;
use super::hypervisor_release::{self, Wanted, tag_of};
use super::output::print;
use super::screen_rom;
use crate::cli::{HypervisorRelease, InstallHypervisor};

/// A file of a release on GitHub, and where it is installed.
struct ReleaseFile {
    repository: &'static str,
    name: &'static str,
    target: &'static str,
    mode: u32,
    checksum_option: &'static str,
    validate: fn(&Path) -> Result<()>,
}

const PROGRAM: ReleaseFile = ReleaseFile {
    repository: "cloud-hypervisor",
    name: "cloud-hypervisor-static",
    target: "/usr/local/bin/cloud-hypervisor",
    mode: 0o755,
    checksum_option: "--hypervisor-sha256",
    validate: |path| version(path).map(drop),
};
const FIRMWARE: ReleaseFile = ReleaseFile {
    repository: "edk2",
    name: "CLOUDHV.fd",
    target: "/usr/local/share/cloud-hypervisor/CLOUDHV.fd",
    mode: 0o644,
    checksum_option: "--firmware-sha256",
    validate: validate_firmware,
};

/// Where a distribution's package installs the program. The daemon prefers the one in `/usr/local/bin`.
const PACKAGED_PROGRAM: &str = "/usr/bin/cloud-hypervisor";
/// The signature in the header of every UEFI firmware volume.
const FIRMWARE_VOLUME: &[u8] = b"_FVH";

const RELEASES: &str = "https://github.com/cloud-hypervisor";
/// The variable with an address in place of [`RELEASES`].
const MIRROR: &str = "HOLMD_HYPERVISOR_MIRROR";

pub fn run(args: &InstallHypervisor) -> Result<()> {
    if let Some(dir) = &args.into {
        return install_into(dir, args);
    }
    if args.only_screen_rom {
        return match args.from.as_deref() {
            None => screen_rom::install_missing(None),
            from => screen_rom::install(from),
        };
    }
    if install_missing(args.from.as_deref(), &args.release, None)? {
        print("If holmd is running, run `systemctl restart holmd` so that it uses Cloud Hypervisor.");
    }
    Ok(())
}

/// The test guest needs no firmware, so the program comes first.
fn install_into(dir: &Path, args: &InstallHypervisor) -> Result<()> {
    let wanted = [
        (
            PROGRAM,
            hypervisor_release::program(&args.release, None),
            !args.with_all && chosen_program().is_ok_and(|it| !can_lose_data(&it.version)),
        ),
        (
            FIRMWARE,
            hypervisor_release::firmware(&args.release),
            !args.with_all && firmware::find(None).is_ok(),
        ),
    ];
    for (file, wanted, is_on_host) in wanted {
        if !is_on_host && !file.path_in(dir).is_file() {
            file.install_as(&file.path_in(dir), args.from.as_deref(), &wanted)?;
        }
    }
    Ok(())
}

/// Completes `config` with the files from [`install_into`].
pub fn use_files_in(dir: &Path, config: &mut HypervisorConfig) {
    for (file, setting) in [(PROGRAM, &mut config.binary), (FIRMWARE, &mut config.firmware)] {
        *setting = setting.take().or(Some(file.path_in(dir)).filter(|path| path.is_file()));
    }
}

/// Installs the files that this host lacks, from the directory `from` or by download. Returns whether the program was one of them.
pub fn install_missing(
    from: Option<&Path>,
    options: &HypervisorRelease,
    cluster: Option<&ClusterHypervisor>,
) -> Result<bool> {
    let is_program_new = install_required(from, options, cluster)?;
    match chosen_program() {
        Err(why) => print(&format!("Warning: this host cannot start VMs yet: {why}.")),
        Ok(chosen) if is_program_new && chosen.path != Path::new(PROGRAM.target) => print(&format!(
            "Warning: Holm prefers {}. To use the new program, set `hypervisor.binary` in holmd.toml.",
            chosen.path.display()
        )),
        Ok(_) => {}
    }
    // A node works without screens, and a directory that was prepared for an earlier release has no ROM.
    if holm_vmm::option_rom::IS_SUPPORTED
        && let Err(error) = screen_rom::install_missing(from)
    {
        print(&format!("Warning: VMs on this host cannot have a screen yet: {error:#}."));
    }
    Ok(is_program_new)
}

fn install_required(
    from: Option<&Path>,
    options: &HypervisorRelease,
    cluster: Option<&ClusterHypervisor>,
) -> Result<bool> {
    let wanted = hypervisor_release::program(options, cluster);
    match firmware::find(None) {
        Ok(path) => {
            FIRMWARE.verify_installed(&path, &hypervisor_release::firmware(options))?;
            print(&format!("The firmware is already installed as {}.", path.display()));
        }
        Err(_) => FIRMWARE
            .install(from, &hypervisor_release::firmware(options))
            .context("neither Cloud Hypervisor nor its firmware was installed")?,
    }
    let of_release =
        Folders::of_process().files(PROGRAM_FILE).next().filter(|_| options.hypervisor_release.is_none());
    let installed = of_release.into_iter().chain([PROGRAM.target, PACKAGED_PROGRAM].map(PathBuf::from));
    let is_current = |path: &PathBuf| version(path).is_ok_and(|it| !can_lose_data(&it));
    let installed = Vec::from_iter(installed.filter(|path| path.is_file()));
    if let Some(path) = installed
        .iter()
        .find(|it| options.hypervisor_release.is_none() && is_current(it))
        .or(installed.first())
    {
        match version(path) {
            // The host's only program must not give way to one that its kernel cannot run.
            Ok(version) if options.hypervisor_release.is_none() && can_lose_data(&version) => {
                let tested = Binary { path: PROGRAM.target.into(), version: wanted.tag.clone() };
                if let Some(obstacle) = tested.kernel_obstacle(&kernel_release()) {
                    print(&format!(
                        "Warning: the host keeps Cloud Hypervisor {version}, which can lose data. {obstacle}."
                    ));
                    return Ok(false);
                }
                print(&format!(
                    "Installing Cloud Hypervisor {} in place of {version}, which can lose data.",
                    wanted.tag
                ));
            }
            Ok(version) if options.hypervisor_release.is_some() && tag_of(&version) != wanted.tag => {
                print(&format!("Installing Cloud Hypervisor {} in place of {version}.", wanted.tag));
            }
            Ok(version) => {
                PROGRAM.verify_installed(path, &wanted)?;
                print(&format!("Cloud Hypervisor {version} is already installed as {}.", path.display()));
                if cluster.is_some() && tag_of(&version) != wanted.tag {
                    print(&format!(
                        "The cluster uses {0}, and a running VM cannot migrate to an older release. To install the same release, run \
                         `holmd install-hypervisor --hypervisor-release {0}`.",
                        wanted.tag
                    ));
                }
                return Ok(false);
            }
            Err(error) => print(&format!("Holm cannot use the installed Cloud Hypervisor: {error}")),
        }
    }
    PROGRAM.install(from, &wanted)?;
    if options.hypervisor_release.is_some() {
        let version = version(Path::new(PROGRAM.target))?;
        ensure!(
            tag_of(&version) == wanted.tag,
            "the installed file is Cloud Hypervisor {version}, not {}. Get the file of that release, and repeat the command",
            wanted.tag
        );
    }
    Ok(true)
}

impl ReleaseFile {
    fn path_in(&self, dir: &Path) -> PathBuf {
        dir.join(self.target.rsplit('/').next().unwrap_or(self.name))
    }

    fn install(&self, from: Option<&Path>, wanted: &Wanted) -> Result<()> {
        self.install_as(Path::new(self.target), from, wanted)
    }

    fn install_as(&self, target: &Path, from: Option<&Path>, wanted: &Wanted) -> Result<()> {
        let (partial, old) = (target.with_extension("partial"), target.with_extension("old"));
        let dir = target.parent().expect("the target is in a directory");
        fs::create_dir_all(dir)
            .and_then(|()| File::create(&partial).map(drop))
            .with_context(|| format!("cannot write to {}. Run this command as root", dir.display()))?;
        let installed = self.fetch(from, &wanted.tag, &partial).and_then(|()| {
            // Validation runs the program, so the checksum comes first.
            self.verify(&partial, wanted, from.is_none() || wanted.is_checksum_given)?;
            fs::set_permissions(&partial, Permissions::from_mode(self.mode))?;
            (self.validate)(&partial).with_context(|| {
                format!("{} is not usable. Download it again from the release page", self.name)
            })?;
            File::open(&partial)?.sync_all()?;
            if target.exists() {
                fs::rename(target, &old)?;
                print(&format!("Renamed the previous file to {}.", old.display()));
            }
            fs::rename(&partial, target)?;
            Ok(File::open(dir)?.sync_all()?)
        });
        if installed.is_err() {
            let _ = fs::remove_file(&partial);
        }
        installed.with_context(|| format!("cannot install {}", target.display()))?;
        print(&format!("Installed {}.", target.display()));
        Ok(())
    }

    /// An installed file is checked only against a checksum that the user gave.
    fn verify_installed(&self, path: &Path, wanted: &Wanted) -> Result<()> {
        if !wanted.is_checksum_given {
            return Ok(());
        }
        self.verify(path, wanted, true).with_context(|| format!("{} is already installed", path.display()))
    }

    /// A file that the user has brought may be another build, so its checksum must match only if `is_required`.
    fn verify(&self, path: &Path, wanted: &Wanted, is_required: bool) -> Result<()> {
        let found = file_sha256(path)?;
        if wanted.checksums.contains(&found) {
            print(&format!("Verified the SHA-256 of {}.", self.name));
            return Ok(());
        }
        ensure!(
            !is_required || wanted.checksums.is_empty(),
            "{} has the SHA-256 {found} instead of {}. The file is damaged, was changed on its way, or is another build. Try again. \
             To accept a file that you have checked, give its checksum with {}",
            self.name,
            wanted.checksums.join(" or "),
            self.checksum_option
        );
        print(&format!(
            "Warning: {} was not verified, because Holm has no checksum for this build. Its SHA-256 is {found}. Compare it with that \
             on the release page.{}",
            self.name,
            if self.name == PROGRAM.name {
                " `holm check` reports nodes whose Cloud Hypervisor differs."
            } else {
                ""
            }
        ));
        Ok(())
    }

    fn fetch(&self, from: Option<&Path>, tag: &str, to: &Path) -> Result<()> {
        let mirror = std::env::var(MIRROR).ok().filter(|it| !it.is_empty());
        let releases = mirror.as_deref().unwrap_or(RELEASES).trim_end_matches('/');
        let url = format!("{releases}/{}/releases/download/{tag}/{}", self.repository, self.name);
        if let Some(dir) = from {
            let source = dir.join(self.name);
            // Other failures, such as a missing permission, are reported by the copy.
            let is_missing = |path: &Path| matches!(path.try_exists(), Ok(false));
            ensure!(
                !is_missing(dir) && !dir.is_file(),
                "--from {} is not a directory. Check the path, and that its disk is mounted",
                dir.display()
            );
            ensure!(
                !is_missing(&source),
                "--from {} has no file {}. Download it from {url}",
                dir.display(),
                self.name
            );
            return fs::copy(&source, to)
                .map(drop)
                .with_context(|| format!("--from: cannot copy {}", source.display()));
        }
        download(&url, to).map_err(|error| match to.parent() == Path::new(self.target).parent() {
            true => anyhow!("{error}. Try again, or download the file on another machine and run `holmd install-hypervisor --from DIR`"),
            false => error,
        })
    }
}

/// The version of the program at `path`, if Holm can use it.
fn version(path: &Path) -> Result<String> {
    block_on(find_program(path)).map(|program| program.version)
}

/// The program that the daemon would prefer.
fn chosen_program() -> Result<Binary> {
    block_on(Selector::new(None, Folders::of_process()).current()).map(|it| it.program)
}

fn block_on<T>(work: impl Future<Output = Result<T, String>>) -> Result<T> {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?
        .block_on(work)
        .map_err(|reason| anyhow!(reason))
}

fn validate_firmware(path: &Path) -> Result<()> {
    let is_firmware = fs::read(path)?.windows(FIRMWARE_VOLUME.len()).any(|bytes| bytes == FIRMWARE_VOLUME);
    ensure!(is_firmware, "the file is not a UEFI firmware");
    Ok(())
}
