//! The UEFI firmware that boots disk images. Few distributions package the build for Cloud Hypervisor, so it is
//! looked for at each start: a node needs no restart once the file is there.

use std::path::{Path, PathBuf};

/// Places where releases of Holm, administrators, container images and Debian's package `cloudhv-efi-x86-64` put the firmware.
pub(super) const PLACES: [&str; 4] = [
    "/opt/holm/hypervisor/CLOUDHV.fd",
    "/usr/local/share/cloud-hypervisor/CLOUDHV.fd",
    "/usr/share/cloud-hypervisor/CLOUDHV.fd",
    "/usr/share/cloudhv-efi-x86-64/CLOUDHV.fd",
];

/// The configured file, or the first one in the usual places. The error names the file and says where to get it.
pub fn find(configured: Option<&Path>) -> Result<PathBuf, String> {
    find_in(configured, &PLACES.map(Path::new))
}

/// The firmware that the host has apart from any release of Holm.
pub fn outside_releases() -> Option<PathBuf> {
    find_in(None, &PLACES.map(Path::new)[1..]).ok()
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
