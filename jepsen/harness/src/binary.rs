//! Finds `holmd`. Under `cargo test --workspace` it is in the folder of the test's profile and is current; with other
//! invocations it may be missing or outdated, as cargo's dep-info or the sources show, and is then built.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use std::time::SystemTime;

use anyhow::{Context, Result, bail};

/// Variable with the path of a program to use instead, whatever its age.
pub const ENV: &str = "HOLM_JEPSEN_HOLMD";

/// Path of a `holmd` that is as new as its sources.
///
/// # Errors
/// When it cannot be built.
pub fn holmd() -> Result<PathBuf> {
    static FOUND: OnceLock<Result<PathBuf, String>> = OnceLock::new();
    let found = FOUND.get_or_init(|| match std::env::var_os(ENV) {
        Some(path) => Ok(PathBuf::from(path)),
        None => find("holmd").map_err(|error| format!("{error:#}")),
    });
    found.clone().map_err(anyhow::Error::msg)
}

/// Path of a current `stand-in-vmm`. If [`ENV`] selects a `holmd`, a stand-in in the same directory is preferred.
///
/// # Errors
/// If it cannot be built.
pub fn stand_in_vmm() -> Result<PathBuf> {
    companion("stand-in-vmm")
}

/// Path of a current `holm`. If [`ENV`] selects a `holmd`, a `holm` in the same directory is preferred.
///
/// # Errors
/// If it cannot be built.
pub fn holm() -> Result<PathBuf> {
    companion("holm")
}

fn companion(program: &str) -> Result<PathBuf> {
    let selected = std::env::var_os(ENV).map(|holmd| PathBuf::from(holmd).with_file_name(program));
    selected.filter(|path| path.is_file()).map_or_else(|| find(program), Ok)
}

fn find(program: &str) -> Result<PathBuf> {
    let exe = std::env::current_exe().context("cannot find the path of this program")?;
    let folder = exe.parent().context("a program lies in a folder")?;
    let profile = profile_folder(folder);
    let path = profile.join(program);
    if !is_current(&path) {
        build(program, profile)?;
    }
    if !path.is_file() {
        bail!("cargo did not build {}", path.display());
    }
    Ok(path)
}

/// Programs are in the folder of their profile, but tests are in `build/PACKAGE/HASH/out` below it.
fn profile_folder(folder: &Path) -> &Path {
    let build = folder.ancestors().nth(3).filter(|build| folder.ends_with("out") && build.ends_with("build"));
    build.and_then(Path::parent).unwrap_or(folder)
}

/// Whether the program exists, was built from this workspace (checkouts may share a target folder), and is newer than
/// all its sources.
fn is_current(program: &Path) -> bool {
    let modified = |path: &Path| path.metadata().and_then(|meta| meta.modified()).ok();
    let Some(built) = modified(program) else { return false };
    let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap_or(Path::new("/"));
    let sources = match std::fs::read_to_string(program.with_extension("d")) {
        Ok(notes) => sources(&notes),
        // `cargo test` builds the program without dep-info; every source in the workspace may then belong to it.
        Err(_) => all_sources(workspace),
    };
    sources.iter().any(|source| source.starts_with(workspace.join("node")))
        && sources.iter().all(|source| modified(source).is_some_and(|at: SystemTime| at <= built))
}

/// The prerequisites of a Makefile rule; spaces in names are escaped.
fn sources(notes: &str) -> Vec<PathBuf> {
    let Some((_, list)) = notes.split_once(": ") else { return Vec::new() };
    let list = list.trim().replace("\\ ", "\0");
    list.split_whitespace().map(|name| PathBuf::from(name.replace('\0', " "))).collect()
}

/// Every manifest and every file in a `src` folder of the workspace, wherever the workspace itself lies.
fn all_sources(workspace: &Path) -> Vec<PathBuf> {
    sources_below(workspace, false)
}

fn sources_below(folder: &Path, is_source: bool) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        let (path, name) = (entry.path(), entry.file_name());
        if path.is_dir() {
            if name != "target" && !name.to_string_lossy().starts_with('.') {
                found.extend(sources_below(&path, is_source || name == "src"));
            }
        } else if is_source || name == "Cargo.toml" || name == "Cargo.lock" {
            found.push(path);
        }
    }
    found
}

/// Copies a program that is to be started, by a process of its own. If this process wrote the file, a child that another
/// thread starts at that moment would hold it open, and Linux does not run a file that is open for writing.
///
/// # Errors
/// When it cannot be copied.
pub fn copy(program: &Path, to: &Path) -> Result<()> {
    let status = Command::new("cp").arg(program).arg(to).status().context("cannot run cp")?;
    if !status.success() {
        bail!("cannot copy {} to {} ({status})", program.display(), to.display());
    }
    Ok(())
}

fn build(program: &str, profile: &Path) -> Result<()> {
    let name =
        profile.file_name().and_then(|name| name.to_str()).context("the profile's folder has a name")?;
    let target = profile.parent().context("the profile's folder lies in the target folder")?;
    let name = if name == "debug" { "dev" } else { name };
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    eprintln!("holm-jepsen: building {program}");
    let mut cargo = Command::new(cargo);
    // These variables describe the package under test. With them, Cargo would rebuild `ring` and all that depends on it.
    for (name, _) in std::env::vars_os() {
        if ["CARGO_PKG_", "CARGO_MANIFEST_"].iter().any(|prefix| name.to_string_lossy().starts_with(prefix)) {
            cargo.env_remove(name);
        }
    }
    let status = cargo
        // Build the whole workspace, whose features tests have used for the dependencies.
        .args(["build", "--quiet", "--workspace", "--bin", program, "--profile", name])
        .arg("--target-dir")
        .arg(target)
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .status()
        .context("cannot run cargo")?;
    if !status.success() {
        bail!("cargo could not build {program} ({status})");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn test_finds_the_folder_in_which_cargo_puts_programs() {
        let exe = std::env::current_exe().unwrap();
        let profile = profile_folder(exe.parent().unwrap());
        assert!(profile.join("build").join(env!("CARGO_PKG_NAME")).is_dir(), "{}", profile.display());
        assert_eq!(profile_folder(profile), profile);
    }

    #[test]
    fn dep_info_lists_sources_with_spaces_in_their_names() {
        let found = sources("/t/debug/holmd: /s/main.rs /s/a\\ b.rs /s/lib.rs\n");
        assert_eq!(found, ["/s/main.rs", "/s/a b.rs", "/s/lib.rs"].map(PathBuf::from));
    }

    #[test]
    fn without_dep_info_all_sources_count_and_nothing_that_was_built_or_is_a_test() {
        let folder = tempfile::tempdir().unwrap();
        // Many users keep their checkouts in a folder named `src`.
        let workspace = &folder.path().join("src/holm");
        let make = |path: &str| {
            let path = workspace.join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, "").unwrap();
        };
        let sources = ["Cargo.lock", "Cargo.toml", "node/Cargo.toml", "node/src/a/b.rs", "node/src/main.rs"];
        sources.into_iter().chain(["node/tests/c.rs", "target/src/d.rs", ".git/src/e"]).for_each(make);
        let mut found = all_sources(workspace);
        found.sort();
        assert_eq!(found, sources.map(|path| workspace.join(path)));
    }
}
