//! Chooses the versions and the kernel of an update, and downloads the packages.

use std::collections::{BTreeMap, BTreeSet};

use super::simulation::Change;
use super::state::{self, HOLM, Link, Package};
use super::{cache, space};
use crate::error::{Error, failed, some_of};
use crate::host::Host;
use crate::kernel;

/// For each system, the version of each package, and whether the update has installed it.
pub type Versions = BTreeMap<String, BTreeMap<String, (String, bool)>>;

/// The beginning of the names of the packages that belong to a kernel.
const KERNEL_PACKAGES: &str = "linux-";

#[derive(Clone, Debug, Default)]
pub struct Request {
    /// The only versions that may be installed. They cannot add a package that no update needs.
    pub proved: Option<Versions>,
    /// The kernels that must not be tried.
    pub failed_kernels: BTreeSet<String>,
    /// The kernel to which the host can return.
    pub old_kernel: String,
}

#[derive(Clone, Debug, Default)]
pub struct Plan {
    pub changes: Vec<Change>,
    /// Whether an earlier installation must be finished.
    pub repairs: bool,
    /// The kernel to try.
    pub kernel: Option<String>,
    /// The updates that are left out, with the reasons.
    pub omissions: Vec<String>,
    /// The versions that a success proves.
    pub versions: Versions,
}

pub fn prepare(host: &Host, request: &Request, link: Link<'_>) -> Result<Plan, Error> {
    state::check_supported(host)?;
    // The download inherits this lock, because it can outlive the daemon.
    let lock = cache::open(host)?;
    while lock.try_lock().is_err() || state::is_busy(host) {
        link.pause()?;
    }
    state::refresh(host, link)?;
    state::lists_as_of(host)?;
    cache::copy_lists(host)?;
    let plan = choose(host, request)?;
    space::check(host, &plan.changes, false)?;
    link.run(cache::upgrade(host).args(["--download-only", "-oDebug::NoLocking=true"]).stdin(lock))?;
    host.sync()?;
    Ok(plan)
}

fn choose(host: &Host, request: &Request) -> Result<Plan, Error> {
    let (installed, running, release) =
        (state::installed(host)?, host.running_kernel()?, host.release("VERSION_ID"));
    let system = [host.release("ID"), release.clone(), Some(state::architecture(host)?)];
    let system = Vec::from_iter(system.into_iter().flatten()).join(" ");
    let proved = request
        .proved
        .as_ref()
        .map(|all| all.get(&system).ok_or_else(|| Error::Unproved(system.clone())))
        .transpose()?;
    // A new build with the same name would overwrite the kernel to which the host must be able to return.
    let is_protected =
        |name: &str| name == HOLM || !request.old_kernel.is_empty() && name.contains(&request.old_kernel);
    let mut selection = Selection { host, installed: &installed, proved, is_excluded: &is_protected };
    let mut changes = selection.changes()?;

    let present = host.installed_kernels();
    let kernels = present
        .iter()
        .map(String::as_str)
        .chain(changes.iter().filter_map(|it| kernel::in_package(&it.name)));
    let is_proved =
        |name: &&str| proved.is_none_or(|all| all.keys().any(|it| kernel::in_package(it) == Some(name)));
    let is_next = |name: &&str| {
        *name != request.old_kernel && (*name == running || kernel::is_newer(name, &request.old_kernel))
    };
    let newest = kernel::newest(kernels.filter(is_proved), &running).map(str::to_owned);
    let has_failed = newest.as_ref().is_some_and(|it| request.failed_kernels.contains(it));
    let mut kernel = newest.as_deref().filter(is_next).map(str::to_owned);
    let mut omissions = Vec::new();
    let is_left_out = |name: &str| is_protected(name) || name.starts_with(KERNEL_PACKAGES);
    if let Some(name) = kernel.take_if(|_| has_failed) {
        omissions.push(format!(
            "kernel {name} was left out, because it has failed before. To try it again, use --update --retry-kernel"
        ));
        selection.is_excluded = &is_left_out;
        changes = selection.changes()?;
    }
    if let Some(change) = release.and_then(|release| changes.iter().find(|it| it.leaves_release(&release))) {
        return Err(Error::OtherRelease(change.name.clone()));
    }

    let left = state::pending(host)?
        .into_iter()
        .filter(|it| !changes.iter().any(|own| own.selector() == it.selector()));
    let left = Vec::from_iter(
        left.map(|it| it.name).filter(|name| omissions.is_empty() || !name.starts_with(KERNEL_PACKAGES)),
    );
    if !left.is_empty() {
        let unproved = if proved.is_some() { "were not proved by the first wave, " } else { "" };
        omissions.push(format!(
            "these updates stay pending, because they {unproved}are on hold, lack a dependency, or would remove a package \
             or overwrite the proved kernel: {}",
            some_of(&left)
        ));
    }
    omissions.extend(state::doubt(host));
    let mut versions = BTreeMap::from_iter(
        installed
            .iter()
            .filter(|(_, it)| !it.is_held)
            .map(|(name, it)| (name.clone(), (it.version.clone(), false))),
    );
    versions.extend(changes.iter().map(|it| (it.name.clone(), (it.to.clone(), true))));
    // Only the kernel that runs afterwards is proved.
    let booted = kernel.as_ref().unwrap_or(&request.old_kernel);
    versions.retain(|name, _| {
        kernel::in_package(name).is_none_or(|it| it == booted)
            && !(has_failed && name.starts_with(KERNEL_PACKAGES))
    });
    let repairs = installed.values().any(|it| !it.is_complete);
    Ok(Plan {
        changes,
        repairs,
        kernel,
        omissions,
        versions: Versions::from_iter(proved.is_none().then_some((system, versions))),
    })
}

struct Selection<'a> {
    host: &'a Host,
    installed: &'a BTreeMap<String, Package>,
    proved: Option<&'a BTreeMap<String, (String, bool)>>,
    is_excluded: &'a dyn Fn(&str) -> bool,
}

impl Selection<'_> {
    fn is_older(&self, version: &str, than: &str) -> Result<bool, Error> {
        let compared =
            self.host.command("dpkg").args(["--compare-versions", "--", version, "ge", than]).status();
        Ok(!compared.map_err(failed("run", "dpkg".as_ref()))?.success())
    }

    /// Leaves the preferences that give these changes in the cache.
    fn changes(&self) -> Result<Vec<Change>, Error> {
        let excluded = self.installed.keys().map(String::as_str).filter(|name| (self.is_excluded)(name));
        let mut pins = BTreeMap::from_iter(excluded.chain([HOLM]).map(|name| (name, None)));
        cache::pin(self.host, pins.clone())?;
        let newest = cache::simulate(self.host)?;
        let Some(proved) = self.proved else { return Ok(newest) };
        // Only the packages that the host's own holds and pins let move get a version. The texts come from another machine.
        let is_plain = |text: &&str| {
            !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || "+-.:~".contains(c))
        };
        let absent = proved.keys().filter(|name| !self.installed.contains_key(*name));
        for name in newest.iter().map(|it| &it.name).chain(absent).map(String::as_str).filter(is_plain) {
            pins.entry(name).or_insert(proved.get(name).map(|it| it.0.as_str()).filter(is_plain));
        }
        cache::pin(self.host, pins)?;
        let changes = cache::simulate(self.host)?;
        if let Some(change) = changes.iter().find(|it| proved.get(&it.name).map(|it| &it.0) != Some(&it.to)) {
            return Err(Error::Unplanned(change.selector()));
        }
        let mut missing = Vec::new();
        for (name, (version, is_new)) in proved
            .iter()
            .filter(|(name, _)| !(self.is_excluded)(name) && !changes.iter().any(|it| it.name == **name))
        {
            let Some(own) = self.installed.get(name).filter(|it| !it.is_held && it.version != *version)
            else {
                continue;
            };
            // An unchanged package of the first wave can be from a source of its own. It is required only if it was superseded here.
            let offered = newest.iter().find(|it| it.name == *name).map_or(&own.version, |it| &it.to);
            if self.is_older(&own.version, version)? && (*is_new || self.is_older(version, offered)?) {
                missing.push(format!("{name} {version}"));
            }
        }
        if missing.is_empty() { Ok(changes) } else { Err(Error::Unavailable(missing)) }
    }
}
