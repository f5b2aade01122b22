//! The workspace: its folder, and building its programs.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, bail};
use serde::Deserialize;

use crate::process;

/// The arguments of cargo that select the packages of a release.
pub const SHIPPED: [&str; 4] = ["--package", "holmd", "--package", "holm"];

/// Cargo's profile.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Profile {
    Dev,
    Release,
    /// The release profile with link-time optimisation.
    Dist,
}

/// Paths of Holm's programs.
#[derive(Clone, Debug)]
pub struct Programs {
    pub holm: PathBuf,
    pub holmd: PathBuf,
}

impl Programs {
    /// The programs in `folder`.
    ///
    /// # Errors
    /// When a program is missing.
    pub fn in_folder(folder: &Path) -> anyhow::Result<Self> {
        let program = |name: &str| {
            let path = folder.join(name);
            path.canonicalize().with_context(|| format!("cannot find the program {}", path.display()))
        };
        Ok(Self { holm: program("holm")?, holmd: program("holmd")? })
    }

    pub fn all(&self) -> Vec<PathBuf> {
        [self.holm.clone(), self.holmd.clone()].into_iter().chain(self.shim()).collect()
    }

    /// The shim's own program, which earlier releases lack.
    pub fn shim(&self) -> Option<PathBuf> {
        Some(self.holmd.with_file_name(holm_release::archive::SHIM)).filter(|path| path.is_file())
    }
}

/// The folder of the workspace.
///
/// # Panics
/// Never: the crate lies two folders below it.
pub fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .ancestors()
        .nth(2)
        .expect("cli/xtask lies two folders below the root")
}

/// A cargo command in this workspace: the `cargo` on `PATH`, by which rustup names our toolchain to every `rustc`. The
/// cargo that built us would not, and a dependency with a `rust-toolchain` file would then be compiled by that toolchain.
pub fn cargo(arguments: &[&str]) -> Command {
    let mut command = Command::new("cargo");
    command.args(arguments).current_dir(root());
    command
}

/// Builds `holmd` and `holm` and returns their paths. Cargo's progress goes to the terminal.
///
/// # Errors
/// When a program does not compile.
pub fn build(profile: Profile) -> anyhow::Result<Programs> {
    match profile {
        Profile::Dev => {
            programs(["holm", "holmd", "holmd-shim"]).map(|[holm, holmd, _]| Programs { holm, holmd })
        }
        Profile::Release => shipped("release", None),
        Profile::Dist => shipped("dist", None),
    }
}

/// Builds the programs of a release with a profile of Cargo. `version` replaces that of the workspace.
///
/// # Errors
/// When a program does not compile.
pub fn shipped(profile: &str, version: Option<&str>) -> anyhow::Result<Programs> {
    let arguments = [&["build", "--profile", profile, "--bins"], &SHIPPED[..]].concat();
    built(&arguments, version, ["holm", "holmd"]).map(|[holm, holmd]| Programs { holm, holmd })
}

/// Builds programs for development, and returns their paths. Builds the whole workspace, so that dependencies have the
/// features with which tests have built them.
///
/// # Errors
/// When a program does not compile.
pub fn programs<const N: usize>(names: [&str; N]) -> anyhow::Result<[PathBuf; N]> {
    let mut arguments = vec!["build", "--workspace"];
    names.iter().for_each(|name| arguments.extend(["--bin", name]));
    built(&arguments, None, names)
}

/// Options of Cargo that turn on the checks of Raft's invariants, which are too expensive for the daemons of tests.
const RAFT_ASSERTIONS: [&str; 2] = [
    "--config=profile.dev.package.openraft.debug-assertions=true",
    "--config=profile.dev.package.validit.debug-assertions=true",
];

/// Builds the simulation of Raft with all of openraft's assertions, and returns its path.
///
/// # Errors
/// When it does not compile.
pub fn raft_simulation() -> anyhow::Result<PathBuf> {
    let arguments = [&["build", "--workspace", "--bin", "holm-raft-sim"], &RAFT_ASSERTIONS[..]].concat();
    built(&arguments, None, ["holm-raft-sim"]).map(|[path]| path)
}

/// Runs a build, and returns Cargo's messages in JSON.
///
/// # Errors
/// When the build fails.
pub fn build_messages(arguments: &[&str], version: Option<&str>) -> anyhow::Result<String> {
    let variable = version.map(|version| ("HOLM_VERSION", version));
    process::show(cargo(arguments).envs(variable))?;
    // Everything is built by now; this only asks for the paths.
    process::capture(cargo(arguments).envs(variable).args(["--quiet", "--message-format", "json"]))
}

fn built<const N: usize>(
    arguments: &[&str],
    version: Option<&str>,
    names: [&str; N],
) -> anyhow::Result<[PathBuf; N]> {
    let messages = build_messages(arguments, version)?;
    let mut paths = names.map(|name| (name, executable(&messages, name)));
    if let Some((missing, _)) = paths.iter().find(|(_, path)| path.is_none()) {
        bail!("cargo did not build `{missing}`");
    }
    Ok(paths.each_mut().map(|(_, path)| path.take().unwrap_or_default()))
}

/// The programs in `folder`, such as those of an earlier release; without one, those of this workspace, built with `profile`.
///
/// # Errors
/// When a program is missing or does not compile.
pub fn released(folder: Option<&Path>, profile: Profile) -> anyhow::Result<Programs> {
    let Some(folder) = folder else { return build(profile) };
    let program = |name: &str| {
        let path = std::path::absolute(folder.join(name))?;
        anyhow::ensure!(path.is_file(), "{} has no program `{name}`", folder.display());
        Ok(path)
    };
    Ok(Programs { holm: program("holm")?, holmd: program("holmd")? })
}

#[derive(Deserialize)]
struct Artifact {
    target: Target,
    executable: Option<PathBuf>,
}

#[derive(Deserialize)]
struct Target {
    name: String,
}

/// The path of an executable in Cargo's messages.
pub fn executable(messages: &str, name: &str) -> Option<PathBuf> {
    let artifacts = messages.lines().filter_map(|line| serde_json::from_str::<Artifact>(line).ok());
    artifacts.filter(|artifact| artifact.target.name == name).find_map(|artifact| artifact.executable)
}
