//! Finds the programs of earlier releases. `node/tests/README.md` explains how to build them.

use std::env;
use std::path::PathBuf;
use std::process::Command;

/// Names one folder per release, separated as in `PATH`.
const RELEASED: &str = "HOLM_RELEASED_BIN";

/// The two releases that are tested side by side with this one.
pub const PREVIOUS: [&str; 2] = ["0.6.0", "0.7.0"];

/// The folder with the programs of `release`. Without one, `test` is reported as skipped.
pub fn folder_of(release: &str, test: &str) -> Option<PathBuf> {
    let folders = env::var_os(RELEASED).unwrap_or_default();
    let found = env::split_paths(&folders).filter(|folder| !folder.as_os_str().is_empty()).find(|folder| {
        let output = Command::new(folder.join("holmd")).arg("--version").output();
        let output =
            output.unwrap_or_else(|error| panic!("cannot run holmd in {}: {error}", folder.display()));
        assert!(output.status.success(), "{output:?}");
        String::from_utf8_lossy(&output.stdout).split_whitespace().nth(1) == Some(release)
    });
    if found.is_none() {
        crate::skip(test, format!("{RELEASED} names no folder with {release}. See node/tests/README.md"));
    }
    found
}
