//! The links and records in `/opt/holm` that select a release.

use std::fs;
use std::path::{Path, PathBuf};

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::error::{Error, failed};
use crate::host::{if_present, replace, sync_parent};
use crate::signature::TrustedKeys;
use crate::trial::{Renewal, Trial};
use crate::version;

/// A prefix for all paths. Tests use it to give each node its own releases and keys.
pub(crate) const ROOT_VARIABLE: &str = "HOLM_INSTALL_ROOT";
/// The release that a process belongs to. With it, the process executes no other.
pub(crate) const RELEASE_VARIABLE: &str = "HOLM_RELEASE";
/// The directories of the packaged programs. A build in any other place runs as it is.
pub(crate) const PACKAGE_DIRS: [&str; 2] = ["/usr/bin", "/usr/local/bin"];
pub(crate) const FALLBACK: &str = "fallback.json";
pub(crate) const GOOD: &str = "good";
const TRIAL: &str = "trial.json";
const RENEWAL: &str = "renewal.json";
/// In the directory of a release: the version of the packaged daemon when that release was committed.
const PACKAGED: &str = "packaged-version";
/// In the directory of a release: the version to which it can fall back.
pub(crate) const EARLIER: &str = "earlier-release";

#[derive(Clone, Debug)]
pub struct Installation {
    root: PathBuf,
}

impl Installation {
    /// None if this program is neither the packaged one nor a release.
    pub fn find() -> Option<Self> {
        if let Some(root) = std::env::var_os(ROOT_VARIABLE).filter(|root| !root.is_empty()) {
            return Some(Self::below(root.into()));
        }
        let (installation, program) = (Self::of_host(), std::env::current_exe().ok()?);
        let is_in = |dir: &Path| dir.canonicalize().is_ok_and(|dir| program.starts_with(dir));
        // The `holmd` of a release can be a script that executes a program elsewhere.
        let is_release = std::env::var_os(RELEASE_VARIABLE)
            .is_some_and(|it| installation.file(&it.to_string_lossy(), "holmd").exists());
        (is_release || PACKAGE_DIRS.map(Path::new).into_iter().any(is_in) || is_in(&installation.dir()))
            .then_some(installation)
    }

    /// As [`Self::find`], for reading the keys and the state of the host.
    pub fn any() -> Self {
        Self::find().unwrap_or_else(Self::of_host)
    }

    fn of_host() -> Self {
        Self::below("/".into())
    }

    pub fn below(root: PathBuf) -> Self {
        Self { root }
    }

    pub fn root(&self) -> &Path {
        &self.root
    }

    pub fn dir(&self) -> PathBuf {
        self.root.join("opt/holm")
    }

    /// A file of an unpacked release.
    pub fn file(&self, release: &str, name: &str) -> PathBuf {
        self.dir().join(release).join(name)
    }

    pub fn keys(&self) -> Result<TrustedKeys, Error> {
        TrustedKeys::read(&self.root.join("etc/holm/release-keys"))
    }

    /// Whether the distribution has installed an update that needs a reboot.
    pub fn is_reboot_pending(&self) -> bool {
        self.root.join("run/reboot-required").exists()
    }

    /// The committed release. None if the host runs the packaged programs.
    pub fn good(&self) -> Result<Option<String>, Error> {
        self.linked(GOOD)
    }

    /// The release that a link leads into.
    pub(crate) fn linked(&self, name: &str) -> Result<Option<String>, Error> {
        let link = self.dir().join(name);
        let target = if_present(fs::read_link(&link)).map_err(failed("read the link", &link))?;
        let names =
            |target: PathBuf| Vec::from_iter(target.iter().map(|it| it.to_string_lossy().into_owned()));
        Ok(target.and_then(|target| names(target).into_iter().rfind(|it| version::is_valid(it))))
    }

    /// The committed release, unless the package with this `--version` has replaced it.
    pub fn selected(&self, packaged: &str) -> Result<Option<String>, Error> {
        Ok(self.good()?.filter(|good| !self.is_replaced(good, packaged)))
    }

    /// Makes an unpacked release the good one, and then selects its hypervisor if the host `can_use_hypervisor`. It is safe to repeat.
    pub fn commit(&self, release: &str, packaged: &str, can_use_hypervisor: bool) -> Result<(), Error> {
        let selected = self.selected(packaged)?;
        if selected.as_deref() != Some(release) {
            let from = selected.as_deref().unwrap_or_else(|| version::of_program(packaged));
            let earlier = if version::is_older(from, release) { from } else { "" };
            self.plan_hypervisor(from, release, can_use_hypervisor)?;
            self.forget_crashes(release)?;
            replace(&self.file(release, EARLIER), earlier.as_bytes(), true)?;
        }
        replace(&self.file(release, PACKAGED), packaged.as_bytes(), true)?;
        self.link(GOOD, Path::new(release))?;
        self.select_hypervisor(release)?;
        self.unlink(FALLBACK)
    }

    pub(crate) fn was_permanent(&self, release: &str) -> bool {
        self.file(release, PACKAGED).exists()
    }

    pub(crate) fn earlier(&self, release: &str) -> Option<String> {
        fs::read_to_string(self.file(release, EARLIER)).ok().filter(|it| version::is_valid(it))
    }

    /// A daemon that was killed during its commit may have left a link that a power cut would lose.
    pub fn sync_links(&self) -> Result<(), Error> {
        sync_parent(&self.dir().join(GOOD))
    }

    /// Removes the link to a release that a newer package has replaced.
    pub fn forget_good(&self) -> Result<(), Error> {
        self.unlink(GOOD)
    }

    pub(crate) fn unlink(&self, name: &str) -> Result<(), Error> {
        let link = self.dir().join(name);
        if_present(fs::remove_file(&link)).map_err(failed("remove", &link))?;
        sync_parent(&link)
    }

    pub(crate) fn is_replaced(&self, release: &str, packaged: &str) -> bool {
        replaces(packaged, release, fs::read_to_string(self.file(release, PACKAGED)).ok().as_deref())
    }

    pub(crate) fn link(&self, name: &str, target: &Path) -> Result<(), Error> {
        let link = self.dir().join(name);
        let temporary = link.with_extension("tmp");
        if_present(fs::remove_file(&temporary))
            .and_then(|_| std::os::unix::fs::symlink(target, &temporary))
            .and_then(|()| fs::rename(&temporary, &link))
            .map_err(failed("replace the link", &link))?;
        sync_parent(&link)
    }

    /// A record that cannot be read starts no trial, and renews none.
    pub fn trial(&self) -> Option<Trial> {
        self.read(TRIAL)
    }

    pub fn put_trial(&self, trial: &Trial) -> Result<(), Error> {
        self.write(TRIAL, trial, true)
    }

    pub fn renewal(&self) -> Option<Renewal> {
        self.read(RENEWAL)
    }

    pub fn put_renewal(&self, renewal: &Renewal) -> Result<(), Error> {
        self.write(RENEWAL, renewal, false)
    }

    pub(crate) fn read<T: DeserializeOwned>(&self, name: &str) -> Option<T> {
        serde_json::from_slice(&fs::read(self.dir().join(name)).ok()?).ok()
    }

    pub(crate) fn write(&self, name: &str, record: &impl Serialize, is_synced: bool) -> Result<(), Error> {
        let bytes = serde_json::to_vec_pretty(record).expect("the records are plain data");
        replace(&self.dir().join(name), &bytes, is_synced)
    }
}

/// Whether the packaged program `own` was installed after the release `good`, and is at least as new.
fn replaces(own: &str, good: &str, packaged_at_commit: Option<&str>) -> bool {
    packaged_at_commit != Some(own) && !version::is_earlier_release(version::of_program(own), good)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_newly_installed_package_that_is_not_older_replaces_a_release() {
        let before = Some("0.5.0 (commit a)");
        for (own, good, expected) in [
            ("0.5.0 (commit a)", "0.5.1", false),
            ("0.5.0 (commit a)", "0.5.0+2027.b", false),
            ("0.5.0 (commit a)", "0.4.9", false),
            ("0.5.1 (commit c)", "0.6.0", false),
            ("0.5.1 (commit c)", "0.5.1+2027.b", true),
            ("0.6.0 (commit c)", "0.5.1", true),
            ("0.6.0-rc9 (commit c)", "0.6.0-rc10", false),
            ("0.6.0-rc10 (commit c)", "0.6.0-rc9", true),
            ("0.6.0-rc10 (commit c)", "0.6.0", false),
        ] {
            assert_eq!(replaces(own, good, before), expected, "{own} and {good}");
        }
    }
}
