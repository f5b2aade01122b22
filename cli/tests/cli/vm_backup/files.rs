//! Reads and changes the encrypted files of a backup.

use std::fs;
use std::io::{Read, Write};
use std::path::Path;

use holm_backup::key::Key;
use serde_json::Value;

pub use crate::dev::PASSPHRASE;

/// Gives `place` a key that opens quickly, which its backups then use.
pub fn add_quick_key(place: impl AsRef<Path>) {
    let images = place.as_ref().join("images");
    fs::create_dir_all(&images).unwrap();
    fs::write(images.join("quick.key.age"), Key::with_work("for tests", PASSPHRASE, 1).file()).unwrap();
}

fn key(folder: &Path) -> Key {
    Key::open(&fs::read(folder.join("key.age")).unwrap(), PASSPHRASE).unwrap()
}

/// The content of the file `name`, which is given without `.age`.
pub fn read(folder: impl AsRef<Path>, name: &str) -> Vec<u8> {
    let file = fs::File::open(folder.as_ref().join(format!("{name}.age"))).unwrap();
    let mut plain = Vec::new();
    key(folder.as_ref()).decrypt(Box::new(file)).unwrap().read_to_end(&mut plain).unwrap();
    plain
}

pub fn record(folder: impl AsRef<Path>) -> Value {
    serde_json::from_slice(&read(folder, "vm.json")).unwrap()
}

pub fn write_record(folder: impl AsRef<Path>, text: &str) {
    let file = fs::File::create(folder.as_ref().join("vm.json.age")).unwrap();
    let mut writer = key(folder.as_ref()).encrypt(file).unwrap();
    writer.write_all(text.as_bytes()).unwrap();
    writer.finish().unwrap();
}

/// Turns a backup without volumes into one of an earlier release.
pub fn make_plain(folder: impl AsRef<Path>) {
    let folder = folder.as_ref();
    for name in ["vm.json", "disk.raw.zst"] {
        fs::write(folder.join(name), read(folder, name)).unwrap();
        fs::remove_file(folder.join(format!("{name}.age"))).unwrap();
    }
    fs::remove_file(folder.join("key.age")).unwrap();
}
