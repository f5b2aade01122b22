//! Builds and signs small releases. Their programs are scripts that execute the programs under test.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use holm_testing::{skip, skips_without};
use serde_json::json;

use super::host::holmd;
use crate::cluster::{noise, succeeded};

/// A directory with the key pair `owner`, and with the archives.
pub struct Publisher {
    dir: tempfile::TempDir,
}

impl Publisher {
    pub fn new(test: &str) -> Option<Self> {
        if !holmd().is_file() {
            skip(test, "holmd is not installed beside holm. Run the tests with --workspace");
            return None;
        }
        if skips_without(test, &["minisign", "tar", "zstd"]) {
            return None;
        }
        let publisher = Self { dir: tempfile::tempdir_in(holm_testing::short_temp_dir()).unwrap() };
        publisher.run("minisign -G -W -p owner.pub -s owner.key");
        Some(publisher)
    }

    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.dir().join(name)
    }

    /// Runs a program in the directory.
    pub fn run(&self, line: &str) {
        let mut words = line.split(' ');
        let mut command = Command::new(words.next().unwrap());
        succeeded(line, command.args(words).current_dir(self.dir()).stdin(Stdio::null()).output().unwrap());
    }

    /// Publishes `VERSION.tar.zst`, which works.
    pub fn release(&self, version: &str) {
        self.release_with(version, "", 0);
    }

    /// Publishes `VERSION.tar.zst`, whose `holmd` first runs the shell command `fault`. The padding cannot be compressed.
    pub fn release_with(&self, version: &str, fault: &str, padding_bytes: usize) {
        let folder = self.path(&format!("holm-{version}"));
        fs::create_dir(&folder).unwrap();
        let manifest = json!({"version": version, "architecture": std::env::consts::ARCH});
        for (name, content) in [
            ("manifest.json", manifest.to_string()),
            ("holmd", format!("#!/bin/sh\n{fault}\nexec '{}' \"$@\"\n", holmd().display())),
            ("holm", format!("#!/bin/sh\nexec '{}' \"$@\"\n", env!("CARGO_BIN_EXE_holm"))),
        ] {
            fs::write(folder.join(name), content).unwrap();
        }
        fs::write(folder.join("padding"), noise(padding_bytes)).unwrap();
        self.run(&format!("tar --zstd -cf {version}.tar.zst holm-{version}"));
        self.sign(&format!("{version}.tar.zst"));
    }

    pub fn sign(&self, file: &str) {
        self.run(&format!("minisign -S -s owner.key -m {file}"));
    }
}
