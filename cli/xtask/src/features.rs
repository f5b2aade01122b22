//! Part of `cargo xtask check-deps`: the shipped crates, and their direct dependencies, must have the same features in
//! a build of the whole workspace as in a release. So tests run the code that users run, without hooks that only
//! simulations want, and a release does not lack a feature that only a test's dependency turned on.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::bail;

use crate::process;
use crate::workspace::{self, SHIPPED};

/// Compares the features of both builds.
///
/// # Errors
/// When they differ; each difference is printed.
pub fn run() -> anyhow::Result<()> {
    let tree = |selection: &[&str], edges: &str| {
        let format = ["tree", "--prefix", "depth", "--format", " {p}|{f}", "--edges", edges];
        process::capture(&mut workspace::cargo(&[&format, selection].concat()))
    };
    let shipped = named(&tree(&SHIPPED, "normal,build")?);
    let with_tests = tree(&["--workspace"], "normal,build,dev")?;
    let twice = compiled_twice(&tree(&["--workspace"], "normal,build")?, &with_tests);
    if !twice.is_empty() {
        bail!(
            "tests turn on more features of {}, so the demo and the tests would each compile it. Add it with those \
             features to the dependencies of xtask",
            twice.join(", ")
        );
    }
    let tested = named(&with_tests);
    let differences = differences(&shipped, &tested);
    differences.iter().for_each(|difference| eprintln!("{difference}"));
    if !differences.is_empty() {
        bail!("{} crates have other features in tests than in a release", differences.len());
    }
    println!("check-deps: {} crates have the same features in tests and in a release", shipped.len());
    Ok(())
}

/// The packages of the tree `programs` that the tree `with_tests` has only with other features.
fn compiled_twice(programs: &str, with_tests: &str) -> Vec<String> {
    let units = |tree: &str| -> BTreeSet<String> {
        tree.lines()
            .filter_map(|line| Some(line.split_once(' ')?.1.trim_end_matches(" (*)").to_owned()))
            .collect()
    };
    let (programs, with_tests) = (units(programs), units(with_tests));
    let changed = programs.difference(&with_tests).filter_map(|unit| unit.split('|').next());
    changed.map(str::to_owned).collect()
}

/// Features of the workspace's own crates and of their direct dependencies, by name and version. Each line of `tree` has
/// the depth, the package, and its features; packages of the workspace have a path.
fn named(tree: &str) -> BTreeMap<String, String> {
    let mut found = BTreeMap::new();
    let mut ours_at = Vec::new();
    for line in tree.lines() {
        let Some((depth, rest)) = line.split_once(' ') else { continue };
        let (Ok(depth), Some((package, features))) = (depth.parse::<usize>(), rest.split_once('|')) else {
            continue;
        };
        let is_ours = package.contains(" (/");
        ours_at.truncate(depth);
        if is_ours || ours_at.last() == Some(&true) {
            let features = features.trim_end_matches(" (*)");
            found.insert(package.replace(" (proc-macro)", ""), features.to_owned());
        }
        ours_at.push(is_ours);
    }
    found
}

fn differences(shipped: &BTreeMap<String, String>, tested: &BTreeMap<String, String>) -> Vec<String> {
    let differs = |(package, released): (&String, &String)| {
        let tested = tested.get(package).filter(|tested| *tested != released)?;
        Some(format!("{package} has the features `{tested}` in tests and `{released}` in a release"))
    };
    shipped.iter().filter_map(differs).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_direct_dependencies_of_the_workspace_are_compared() {
        let tree = "0 holm v0.1.0 (/w/cli)|\n1 uuid v1.0.0|v4,v5\n2 rand v0.9.0|std\n1 holm-api v0.1.0 (/w/api)|\n\
                    2 serde v1.0.0|derive (*)\n";
        let named = named(tree);
        let names: Vec<_> = named.keys().map(String::as_str).collect();
        assert_eq!(
            names,
            ["holm v0.1.0 (/w/cli)", "holm-api v0.1.0 (/w/api)", "serde v1.0.0", "uuid v1.0.0"]
        );
        assert_eq!(named["serde v1.0.0"], "derive");
    }

    #[test]
    fn indirect_dependency_with_more_features_in_tests_is_named() {
        let programs = "0 holm v0.1.0 (/w/cli)|\n1 uuid v1.0.0|v4\n2 rand v0.9.0|std\n";
        let with_tests =
            "0 holm v0.1.0 (/w/cli)|\n1 uuid v1.0.0|v4 (*)\n2 rand v0.9.0|os,std\n1 insta v1.0.0|\n";
        assert_eq!(compiled_twice(programs, with_tests), ["rand v0.9.0"]);
    }

    #[test]
    fn a_feature_that_only_tests_turn_on_is_named() {
        let with = |features: &str| BTreeMap::from([("uuid v1.0.0".to_owned(), features.to_owned())]);
        let expected = ["uuid v1.0.0 has the features `v4,v7` in tests and `v4` in a release"];
        assert_eq!(differences(&with("v4"), &with("v4,v7")), expected);
        assert_eq!(differences(&with("v4"), &with("v4")), [""; 0]);
    }
}
