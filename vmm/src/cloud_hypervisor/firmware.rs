//! The UEFI firmware that boots disk images. Few distributions package the build for Cloud Hypervisor, so it is
//! looked for at each start: a node needs no restart once the file is there.

use std::path::{Path, PathBuf};

use super::folders::Folders;

pub const FILE: &str = "CLOUDHV.fd";
/// Places where administrators, container images and Debian's package `cloudhv-efi-x86-64` put the firmware.
pub(super) const PLACES: [&str; 3] = [
    "/usr/local/share/cloud-hypervisor/CLOUDHV.fd",
    "/usr/share/cloud-hypervisor/CLOUDHV.fd",
    "/usr/share/cloudhv-efi-x86-64/CLOUDHV.fd",
];

/// The configured file, or the first one of a release or in the usual places. The error names the file and says where to get it.
pub fn find(configured: Option<&Path>) -> Result<PathBuf, String> {
    find_with(configured, &Folders::of_process())
}

pub fn find_with(configured: Option<&Path>, folders: &Folders) -> Result<PathBuf, String> {
    let of_release = folders.files(FILE).next();
    find_in(configured, &Vec::from_iter(of_release.as_deref().into_iter().chain(PLACES.map(Path::new))))
}

fn find_in(configured: Option<&Path>, places: &[&Path]) -> Result<PathBuf, String> {
    if let Some(path) = configured {
        return match path.is_file() {
            true => Ok(path.to_owned()),
            false => Err(format!(
                "the firmware {} is missing. Restore the file, or correct `firmware` under `[hypervisor]` \
                 in holmd.toml",
                path.display()
            )),
        };
    }
    places.iter().find(|path| path.is_file()).map(|path| (*path).to_owned()).ok_or_else(|| {
        "this node has no UEFI firmware for disk images (CLOUDHV.fd). Run `holmd install-hypervisor` on it, or install the Debian package \
         cloudhv-efi-x86-64".to_owned()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn firmware_is_the_configured_file_or_one_in_the_usual_places() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let [first, second] = ["first", "second"].map(|name| dir.path().join(name));
        let places = [first.as_path(), second.as_path()];
        let missing = find_in(None, &places).expect_err("nowhere");
        assert!(missing.contains("CLOUDHV.fd") && missing.contains("cloudhv-efi-x86-64"), "{missing}");
        std::fs::write(&second, "firmware").expect("firmware");
        assert_eq!(find_in(None, &places), Ok(second.clone()));
        let missing = find_in(Some(&first), &places).expect_err("not where the configuration says");
        assert!(missing.contains("first is missing"), "{missing}");
        assert_eq!(find_in(Some(&second), &[]), Ok(second));
    }
}
