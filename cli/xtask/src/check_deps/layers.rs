//! Checks that each module of a crate imports only from lower layers, so that each layer can be read without the ones above it.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use anyhow::Context;

use super::paths;
use super::plans::{PLANS, Plan};

/// A violation of the table of layers.
#[derive(Debug, PartialEq, Eq)]
pub enum Fault {
    NotLower {
        file: PathBuf,
        line: usize,
        from: &'static str,
        to: &'static str,
    },
    /// A file, or something that a file imports, is in no layer.
    NoLayer {
        file: PathBuf,
        line: usize,
        path: String,
    },
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotLower { file, line, from, to } => write!(
                f,
                "{}:{line}: `{from}` imports from `{to}`, which is not in a lower layer. Move the shared code into a lower layer",
                file.display()
            ),
            Self::NoLayer { file, line, path } => write!(
                f,
                "{}:{line}: `{path}` is in no layer. Import it from the module that defines it, or add that module to \
                 check_deps/plans.rs",
                file.display()
            ),
        }
    }
}

/// The number of imports from one module to another.
type ImportCounts = BTreeMap<(&'static str, &'static str), usize>;

/// Checks the layers of all crates below `workspace`, and prints the imports between their modules.
///
/// # Errors
/// When a source file cannot be read.
pub fn check(workspace: &Path) -> anyhow::Result<Vec<Fault>> {
    let mut faults = Vec::new();
    for plan in PLANS {
        let counts = plan.check(workspace, &mut faults)?;
        let counts: Vec<String> =
            counts.iter().map(|((from, to), imports)| format!("{from} → {to} ({imports})")).collect();
        println!("check-deps: {}: {}", plan.folder, counts.join(", "));
    }
    Ok(faults)
}

impl Plan {
    fn check(&self, workspace: &Path, faults: &mut Vec<Fault>) -> anyhow::Result<ImportCounts> {
        let (root, mut counts) = (workspace.join(self.folder), ImportCounts::new());
        for file in sources(&root)? {
            let source =
                std::fs::read_to_string(&file).with_context(|| format!("read {}", file.display()))?;
            let below = file.strip_prefix(&root)?;
            // Each program there is a crate of its own.
            if below.starts_with("bin") {
                continue;
            }
            let module = self.module_of(below);
            let file = file.strip_prefix(workspace)?;
            self.check_file(file, &module, &source, faults, &mut counts)?;
        }
        Ok(counts)
    }

    fn check_file(
        &self,
        file: &Path,
        module: &[String],
        source: &str,
        faults: &mut Vec<Fault>,
        counts: &mut ImportCounts,
    ) -> anyhow::Result<()> {
        // The root and its tests are above all layers.
        if module.first().is_none_or(|name| name.ends_with("_tests")) {
            return Ok(());
        }
        let no_layer =
            |line, path: &[String]| Fault::NoLayer { file: file.to_owned(), line, path: path.join("::") };
        let Some((from, layer)) = self.entry_of(module) else {
            faults.push(no_layer(1, module));
            return Ok(());
        };
        let references = paths::references(source, module)
            .map_err(|error| anyhow::anyhow!("{}: cannot be read as Rust: {error}", file.display()))?;
        for paths::Reference { line, path } in references {
            let Some((to, other_layer)) = self.entry_of(&path) else {
                faults.push(no_layer(line, &path));
                continue;
            };
            if to == from {
                continue;
            }
            *counts.entry((from, to)).or_default() += 1;
            if other_layer >= layer {
                faults.push(Fault::NotLower { file: file.to_owned(), line, from, to });
            }
        }
        Ok(())
    }

    /// The module of a file, by its path below the folder.
    fn module_of(&self, file: &Path) -> Vec<String> {
        let words = file.with_extension("");
        let words = words.iter().map(|word| word.to_string_lossy().into_owned());
        let is_root = |word: &String| matches!(word.as_str(), "lib" | "main" | "mod");
        words.filter(|word| !is_root(word)).collect()
    }

    /// The entry of the plan that contains a path, and its layer.
    fn entry_of(&self, path: &[String]) -> Option<(&'static str, usize)> {
        let is_in = |entry: &str| {
            let words: Vec<&str> = entry.split('/').collect();
            path.len() >= words.len() && path.iter().zip(&words).all(|(a, b)| a == b)
        };
        let layers = self.layers.iter().enumerate();
        let entries = layers.flat_map(|(layer, entries)| entries.iter().map(move |entry| (*entry, layer)));
        entries.filter(|(entry, _)| is_in(entry)).max_by_key(|(entry, _)| entry.len())
    }
}

/// Every Rust file below `folder`, by name.
pub fn sources(folder: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    let entries = std::fs::read_dir(folder).with_context(|| format!("list {}", folder.display()))?;
    for entry in entries {
        let path = entry?.path();
        if path.is_dir() {
            files.extend(sources(&path)?);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLAN: Plan =
        Plan { folder: "sample/src", layers: &[&["server"], &["images", "vms"], &["vms/console"]] };

    fn faults(file: &str, source: &str) -> Vec<String> {
        let (mut faults, mut counts) = (Vec::new(), ImportCounts::new());
        let module = PLAN.module_of(Path::new(file));
        PLAN.check_file(Path::new(file), &module, source, &mut faults, &mut counts).expect("it is Rust");
        faults.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn import_from_a_higher_layer_is_reported_with_file_and_line() {
        let planted = "use crate::server::page;\n\nfn list() { crate::vms::count() }\n";
        let expected = "server/page.rs:3: `server` imports from `vms`, which is not in a lower layer. Move the shared \
                        code into a lower layer";
        assert_eq!(faults("server/page.rs", planted), [expected]);
    }

    #[test]
    fn imports_from_lower_layers_and_from_outside_are_allowed() {
        assert_eq!(faults("vms/list.rs", "use crate::server::page;\nuse holm_node_agent::Agent;"), [""; 0]);
        assert_eq!(faults("vms/console.rs", "use super::list;\nuse crate::vms::console::tty;"), [""; 0]);
    }

    #[test]
    fn a_path_through_the_root_hides_its_layer_and_is_reported() {
        let expected = "vms.rs:1: `Page` is in no layer. Import it from the module that defines it, or add that \
                        module to check_deps/plans.rs";
        assert_eq!(faults("vms.rs", "use crate::Page;"), [expected]);
    }

    #[test]
    fn tests_of_the_root_may_import_everything() {
        assert_eq!(faults("route_tests.rs", "use super::{routes, vms};"), [""; 0]);
    }

    #[test]
    fn an_import_from_the_same_layer_is_reported() {
        let faults = faults("vms.rs", "use crate::images::Image;");
        assert!(faults[0].contains("`vms` imports from `images`"), "{faults:?}");
    }
}
