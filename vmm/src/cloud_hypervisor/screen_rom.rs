//! Finds the [option ROM](crate::option_rom) of screens. Each search reads the file, so a running node notices a new or damaged one.

use std::path::{Path, PathBuf};

use super::{Folders, firmware};
use crate::option_rom::{self, BYTES_MAX, FILE, IS_SUPPORTED, source};

/// Where `holmd install-hypervisor` and the tarball put the ROM.
pub const LOCAL_DIR: &str = "/usr/local/share/holm";
const PACKAGE_DIR: &str = "/usr/share/holm";

/// The configured file, or the first valid one in the usual places. The error names the cause and the remedy.
pub fn find(configured: Option<&Path>) -> Result<PathBuf, String> {
    match configured {
        _ if !IS_SUPPORTED => Err("screens need an x86-64 host".to_owned()),
        Some(path) => checked(path).map_err(|why| {
            format!("{why}. Restore the file, or correct `hypervisor.screen_rom` in holmd.toml")
        }),
        None => first_valid(places(std::env::current_exe().ok().as_deref())),
    }
}

/// The ROM that came with the `program` is first. A release has it beside the program, and a package below the same prefix.
fn places(program: Option<&Path>) -> Vec<PathBuf> {
    let own = program
        .and_then(Path::parent)
        .into_iter()
        .flat_map(|dir| [dir.to_owned(), dir.with_file_name("share/holm")]);
    let dirs = own.chain([LOCAL_DIR, PACKAGE_DIR].map(PathBuf::from));
    dirs.map(|dir| dir.join(FILE))
        .chain(Folders::of_process().files(FILE))
        .chain(firmware::PLACES.map(|it| Path::new(it).with_file_name(FILE)))
        .collect()
}

fn first_valid(places: Vec<PathBuf>) -> Result<PathBuf, String> {
    let mut fault = None;
    for path in places.into_iter().filter(|path| path.exists()) {
        match checked(&path) {
            Ok(path) => return Ok(path),
            Err(why) => fault = fault.or(Some(why)),
        }
    }
    let why = fault.unwrap_or_else(|| format!("the option ROM {FILE} is missing"));
    Err(format!("{why}. Run `holmd install-hypervisor --only-screen-rom` on the node"))
}

/// The result is absolute, because the shim opens it.
fn checked(path: &Path) -> Result<PathBuf, String> {
    source::read_file(path, BYTES_MAX)
        .and_then(|rom| option_rom::validate(&rom))
        .and_then(|()| std::path::absolute(path).map_err(option_rom::Error::Read))
        .map_err(|error| format!("the option ROM {} is not usable: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_installation_prefers_its_own_rom() {
        let of = |program: &str| places(Some(Path::new(program)));
        assert_eq!(of("/opt/holm/0.6.0/holmd")[0], Path::new("/opt/holm/0.6.0/screen.rom"));
        assert_eq!(of("/usr/bin/holmd (deleted)")[1], Path::new("/usr/share/holm/screen.rom"));
    }

    #[test]
    fn relative_path_is_resolved_for_the_shim() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, option_rom::assemble(&[b"MZ"])).unwrap();
        let to_root: PathBuf = std::env::current_dir().unwrap().iter().map(|_| "..").collect();
        assert!(checked(&to_root.join(file.path().strip_prefix("/").unwrap())).unwrap().is_absolute());
    }

    #[test]
    fn damaged_rom_is_reported_until_a_valid_one_is_installed() {
        let dir = tempfile::tempdir().unwrap();
        let places = ["first", "second"].map(|name| dir.path().join(name));
        assert!(first_valid(places.to_vec()).unwrap_err().contains("screen.rom is missing"));
        std::fs::write(&places[0], "").unwrap();
        assert!(
            first_valid(places.to_vec()).unwrap_err().contains("first is not usable: the file is damaged")
        );
        std::fs::write(&places[1], option_rom::assemble(&[b"MZ"])).unwrap();
        assert_eq!(first_valid(places.to_vec()).as_ref(), Ok(&places[1]));
    }
}
