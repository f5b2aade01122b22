//! An update's own copy of the package lists, its preferences and its downloads. Until the installation, apt's timers can neither
//! change the versions nor delete the packages.

use std::fs::{self, File};
use std::process::Command;

use super::simulation::{self, Change};
use super::state::{LISTS, apt_get};
use crate::error::{Error, failed};
use crate::host::Host;
use crate::process::query;

pub const DIR: &str = "var/cache/holm-updates";

/// Returns the directory, for a lock.
pub fn open(host: &Host) -> Result<File, Error> {
    let dir = host.path(DIR);
    fs::create_dir_all(dir.join("archives/partial"))
        .and_then(|()| File::open(&dir))
        .map_err(failed("create", &dir))
}

pub fn copy_lists(host: &Host) -> Result<(), Error> {
    let (from, to) = (host.path(LISTS), host.path(DIR).join("lists"));
    let copy = || {
        if to.exists() {
            fs::remove_dir_all(&to)?;
        }
        // apt would keep its index if the new lists had the same size and were copied in the same second.
        for name in host.names(DIR).iter().filter(|name| name.ends_with("pkgcache.bin")) {
            fs::remove_file(to.with_file_name(name))?;
        }
        fs::create_dir_all(to.join("partial"))?;
        for name in
            host.names(LISTS).iter().filter(|name| name.contains("Release") || name.contains("_Packages"))
        {
            fs::copy(from.join(name), to.join(name))?;
        }
        Ok(())
    };
    copy().map_err(failed("write", &to))
}

/// Permits only the given version of each package, or none. The first matching entry counts, and 999 causes no downgrade.
pub fn pin<'a>(host: &Host, pins: impl IntoIterator<Item = (&'a str, Option<&'a str>)>) -> Result<(), Error> {
    let mut text = String::new();
    for (name, version) in pins {
        for (version, priority) in version.map(|it| (it, 999)).into_iter().chain([("*", -1)]) {
            text += &format!("Package: {name}\nPin: version {version}\nPin-Priority: {priority}\n\n");
        }
    }
    host.write(&format!("{DIR}/preferences"), &(text + &host.read("etc/apt/preferences")?), 0o644)
}

pub fn options(host: &Host) -> [String; 4] {
    let places = [
        ("Cache", ""),
        ("Cache::Archives", "archives"),
        ("State::Lists", "lists"),
        ("Etc::Preferences", "preferences"),
    ];
    places.map(|(key, name)| format!("-oDir::{key}={}", host.path(DIR).join(name).display()))
}

pub fn upgrade(host: &Host) -> Command {
    let mut command = apt_get(host);
    command.args(options(host)).args(["upgrade", "--with-new-pkgs", "--no-remove", "--fix-broken"]);
    command
}

pub fn simulate(host: &Host) -> Result<Vec<Change>, Error> {
    simulation::parse(&query(upgrade(host).arg("--simulate"))?)
}

/// Deletes the downloads of an update that is installed.
pub fn discard(host: &Host) -> Result<(), Error> {
    let dir = host.path(DIR);
    if dir.exists() { fs::remove_dir_all(&dir).map_err(failed("remove", &dir)) } else { Ok(()) }
}
