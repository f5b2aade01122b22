//! Finds tests in targets with `test = false`. Cargo neither runs such tests nor warns about them.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};
use proc_macro2::{Delimiter, TokenStream, TokenTree};
use serde::Deserialize;

/// A target in the output of `cargo metadata`.
#[derive(Debug, Deserialize)]
pub struct Target {
    name: String,
    src_path: PathBuf,
    test: bool,
}

/// The file and the line of a test.
type Location = (PathBuf, usize);

/// Returns a message for each test that never runs.
///
/// # Errors
/// When a source file cannot be read.
pub fn check(workspace: &Path, targets: &[&Target]) -> anyhow::Result<Vec<String>> {
    let root = |target: &Target| {
        target.src_path.canonicalize().with_context(|| format!("find {}", target.src_path.display()))
    };
    // Targets can share their source. For example, `holm-raft` runs the tests of `holm-raft-shipped`.
    let tested = targets.iter().filter(|target| target.test).map(|target| root(target));
    let tested = tested.collect::<anyhow::Result<BTreeSet<_>>>()?;
    let mut messages = Vec::new();
    for target in targets {
        if tested.contains(&root(target)?) {
            continue;
        }
        for (file, line) in tests_in_file(&target.src_path, &target.src_path.with_file_name(""))? {
            messages.push(format!(
                "{}:{line}: this test never runs, because `{}` has `test = false`. Move it to a program in `tests/`",
                file.strip_prefix(workspace).unwrap_or(&file).display(),
                target.name
            ));
        }
    }
    Ok(messages)
}

/// The tests in `file` and in its modules, whose files are in `folder`.
fn tests_in_file(file: &Path, folder: &Path) -> anyhow::Result<Vec<Location>> {
    let source = std::fs::read_to_string(file).with_context(|| format!("read {}", file.display()))?;
    let tokens =
        source.parse().map_err(|error| anyhow!("{}: cannot be read as Rust: {error}", file.display()))?;
    tests_in(tokens, file, folder)
}

fn tests_in(tokens: TokenStream, file: &Path, folder: &Path) -> anyhow::Result<Vec<Location>> {
    use TokenTree::{Group, Ident, Literal, Punct};

    let tokens: Vec<TokenTree> = tokens.into_iter().collect();
    let (mut found, mut explicit_path) = (Vec::new(), None);
    for end in 1..=tokens.len() {
        match &tokens[..end] {
            [.., Punct(sign), Group(attribute)]
                if sign.as_char() == '#' && attribute.delimiter() == Delimiter::Bracket =>
            {
                match &attribute.stream().into_iter().collect::<Vec<_>>()[..] {
                    [.., Ident(name)] | [.., Ident(name), Group(_)] if name == "test" => {
                        found.push((file.to_owned(), name.span().start().line));
                    }
                    [Ident(name), _, Literal(path)] if name == "path" => {
                        explicit_path = Some(file.with_file_name(path.to_string().trim_matches('"')));
                    }
                    _ => {}
                }
            }
            [.., Ident(word), Ident(name), body] if word == "mod" => {
                let folder = folder.join(name.to_string());
                found.extend(match (body, explicit_path.take()) {
                    (Group(body), _) => tests_in(body.stream(), file, &folder)?,
                    (_, Some(path)) => tests_in_file(&path, &path.with_file_name(""))?,
                    _ if folder.join("mod.rs").is_file() => tests_in_file(&folder.join("mod.rs"), &folder)?,
                    _ => tests_in_file(&folder.with_extension("rs"), &folder)?,
                });
            }
            [.., Group(group)] => found.extend(tests_in(group.stream(), file, folder)?),
            _ => {}
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The locations in the messages. Each target has its root file and its value of `test`.
    fn refused(files: &[(&str, &str)], targets: &[(&str, bool)]) -> Vec<String> {
        let workspace = tempfile::tempdir().unwrap();
        for (name, source) in files {
            let path = workspace.path().join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, source).unwrap();
        }
        let target = |&(root, test): &(&str, bool)| Target {
            name: "shop".to_owned(),
            src_path: workspace.path().join(root),
            test,
        };
        let targets: Vec<Target> = targets.iter().map(target).collect();
        let messages = check(workspace.path(), &targets.iter().collect::<Vec<_>>()).unwrap();
        messages.iter().map(|message| message.split_once(": ").unwrap().0.to_owned()).collect()
    }

    #[test]
    fn tests_are_found_in_every_kind_of_module() {
        let files = [
            ("lib.rs", "mod a;\n#[cfg(test)]\nmod tests { #[test] fn t() {} }"),
            ("a.rs", "#[path = \"other.rs\"] mod b; pub mod c { mod d; }"),
            ("other.rs", "#[tokio::test(start_paused = true)] async fn t() {}"),
            ("a/c/d/mod.rs", "// #[test]\nproptest! { #[test] fn t() {} }"),
        ];
        assert_eq!(refused(&files, &[("lib.rs", false)]), ["other.rs:1", "a/c/d/mod.rs:2", "lib.rs:3"]);
    }

    #[test]
    fn tests_that_another_target_runs_are_allowed() {
        let files = [("src/lib.rs", "#[test] fn t() {}"), ("src/main.rs", "fn main() {}")];
        let targets = [("src/lib.rs", true), ("src/../src/lib.rs", false), ("src/main.rs", false)];
        assert_eq!(refused(&files, &targets), [""; 0]);
    }
}
