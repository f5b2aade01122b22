//! Sets `HOLM_VERSION` for `--version`. The build scripts of `holmd` and `holm` share this file.

use std::env;
use std::path::Path;
use std::process::Command;

/// `HOLM_COMMIT` names the commit of a source tree without git.
pub fn export() {
    println!("cargo::rerun-if-env-changed=HOLM_COMMIT");
    let commit = env::var("HOLM_COMMIT").ok().or_else(commit).unwrap_or_else(|| "unknown".to_owned());
    println!("cargo::rustc-env=HOLM_VERSION={} (commit {commit})", env!("CARGO_PKG_VERSION"));
}

fn commit() -> Option<String> {
    // Otherwise git would find another repository in which the source was unpacked.
    if !Path::new("../.git").exists() {
        return None;
    }
    let branch = git(&["symbolic-ref", "--quiet", "HEAD"]);
    for name in ["HEAD", "logs/HEAD"].into_iter().chain(branch.as_deref()) {
        // Cargo treats a missing file as changed in every build.
        if let Some(path) = git(&["rev-parse", "--git-path", name]).filter(|path| Path::new(path).exists()) {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    git(&["rev-parse", "--short=8", "HEAD"])
}

fn git(arguments: &[&str]) -> Option<String> {
    let output =
        Command::new("git").args(arguments).output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8(output.stdout).ok()?.trim().to_owned())
}
