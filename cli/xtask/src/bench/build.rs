//! The one optimised build that all parts of the benchmark use.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::Context;

use crate::workspace::{self, Programs};

/// An executable of the workspace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Target {
    Bin(&'static str),
    Example(&'static str),
}

pub const XTASK: Target = Target::Bin("xtask");
pub const HOLM: Target = Target::Bin("holm");
pub const HOLMD: Target = Target::Bin("holmd");
const SHIM: Target = Target::Bin("holmd-shim");
pub const SIMULATION: Target = Target::Bin("holm-sim");
pub const STAND_IN: Target = Target::Bin("stand-in-vmm");
pub const PLACEMENT: Target = Target::Example("placement_bench");
pub const USAGE: Target = Target::Example("usage_history");
pub const GROUPS: Target = Target::Example("groups_bench");
pub const LARGE_DISKS: Target = Target::Example("memory_bench");

impl Target {
    fn name(self) -> &'static str {
        let (Self::Bin(name) | Self::Example(name)) = self;
        name
    }

    fn arguments(self) -> [&'static str; 2] {
        [if matches!(self, Self::Bin(_)) { "--bin" } else { "--example" }, self.name()]
    }

    fn find_in(self, folder: &Path) -> Option<PathBuf> {
        let paths = [folder.join(self.name()), folder.join("examples").join(self.name())];
        paths.into_iter().find(|path| path.is_file())
    }
}

/// The paths of the executables.
pub struct Build(BTreeMap<Target, PathBuf>);

impl Build {
    /// Takes each target from `folder` if it is there, and builds the others with one command.
    ///
    /// # Errors
    /// When a target does not compile, or `folder` lacks the daemon or the CLI.
    pub fn new(targets: &[Target], folder: Option<&Path>) -> anyhow::Result<Self> {
        let mut paths = BTreeMap::new();
        if let Some(folder) = folder {
            if targets.contains(&HOLMD) {
                // A mistyped folder must not lead to a measurement of this workspace.
                Programs::in_folder(folder)?;
            }
            let folder = std::path::absolute(folder)?;
            paths.extend(targets.iter().filter_map(|target| Some((*target, target.find_in(&folder)?))));
        }
        let mut missing: Vec<_> = targets.iter().copied().filter(|it| !paths.contains_key(it)).collect();
        if !missing.is_empty() {
            // Any example enables the features of development dependencies. With one in every build, another choice of parts
            // compiles no library again.
            missing.push(PLACEMENT);
            missing.extend(missing.contains(&HOLMD).then_some(SHIM));
            missing.sort_unstable();
            missing.dedup();
            let mut arguments = vec!["build", "--workspace", "--profile", "dist"];
            arguments.extend(missing.iter().flat_map(|target| target.arguments()));
            let messages = workspace::build_messages(&arguments, None)?;
            for target in missing {
                if let Some(path) = workspace::executable(&messages, target.name()) {
                    paths.entry(target).or_insert(path);
                }
            }
        }
        Ok(Self(paths))
    }

    /// The path of a target.
    ///
    /// # Errors
    /// When the target was not built.
    pub fn path(&self, target: Target) -> anyhow::Result<&Path> {
        let path = self.0.get(&target).map(PathBuf::as_path);
        path.with_context(|| format!("cargo did not build `{}`", target.name()))
    }

    /// The daemon and the CLI.
    ///
    /// # Errors
    /// When they were not built.
    pub fn programs(&self) -> anyhow::Result<Programs> {
        Ok(Programs { holm: self.path(HOLM)?.to_owned(), holmd: self.path(HOLMD)?.to_owned() })
    }
}
