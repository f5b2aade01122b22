//! Finds import cycles between single files. The layers rule them out only between folders.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::Context;

use super::layers::sources;
use super::paths;

/// The crates of the daemon below `node/`, whose files must not form a cycle.
pub const DAEMON: [&str; 9] =
    ["base", "agent", "cells", "ops", "server", "openstack", "rest", "background", "daemon"];

/// The source of each module, by its path.
type Modules = BTreeMap<Vec<String>, String>;

/// Returns a message for each cycle in the daemon.
///
/// # Errors
/// When a source file cannot be read.
pub fn check(workspace: &Path) -> anyhow::Result<Vec<String>> {
    let each: anyhow::Result<Vec<_>> =
        DAEMON.iter().map(|name| check_crate(&workspace.join(format!("node/{name}/src")))).collect();
    Ok(each?.concat())
}

fn check_crate(root: &Path) -> anyhow::Result<Vec<String>> {
    let mut modules = Modules::new();
    for file in sources(root)? {
        let name = file.strip_prefix(root)?.with_extension("");
        let module: Vec<String> = name.iter().map(|word| word.to_string_lossy().into_owned()).collect();
        if !module.iter().any(|word| word.ends_with("tests")) {
            modules.insert(
                module,
                std::fs::read_to_string(&file).with_context(|| format!("read {}", file.display()))?,
            );
        }
    }
    let message =
        |cycle| format!("{}: import cycle {cycle}. Move the shared code into its own file", root.display());
    Ok(cycles(&modules)?.into_iter().map(message).collect())
}

fn cycles(modules: &Modules) -> anyhow::Result<Vec<String>> {
    let mut imports = BTreeMap::new();
    for (module, source) in modules {
        imports.insert(module.join("::"), imports_of(module, source, modules)?);
    }
    let (mut visited, mut found) = (BTreeSet::new(), Vec::new());
    for module in imports.keys() {
        visit(module, &imports, &mut Vec::new(), &mut visited, &mut found);
    }
    Ok(found)
}

/// The other files that `module` refers to.
fn imports_of(module: &[String], source: &str, modules: &Modules) -> anyhow::Result<BTreeSet<String>> {
    let references = paths::references(source, module)
        .map_err(|error| anyhow::anyhow!("{}: cannot be read as Rust: {error}", module.join("::")))?;
    let file_of =
        |path: &[String]| modules.keys().filter(|file| path.starts_with(file)).max_by_key(|file| file.len());
    let named = references.iter().filter_map(|reference| file_of(&reference.path));
    // A parent can refer to its children without `self::`.
    let is_used_child = |file: &&Vec<String>| {
        file.split_last()
            .is_some_and(|(name, parent)| parent == module && source.contains(&format!("{name}::")))
    };
    let files = named.chain(modules.keys().filter(is_used_child));
    Ok(files.filter(|file| *file != module).map(|file| file.join("::")).collect())
}

fn visit<'a>(
    module: &'a str,
    imports: &'a BTreeMap<String, BTreeSet<String>>,
    path: &mut Vec<&'a str>,
    visited: &mut BTreeSet<&'a str>,
    found: &mut Vec<String>,
) {
    if let Some(start) = path.iter().position(|earlier| *earlier == module) {
        found.push(format!("{} → {module}", path[start..].join(" → ")));
    } else if visited.insert(module) {
        path.push(module);
        for next in &imports[module] {
            visit(next, imports, path, visited, found);
        }
        path.pop();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(files: &[(&str, &str)]) -> Vec<String> {
        let path = |name: &str| name.split('/').map(str::to_owned).collect();
        cycles(&files.iter().map(|(name, source)| (path(name), (*source).to_owned())).collect())
            .expect("it is Rust")
    }

    #[test]
    fn cycle_through_a_parent_module_is_reported() {
        let files =
            [("a", "mod b; fn f() { b::g() }"), ("a/b", "use crate::c::C;"), ("c", "use crate::a::A;")];
        assert_eq!(found(&files), ["a → a::b → c → a"]);
    }

    #[test]
    fn shared_import_is_not_a_cycle() {
        let files = [("a", "use crate::{b::B, c::C};"), ("b", "use super::c::C;"), ("c", "use self::C::*;")];
        assert_eq!(found(&files), [""; 0]);
    }
}
