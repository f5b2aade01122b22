//! Unpacks releases into their directories, and removes those that are no longer needed.

use std::collections::BTreeSet;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;

use digest_io::IoWrapper;
use sha2::{Digest, Sha256};

use crate::archive::{self, CLI, DAEMON, HYPERVISOR, HYPERVISOR_DIR, MANIFEST, Manifest, SHIM};
use crate::error::{Error, failed};
use crate::host::{if_present, replace, sync_parent};
use crate::installation::Installation;
use crate::signature::TrustedKeys;
use crate::version;

/// Holds a release while it is being unpacked or removed.
const PARTIAL: &str = "partial";
/// In the directory of a release: the SHA-256 of its archive.
const SOURCE: &str = "archive-sha256";

impl Installation {
    /// Verifies an archive, and unpacks it beside the other releases. It selects nothing, and leaves nothing after a failure.
    pub fn stage(&self, archive: &Path, signature: &str, keys: &TrustedKeys) -> Result<Manifest, Error> {
        keys.verify(archive, signature)?;
        self.unpack(archive)
    }

    pub(crate) fn create_dir(&self) -> Result<(), Error> {
        let dir = self.dir();
        if dir.exists() {
            return Ok(());
        }
        fs::create_dir_all(&dir)
            .and_then(|()| fs::set_permissions(&dir, Permissions::from_mode(0o755)))
            .map_err(failed("create", &dir))?;
        sync_parent(&dir)
    }

    fn unpack(&self, archive: &Path) -> Result<Manifest, Error> {
        let (dir, partial) = (self.dir(), self.dir().join(PARTIAL));
        self.create_dir()?;
        remove(&partial)?;
        archive::check_space(&dir, 0)?;
        fs::create_dir(&partial).map_err(failed("create", &partial))?;
        let named = archive::unpack(archive, &partial).and_then(|manifest| self.name(archive, manifest));
        remove(&partial)?;
        named.map_err(|error| match error {
            Error::NoSpace { needed_mib, .. } => Error::NoSpace { dir, needed_mib },
            error => error,
        })
    }

    /// Gives the complete directory its name, unless the same archive is unpacked already.
    fn name(&self, archive: &Path, manifest: Manifest) -> Result<Manifest, Error> {
        let Manifest { version, architecture } = &manifest;
        if architecture != std::env::consts::ARCH {
            return Err(Error::Architecture { version: version.clone(), built_for: architecture.clone() });
        }
        let (partial, target, sha256) =
            (self.dir().join(PARTIAL), self.dir().join(version), sha256(archive)?);
        if self.needed()?.contains(version) && target.exists() {
            let is_same = fs::read_to_string(target.join(SOURCE)).is_ok_and(|found| found == sha256);
            return if is_same { Ok(manifest) } else { Err(Error::InUse(version.clone())) };
        }
        replace(&partial.join(SOURCE), sha256.as_bytes(), true)?;
        remove(&target)?;
        fs::rename(&partial, &target).map_err(failed("create", &target))?;
        sync_parent(&target).map(|()| manifest)
    }

    /// Removes each release that no link names, no return needs and no process runs. Call it only while no upgrade is in progress.
    pub fn remove_unused(&self) -> Result<(), Error> {
        let (needed, partial) = (self.needed()?, self.dir().join(PARTIAL));
        remove(&partial)?;
        for release in self.releases()?.difference(&needed) {
            let dir = self.dir().join(release);
            fs::rename(&dir, &partial).map_err(failed("remove", &dir))?;
            remove(&partial)?;
        }
        Ok(())
    }

    fn releases(&self) -> Result<BTreeSet<String>, Error> {
        let dir = self.dir();
        let entries = if_present(fs::read_dir(&dir)).map_err(failed("read", &dir))?;
        let names =
            entries.into_iter().flatten().flatten().filter_map(|it| it.file_name().into_string().ok());
        Ok(names.filter(|name| version::is_valid(name) && self.file(name, MANIFEST).is_file()).collect())
    }

    /// Shims and VMMs outlive their daemon. A confined VMM has other paths, so programs are compared by their inodes.
    fn needed(&self) -> Result<BTreeSet<String>, Error> {
        let inode = |path: &Path| fs::metadata(path).ok().map(|file| (file.dev(), file.ino()));
        let processes = fs::read_dir("/proc").map_err(failed("read", Path::new("/proc")))?;
        let running: BTreeSet<_> =
            processes.flatten().filter_map(|it| inode(&it.path().join("exe"))).collect();
        let runs = |release: &String| {
            let mut inodes = [DAEMON, CLI, SHIM, HYPERVISOR]
                .into_iter()
                .filter_map(|name| inode(&self.file(release, name)));
            inodes.any(|inode| running.contains(&inode))
        };
        let good = self.good()?;
        // If the earlier release was the package, a directory with its version holds only an archive that was refused.
        let earlier = good.as_deref().and_then(|good| self.earlier(good)).filter(|it| self.was_permanent(it));
        let linked = [good, earlier, self.linked(HYPERVISOR_DIR)?].into_iter().flatten();
        Ok(self.releases()?.into_iter().filter(runs).chain(linked).chain(self.hypervisor_sources()).collect())
    }
}

fn remove(dir: &Path) -> Result<(), Error> {
    if_present(fs::remove_dir_all(dir)).map(drop).map_err(failed("remove", dir))
}

fn sha256(path: &Path) -> Result<String, Error> {
    let mut hash = IoWrapper(Sha256::new());
    File::open(path).and_then(|mut file| io::copy(&mut file, &mut hash)).map_err(failed("read", path))?;
    Ok(hex::encode(hash.0.finalize()))
}

#[cfg(test)]
mod tests {
    use tar::EntryType;

    use super::*;
    use crate::archive::tests::{PLAIN, archive};

    const WITHOUT_HYPERVISOR: (&str, EntryType) = ("holm-1/README", EntryType::Regular);

    fn installed(releases: &[(&str, (&str, EntryType))]) -> (tempfile::TempDir, Installation) {
        let dir = tempfile::tempdir().unwrap();
        let installation = Installation::below(dir.path().to_owned());
        for (version, extra) in releases {
            installation.unpack(&archive(dir.path(), version, *extra)).unwrap();
            installation.commit(version, "0.5.0", true).unwrap();
            installation.remove_unused().unwrap();
        }
        (dir, installation)
    }

    fn links(installation: &Installation) -> [String; 2] {
        ["good", HYPERVISOR_DIR].map(|name| installation.linked(name).unwrap().unwrap_or_default())
    }

    #[test]
    fn good_release_the_earlier_one_and_their_hypervisor_stay() {
        let [second, third, fourth] = ["2.0.0", "3.0.0", "4.0.0"].map(|it| (it, WITHOUT_HYPERVISOR));
        let (_dir, installation) = installed(&[("1.0.0", PLAIN), second, third, fourth]);
        assert_eq!(Vec::from_iter(installation.releases().unwrap()), ["1.0.0", "3.0.0", "4.0.0"]);
        assert!(installation.dir().join(HYPERVISOR).is_file());
    }

    #[test]
    fn refused_archive_with_the_version_of_the_package_does_not_block_another() {
        let (dir, installation) = installed(&[("1.0.0", PLAIN)]);
        for extra in [WITHOUT_HYPERVISOR, PLAIN] {
            installation.unpack(&archive(dir.path(), "0.5.0", extra)).unwrap();
        }
        assert!(installation.file("0.5.0", HYPERVISOR).is_file());
    }

    #[test]
    fn release_returns_with_the_hypervisor_that_it_ran_with() {
        let [first, third, fourth] = ["1.0.0", "3.0.0", "4.0.0"].map(|it| (it, PLAIN));
        let second = ("2.0.0", WITHOUT_HYPERVISOR);
        assert_eq!(links(&installed(&[first, second, third, fourth, second]).1), ["2.0.0", "1.0.0"]);
        assert_eq!(links(&installed(&[second, third, second]).1), ["2.0.0", ""]);
        assert_eq!(links(&installed(&[third, second]).1), ["2.0.0", ""]);
    }

    #[test]
    fn failed_trial_of_an_earlier_release_gives_the_hypervisor_back() {
        let (_dir, installation) = installed(&[("1.0.0", WITHOUT_HYPERVISOR), ("2.0.0", PLAIN)]);
        installation.restore_hypervisor("2.0.0", "1.0.0").unwrap();
        assert_eq!(links(&installation), ["2.0.0", ""]);
        installation.select_hypervisor("2.0.0").unwrap();
        assert_eq!(links(&installation), ["2.0.0", "2.0.0"]);
    }

    #[test]
    fn host_falls_back_once_with_the_earlier_hypervisor() {
        let (_dir, installation) = installed(&[("1.0.0", PLAIN), ("2.0.0", PLAIN)]);
        installation.fall_back(&installation.fallback_from("2.0.0", "0.5.0").unwrap()).unwrap();
        assert_eq!(links(&installation), ["1.0.0", "1.0.0"]);
        assert_eq!(installation.abandoned_release("1.0.0").as_deref(), Some("2.0.0"));
        assert_eq!(installation.fallback_from("1.0.0", "0.5.0"), None);
    }

    #[test]
    fn fallback_to_an_updated_package_leaves_the_hypervisor_behind() {
        let (_dir, installation) = installed(&[("2.0.0", PLAIN)]);
        installation.fall_back(&installation.fallback_from("2.0.0", "0.5.1").unwrap()).unwrap();
        assert_eq!(links(&installation), ["", ""]);
    }

    #[test]
    fn another_build_replaces_only_an_unused_release() {
        let dir = tempfile::tempdir().unwrap();
        let installation = Installation::below(dir.path().to_owned());
        let unpack = |extra| installation.unpack(&archive(dir.path(), "1.0.0", extra));
        unpack(PLAIN).unwrap();
        unpack(WITHOUT_HYPERVISOR).unwrap();
        assert!(!installation.file("1.0.0", HYPERVISOR).exists());
        installation.commit("1.0.0", "0.5.0", true).unwrap();
        unpack(WITHOUT_HYPERVISOR).unwrap();
        assert!(matches!(unpack(PLAIN), Err(Error::InUse(_))));
        assert!(!installation.dir().join(PARTIAL).exists());
    }
}
