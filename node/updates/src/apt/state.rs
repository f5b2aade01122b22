//! The host's package lists and installed packages. Only [`refresh`] downloads anything.

use std::collections::BTreeMap;
use std::fs::File;
use std::process::Command;
use std::time::{Duration, SystemTime};

use nix::fcntl::{FcntlArg, fcntl};
use nix::libc;

use super::simulation::{self, Change};
use crate::error::Error;
use crate::host::Host;
use crate::kernel;
use crate::process::{self, Interrupt, query};

/// Holm has its own upgrades.
pub const HOLM: &str = "holm";
pub const LISTS: &str = "var/lib/apt/lists";
const FAILURE: &str = "var/lib/holm-updates/refresh-failure";
/// Marks a complete refresh. apt's timer also writes its stamps if a source is unreachable.
const STAMP: &str = "var/lib/apt/periodic/holm-stamp";

/// The limits of a download.
#[derive(Clone, Copy)]
pub struct Link<'a> {
    pub bytes_per_s: Option<u64>,
    pub interrupt: Interrupt<'a>,
}

impl Link<'_> {
    pub(super) fn run(&self, command: &mut Command) -> Result<(), Error> {
        if let Some(kib) = self.bytes_per_s.map(|it| (it / 1024).max(1)) {
            command.args(["http", "https"].map(|scheme| format!("-oAcquire::{scheme}::Dl-Limit={kib}")));
        }
        process::run(command.arg("-oAcquire::Retries=5"), self.interrupt).map(drop).map_err(|error| {
            match error {
                Error::Program { cause, .. } => Error::Download(cause),
                other => other,
            }
        })
    }

    pub(super) fn pause(&self) -> Result<(), Error> {
        std::thread::sleep(Duration::from_secs(1));
        if (self.interrupt)() { Err(Error::Interrupted) } else { Ok(()) }
    }
}

pub fn check_supported(host: &Host) -> Result<(), Error> {
    matches!(host.release("ID").as_deref(), Some("debian" | "ubuntu")).then_some(()).ok_or(Error::Unsupported)
}

/// The host's own settings cannot turn these rules off.
pub fn apt_get(host: &Host) -> Command {
    let mut command = host.command("apt-get");
    command.args([
        "--quiet",
        "--yes",
        "--no-install-recommends",
        "-oAPT::Get::AutomaticRemove=false",
        "--no-allow-unauthenticated",
    ]);
    command.args(["-oAcquire::AllowInsecureRepositories=false", "-oAPT::Get::allow-downgrades=false"]);
    // Holm has its own waves.
    command.arg("-oAPT::Get::Always-Include-Phased-Updates=true");
    command
}

/// When the package lists were last known to be current. A list has the time of its publication.
pub fn lists_as_of(host: &Host) -> Result<SystemTime, Error> {
    let names = host.names(LISTS);
    let mut releases = Vec::from_iter(names.iter().filter(|name| name.ends_with("Release")));
    if releases.iter().any(|name| name.contains("security")) {
        releases.retain(|name| name.contains("security"));
    }
    let files = releases.iter().map(|name| format!("{LISTS}/{name}")).chain([STAMP.to_owned()]);
    let newest = files.filter_map(|file| modified(host, &file)).max();
    newest.filter(|_| names.iter().any(|name| name.contains("_Packages"))).ok_or(Error::NoLists)
}

/// The result of [`pending`] can change only together with this.
pub fn inputs(host: &Host) -> Vec<Option<SystemTime>> {
    let files =
        [LISTS, FAILURE, "var/lib/dpkg/status", "etc/apt", "etc/apt/sources.list.d", "etc/apt/preferences.d"];
    files.iter().chain(&[STAMP]).map(|file| modified(host, file)).collect()
}

pub fn changed_at(host: &Host) -> Option<SystemTime> {
    modified(host, "var/lib/dpkg/status")
}

/// Why the result of [`pending`] may be incomplete.
pub fn doubt(host: &Host) -> Option<String> {
    refresh_failure(host).or_else(|| {
        let names = Vec::from_iter(installed(host).ok()?.into_keys().filter(|it| it.starts_with("linux-image-")));
        let is_fixed = !names.is_empty() && names.iter().all(|it| kernel::in_package(it).is_some());
        is_fixed.then(|| "the host gets no new kernels. Install a package such as linux-image-amd64 or linux-image-generic".into())
    })
}

/// The failure of the latest refresh, unless the lists have been current since.
fn refresh_failure(host: &Host) -> Option<String> {
    host.read(FAILURE).ok().filter(|it| !it.is_empty() && modified(host, FAILURE) > lists_as_of(host).ok())
}

fn modified(host: &Host, file: &str) -> Option<SystemTime> {
    host.path(file).metadata().and_then(|it| it.modified()).ok()
}

/// All available updates, including those that Holm would leave out.
pub fn pending(host: &Host) -> Result<Vec<Change>, Error> {
    let output = query(apt_get(host).args([
        "--simulate",
        "--fix-broken",
        "--ignore-hold",
        "--allow-change-held-packages",
        "dist-upgrade",
    ]))?;
    let mut changes = simulation::parse(&output)?;
    changes.retain(|it| it.from.is_some());
    for name in simulation::kept_back(&output) {
        let offers = query(host.command("apt-cache").args(["madison", name]))?;
        changes.push(Change {
            name: name.into(),
            from: None,
            to: String::new(),
            origins: offers.lines().take(1).flat_map(|it| it.rsplit('|').take(1)).collect(),
        });
    }
    changes.retain(|it| it.name != HOLM);
    Ok(changes)
}

/// Downloads the package lists. Without the error mode, apt would succeed although a source is unreachable.
pub fn refresh(host: &Host, link: Link<'_>) -> Result<(), Error> {
    while is_locked(host, "var/lib/apt/lists/lock") {
        link.pause()?;
    }
    match link.run(apt_get(host).args(["update", "-oAPT::Update::Error-Mode=any"])) {
        Ok(()) => host.write(STAMP, "", 0o644),
        Err(error @ Error::Download(_)) => host.write(FAILURE, &error.to_string(), 0o644).and(Err(error)),
        Err(error) => Err(error),
    }
}

/// Whether a program is changing the packages.
pub fn is_busy(host: &Host) -> bool {
    is_locked(host, "var/lib/dpkg/lock-frontend") || is_locked(host, "var/lib/dpkg/lock")
}

fn is_locked(host: &Host, file: &str) -> bool {
    let mut lock = libc::flock { l_type: libc::F_WRLCK as _, l_whence: 0, l_start: 0, l_len: 0, l_pid: 0 };
    File::open(host.path(file)).is_ok_and(|file| fcntl(file, FcntlArg::F_GETLK(&mut lock)).is_ok())
        && i32::from(lock.l_type) != libc::F_UNLCK
}

pub struct Package {
    pub version: String,
    pub is_held: bool,
    pub is_complete: bool,
    pub needs_unpacking: bool,
}

pub fn architecture(host: &Host) -> Result<String, Error> {
    Ok(query(host.command("dpkg").arg("--print-architecture"))?.trim().to_owned())
}

/// The packages by the names that apt prints.
pub fn installed(host: &Host) -> Result<BTreeMap<String, Package>, Error> {
    let (native, mut packages) = (architecture(host)?, BTreeMap::new());
    let format = "${Package} ${Architecture} ${Version} ${Status}\n";
    for line in query(host.command("dpkg-query").args(["--show", "--showformat", format]))?.lines() {
        let [name, architecture, version, wish, flag, status] = Vec::from_iter(line.split(' '))[..] else {
            return Err(Error::Program {
                program: "dpkg-query".into(),
                cause: format!("unknown output `{line}`"),
            });
        };
        if !["not-installed", "config-files"].contains(&status) {
            let name = if [&*native, "all"].contains(&architecture) {
                name.to_owned()
            } else {
                format!("{name}:{architecture}")
            };
            let needs_unpacking = flag != "ok" || status == "half-installed";
            let is_complete = status == "installed" && !needs_unpacking;
            packages.insert(
                name,
                Package {
                    version: version.to_owned(),
                    is_held: wish == "hold",
                    is_complete,
                    needs_unpacking,
                },
            );
        }
    }
    Ok(packages)
}

/// Checks that no installation was left unfinished.
pub fn check_complete(host: &Host) -> Result<(), Error> {
    let names =
        Vec::from_iter(installed(host)?.into_iter().filter(|(_, it)| !it.is_complete).map(|(name, _)| name));
    if names.is_empty() { Ok(()) } else { Err(Error::Incomplete(names)) }
}
