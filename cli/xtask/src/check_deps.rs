//! `cargo xtask check-deps`: checks which crate of the workspace depends on which, and within a crate which module
//! imports from which ([`layers`], [`cycles`]). The table has the arrows of the design; an arrow that is not in it is forbidden,
//! development dependencies included, so that a test cannot tie together what the code keeps apart. Also checks that
//! planted bugs, which the test suites need, are only in builds that ask for them: no default feature and no normal
//! dependency turns them on. [`disabled_tests`] finds the tests that Cargo would never run.

mod cycles;
mod disabled_tests;
mod http_clients;
mod layers;
mod paths;
mod plans;
mod polling;
mod removals;

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;

use anyhow::{Context, bail};
use serde::Deserialize;

use crate::workspace;

/// What each crate may depend on. `model ← api, net, raft, sched, vmm ← node ← sim, jepsen`; `cli → api, backup, macros, release, restic, store, trust` only; `trust ← raft ← raft/sim`.
const ALLOWED: &[(&str, &[&str])] = &[
    ("base2histogram", &[]),
    ("holm-model-values", &[]),
    ("holm-model", &["holm-model-values"]),
    ("holm-wording", &["holm-model"]),
    ("holm-api", &["holm-model", "holm-wording"]),
    ("holm-check", &["holm-api", "holm-model"]),
    ("holm-site-file", &["holm-api", "holm-model"]),
    ("holm-trust", &["holm-model"]),
    ("holm-passphrase", &[]),
    ("holm-backup", &["holm-model", "holm-passphrase"]),
    ("holm-http-client", &[]),
    ("holm-store", &["holm-http-client"]),
    ("holm-oidc", &["holm-http-client"]),
    ("holm-release", &[]),
    ("holm-updates", &[]),
    ("holm-restic", &["holm-passphrase", "holm-store"]),
    ("holm-raft", &["holm-model", "holm-trust", "holm-wording"]),
    ("holm-raft-shipped", &["holm-model", "holm-trust", "holm-wording"]),
    ("holm-raft-sim", &["holm-model", "holm-raft"]),
    ("holm-sched", &["holm-model", "holm-wording"]),
    ("holm-vmm", &["holm-model", "holm-screen", "holm-wording"]),
    ("holm-guest-files", &[]),
    ("holm-screen", &[]),
    ("holm-net", &["holm-model"]),
    ("holm-macros", &[]),
    ("holm-node-base", &[]),
    ("holm-node-agent", &[BASE]),
    ("holm-node-cells", &[BASE]),
    ("holm-node-ops", &[BASE, AGENT, CELLS]),
    ("holm-node-server", &[BASE, CELLS, OPS]),
    ("holm-node-openstack", &[BASE, OPS, SERVER]),
    ("holm-node-rest", &[BASE, AGENT, CELLS, OPS, SERVER, "holm-node-openstack"]),
    ("holm-node-background", &[BASE, AGENT, CELLS, OPS, "holm-updates"]),
    ("holm-node", &[BASE, AGENT, CELLS, OPS, "holm-node-rest", "holm-node-background"]),
    ("holmd", &[BASE, CELLS, "holm-node"]),
    ("holm-sim", &[BASE, AGENT, CELLS, OPS]),
    ("holm-jepsen", &["holm-api", HARNESS, TESTING]),
    ("holm-harness", &["holm-api", TESTING]),
    ("holm-testing", &[]),
    ("holm-manual", &[]),
    (
        "holm",
        &[
            "holm-api",
            "holm-site-file",
            "holm-check",
            "holm-backup",
            "holm-http-client",
            "holm-macros",
            "holm-release",
            "holm-restic",
            "holm-store",
            "holm-trust",
        ],
    ),
    ("xtask", &[HARNESS, "holm-release", "holm-screen"]),
    ("xtask-launcher", &[]),
];
const BASE: &str = "holm-node-base";
const AGENT: &str = "holm-node-agent";
const CELLS: &str = "holm-node-cells";
const OPS: &str = "holm-node-ops";
const SERVER: &str = "holm-node-server";
/// Every crate of the daemon, and its simulation, may also depend on these.
const BELOW_NODE: &[&str] = &[
    "holm-macros",
    "holm-model",
    "holm-api",
    "holm-backup",
    "holm-site-file",
    "holm-check",
    "holm-guest-files",
    "holm-http-client",
    "holm-release",
    "holm-restic",
    "holm-store",
    "holm-net",
    "holm-oidc",
    "holm-trust",
    "holm-raft-shipped",
    "holm-sched",
    "holm-vmm",
    "holm-wording",
];

/// The crate that starts daemons for the tests of any crate.
const HARNESS: &str = "holm-harness";
/// The crate with the waits and skips for the tests of any crate.
const TESTING: &str = "holm-testing";
/// The crate that reads the manual for the tests of any crate.
const MANUAL: &str = "holm-manual";
/// The crate that words refusals for the tests of any crate.
const WORDING: &str = "holm-wording";

/// Features that plant bugs, or replace the host by a simulation.
const PLANTED: &[&str] = &["planted", "planted-faults", "simulation"];
/// The simulation, which is not shipped, needs the last of these features.
const SIMULATION: (&str, &str) = ("holm-raft-sim", "simulation");

/// The used part of the output of `cargo metadata`.
#[derive(Debug, Deserialize)]
struct Metadata {
    packages: Vec<Package>,
    workspace_root: PathBuf,
}

#[derive(Debug, Deserialize)]
struct Package {
    name: String,
    dependencies: Vec<Dependency>,
    #[serde(default)]
    features: BTreeMap<String, Vec<String>>,
    targets: Vec<disabled_tests::Target>,
    manifest_path: PathBuf,
}

#[derive(Debug, Deserialize)]
struct Dependency {
    name: String,
    /// Kind of the dependency: `dev`, `build`, or null for a normal one.
    kind: Option<String>,
    #[serde(default)]
    features: Vec<String>,
}

/// A fault in the graph of dependencies.
#[derive(Debug, PartialEq, Eq)]
enum Fault {
    Forbidden { from: String, to: String, kind: String },
    Unknown { package: String },
    Planted { package: String },
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Forbidden { from, to, kind } => {
                let allowed = allowed(from).filter(|to| !to.is_empty()).map(|to| to.join(", "));
                let allowed = allowed.unwrap_or_else(|| "no crate of the workspace".to_owned());
                write!(f, "forbidden: {from} → {to} ({kind} dependency); {from} may depend on {allowed}")
            }
            Self::Planted { package } => {
                write!(f, "planted: {package} turns bugs on that only a test suite may ask for")
            }
            Self::Unknown { package } => {
                write!(
                    f,
                    "unknown: {package} has no line in the table of allowed arrows; add one in check_deps.rs"
                )
            }
        }
    }
}

/// Checks the workspace this is run in.
///
/// # Errors
/// When an arrow is forbidden; each is printed.
pub fn run() -> anyhow::Result<()> {
    let output = workspace::cargo(&["metadata", "--no-deps", "--format-version", "1"])
        .output()
        .context("cannot run cargo metadata")?;
    if !output.status.success() {
        bail!("cargo metadata failed: {}", String::from_utf8_lossy(&output.stderr).trim());
    }
    let metadata: Metadata =
        serde_json::from_slice(&output.stdout).context("cargo metadata is not as expected")?;
    let faults = faults(&metadata);
    let between: Vec<String> = faults.iter().map(ToString::to_string).collect();
    let inside = layers::check(&metadata.workspace_root)?;
    let mut inside: Vec<String> = inside.iter().map(ToString::to_string).collect();
    inside.extend(cycles::check(&metadata.workspace_root)?);
    inside.extend(http_clients::check(&metadata)?);
    inside.extend(polling::check(&metadata.workspace_root)?);
    inside.extend(removals::check(&metadata.workspace_root)?);
    let targets: Vec<_> = metadata.packages.iter().flat_map(|package| &package.targets).collect();
    inside.extend(disabled_tests::check(&metadata.workspace_root, &targets)?);
    let forbidden = [between, inside].concat();
    forbidden.iter().for_each(|fault| eprintln!("{fault}"));
    if !forbidden.is_empty() {
        bail!("{} dependencies, calls or tests in the workspace are not allowed", forbidden.len());
    }
    println!(
        "check-deps: {} crates, every arrow between and inside them is allowed",
        metadata.packages.len()
    );
    Ok(())
}

fn allowed(from: &str) -> Option<Vec<&'static str>> {
    let (_, own) = ALLOWED.iter().find(|(name, _)| *name == from)?;
    let is_daemon = from == BASE || own.contains(&BASE);
    Some([*own, if is_daemon { BELOW_NODE } else { &[] }].concat())
}

fn faults(metadata: &Metadata) -> Vec<Fault> {
    let members: BTreeMap<&str, &Package> = metadata.packages.iter().map(|p| (p.name.as_str(), p)).collect();
    let mut faults = Vec::new();
    for package in members.values() {
        if plants(package) {
            faults.push(Fault::Planted { package: package.name.clone() });
        }
        let Some(allowed) = allowed(&package.name) else {
            faults.push(Fault::Unknown { package: package.name.clone() });
            continue;
        };
        // A crate may name itself, to build its tests with other features.
        let arrows = package.dependencies.iter().filter(|to| {
            members.contains_key(to.name.as_str())
                && to.name != package.name
                && !([HARNESS, TESTING, MANUAL].contains(&to.name.as_str())
                    && to.kind.as_deref() == Some("dev"))
                && !(to.name == WORDING && to.kind.as_deref() == Some("dev"))
                && !allowed.contains(&to.name.as_str())
        });
        faults.extend(arrows.map(|to| Fault::Forbidden {
            from: package.name.clone(),
            to: to.name.clone(),
            kind: to.kind.clone().unwrap_or_else(|| "normal".to_owned()),
        }));
    }
    faults
}

/// Whether a build of this package has planted bugs without asking for them.
fn plants(package: &Package) -> bool {
    let is_planted = |feature: &String| {
        let name = feature.rsplit('/').next().unwrap_or(feature);
        PLANTED.contains(&name) && SIMULATION != (&package.name, name)
    };
    let by_default = package.features.get("default").is_some_and(|features| features.iter().any(is_planted));
    let normal = package.dependencies.iter().filter(|dependency| dependency.kind.is_none());
    by_default || normal.flat_map(|dependency| &dependency.features).any(is_planted)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn graph(arrows: &[(&str, &str, Option<&str>)]) -> Metadata {
        let mut packages: Vec<Package> = ALLOWED
            .iter()
            .map(|(name, _)| Package {
                name: (*name).to_owned(),
                dependencies: Vec::new(),
                features: BTreeMap::new(),
                targets: Vec::new(),
                manifest_path: PathBuf::new(),
            })
            .collect();
        for (from, to, kind) in arrows {
            let kind = kind.map(str::to_owned);
            let dependency = Dependency { name: (*to).to_owned(), kind, features: Vec::new() };
            match packages.iter_mut().find(|package| package.name == *from) {
                Some(package) => package.dependencies.push(dependency),
                None => packages.push(Package {
                    name: (*from).to_owned(),
                    dependencies: vec![dependency],
                    features: BTreeMap::new(),
                    targets: Vec::new(),
                    manifest_path: PathBuf::new(),
                }),
            }
        }
        Metadata { packages, workspace_root: PathBuf::new() }
    }

    fn said(arrows: &[(&str, &str, Option<&str>)]) -> Vec<String> {
        faults(&graph(arrows)).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn the_arrows_of_the_design_are_allowed() {
        let arrows: Vec<_> =
            ALLOWED.iter().flat_map(|(from, to)| to.iter().map(move |to| (*from, *to, None))).collect();
        assert_eq!(said(&arrows), [""; 0]);
    }

    #[test]
    fn the_forbidden_arrows_of_the_design_are_each_named() {
        for (from, to) in [
            ("holm-sched", "holm-raft"),
            ("holm-raft", "holm-sched"),
            ("holm-vmm", "holm-raft"),
            ("holm", "holm-node"),
            ("holm", "holm-model"),
            ("holm-api", "holm-node"),
            ("holm-model", "holm-api"),
            ("xtask", "holm-api"),
            ("holm-node", "holm-jepsen"),
        ] {
            let said = said(&[(from, to, None)]);
            assert_eq!(said.len(), 1, "{from} → {to}");
            assert!(
                said[0].starts_with(&format!("forbidden: {from} → {to} (normal dependency)")),
                "{said:?}"
            );
        }
    }

    #[test]
    fn a_development_dependency_counts_and_the_message_says_what_is_allowed() {
        let arrows = [("holm-sched", "holm-raft", Some("dev")), ("holm-model", "holm-sched", Some("dev"))];
        let expected = [
            "forbidden: holm-model → holm-sched (dev dependency); holm-model may depend on holm-model-values",
            "forbidden: holm-sched → holm-raft (dev dependency); holm-sched may depend on holm-model, holm-wording",
        ];
        assert_eq!(said(&arrows), expected);
    }

    #[test]
    fn a_crate_without_a_line_in_the_table_is_a_fault() {
        let expected =
            ["unknown: holm-new has no line in the table of allowed arrows; add one in check_deps.rs"];
        assert_eq!(said(&[("holm-new", "holm-model", None)]), expected);
    }

    #[test]
    fn crates_from_elsewhere_and_a_crate_itself_do_not_matter() {
        assert_eq!(said(&[("holm-sched", "serde", None), ("holm-raft", "holm-raft", Some("dev"))]), [""; 0]);
    }

    #[test]
    fn only_tests_enable_the_features_that_plant_bugs() {
        let planted = |kind: Option<&str>, feature: &str| Package {
            name: "holm-node".to_owned(),
            dependencies: vec![Dependency {
                name: "holm-model".to_owned(),
                kind: kind.map(str::to_owned),
                features: vec![feature.to_owned()],
            }],
            features: BTreeMap::new(),
            targets: Vec::new(),
            manifest_path: PathBuf::new(),
        };
        assert!(plants(&planted(None, "planted")));
        assert!(plants(&planted(None, "simulation")));
        let simulation = |feature| Package { name: "holm-raft-sim".to_owned(), ..planted(None, feature) };
        assert!(!plants(&simulation("simulation")));
        assert!(plants(&simulation("planted-faults")));
        assert!(!plants(&planted(Some("dev"), "planted-faults")));
        assert!(!plants(&planted(None, "other")));
        let default = |feature: &str| Package {
            features: BTreeMap::from([("default".to_owned(), vec![feature.to_owned()])]),
            ..planted(None, "other")
        };
        assert!(plants(&default("holm-model/planted")));
        assert!(!plants(&default("tls")));
    }
}
