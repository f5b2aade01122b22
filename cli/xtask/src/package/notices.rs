//! The licence notices of the crates that are linked into `holm` and `holmd`, collected from their published sources.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use serde::Deserialize;

use crate::process;
use crate::workspace::{self, SHIPPED};

/// A file whose name begins with one of these, in any case, is a notice.
const NAMES: [&str; 6] = ["license", "licence", "unlicense", "copying", "copyright", "notice"];
/// `cargo deny` allows no other source of crates.
const REGISTRY: &str = "https://crates.io/api/v1/crates";

#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Package>,
}

#[derive(Deserialize)]
struct Package {
    name: String,
    version: String,
    license: Option<String>,
    authors: Vec<String>,
    repository: Option<String>,
    /// Absent for the crates of this workspace.
    source: Option<String>,
    manifest_path: PathBuf,
}

/// One text with the licence and the notices of every dependency.
///
/// # Errors
/// When cargo fails, or a dependency states no licence.
pub fn of_dependencies() -> anyhow::Result<String> {
    let tree = ["tree", "--prefix", "none", "--format", "{p}", "--edges", "normal,no-proc-macro"];
    let tree = process::capture(&mut workspace::cargo(&[&tree[..], &SHIPPED].concat()))?;
    let linked: BTreeSet<Vec<&str>> = tree.lines().map(|line| line.split(' ').take(2).collect()).collect();
    let metadata = ["metadata", "--format-version", "1", "--filter-platform", "host-tuple"];
    let metadata = process::capture(&mut workspace::cargo(&metadata))?;
    let Metadata { mut packages } =
        serde_json::from_str(&metadata).context("cannot read `cargo metadata`")?;
    packages.retain(|package| {
        package.source.is_some() && linked.contains(&vec![&*package.name, &format!("v{}", package.version)])
    });
    render(&packages)
}

/// The notices of the Rust standard library, as the toolchain provides them in HTML.
///
/// # Errors
/// When the toolchain lacks the file.
pub fn of_standard_library() -> anyhow::Result<Vec<u8>> {
    let sysroot = process::capture(std::process::Command::new("rustc").args(["--print", "sysroot"]))?;
    let file = Path::new(sysroot.trim()).join("share/doc/rust/COPYRIGHT-library.html");
    fs::read(&file).with_context(|| {
        format!(
            "cannot read the standard library's notices in {}: use a toolchain from rustup",
            file.display()
        )
    })
}

/// Lists the packages, and then each distinct notice once, with the files that contain it.
fn render(packages: &[Package]) -> anyhow::Result<String> {
    let mut list = String::from("The programs holm and holmd contain these Rust crates.\n\n");
    let mut files_by_text: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for package in packages {
        let name = format!("{} {}", package.name, package.version);
        let folder = package.manifest_path.parent().context("a manifest is in a folder")?;
        let files = notices_below(folder).with_context(|| format!("cannot search {}", folder.display()))?;
        ensure!(
            package.license.is_some() || !files.is_empty(),
            "the dependency {name} states no licence, so it cannot be distributed"
        );
        list += &format!("{name}: {}\n", package.license.as_deref().unwrap_or("see its notice"));
        // The MPL requires that recipients of a program learn where to get the source.
        if package.license.as_deref().is_some_and(|license| license.contains("MPL-")) {
            let Package { name, version, .. } = package;
            list += &format!("    Its unchanged source: {REGISTRY}/{name}/{version}/download\n");
        }
        if files.is_empty() {
            list += "    Its published source contains no licence file.\n";
            list.extend(package.authors.iter().map(|author| format!("    Author: {author}\n")));
            list.extend(package.repository.iter().map(|address| format!("    Source: {address}\n")));
        }
        for file in files {
            let text = String::from_utf8_lossy(&fs::read(&file)?).trim().to_owned();
            files_by_text
                .entry(text)
                .or_default()
                .push(format!("{name}, {}", file.strip_prefix(folder)?.display()));
        }
    }
    let rule = "=".repeat(79);
    list.extend(
        files_by_text
            .iter()
            .map(|(text, files)| format!("\n{rule}\n{}\n{rule}\n\n{text}\n", files.join("\n"))),
    );
    Ok(list)
}

/// Searches subfolders too, because crates that bundle C libraries keep those licences with the bundled source.
fn notices_below(folder: &Path) -> std::io::Result<BTreeSet<PathBuf>> {
    let mut found = BTreeSet::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().to_lowercase();
        if entry.file_type()?.is_dir() {
            if !name.starts_with('.') {
                found.extend(notices_below(&entry.path())?);
            }
        } else if NAMES.iter().any(|notice| name.starts_with(notice)) && !name.ends_with(".rs") {
            found.insert(entry.path());
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn package(root: &Path, name: &str, license: Option<&str>, files: &[(&str, &str)]) -> Package {
        let folder = root.join(name);
        fs::create_dir(&folder).unwrap();
        for (file, text) in files {
            fs::create_dir_all(folder.join(file).parent().unwrap()).unwrap();
            fs::write(folder.join(file), text).unwrap();
        }
        Package {
            name: name.into(),
            version: "1.0.0".into(),
            license: license.map(Into::into),
            authors: vec!["Anna".into()],
            repository: None,
            source: None,
            manifest_path: folder.join("Cargo.toml"),
        }
    }

    #[test]
    fn every_notice_appears_once_with_its_crates() {
        let root = tempfile::tempdir().unwrap();
        let bundling =
            [("LICENSE-MIT", "same terms"), ("c/COPYING", "bundled terms"), (".github/license.yml", "jobs")];
        let text = render(&[
            package(root.path(), "a", Some("MIT"), &bundling),
            package(root.path(), "b", Some("MIT"), &[("Licence.txt", "same terms\n")]),
            package(root.path(), "c", Some("ISC"), &[]),
        ])
        .unwrap();
        assert_eq!(["same terms", "bundled terms", "jobs"].map(|part| text.matches(part).count()), [1, 1, 0]);
        assert!(text.contains("a 1.0.0, LICENSE-MIT\nb 1.0.0, Licence.txt\n"), "{text}");
        assert!(text.contains(
            "c 1.0.0: ISC\n    Its published source contains no licence file.\n    Author: Anna\n"
        ));
    }

    #[test]
    fn crate_under_the_mpl_points_to_its_source() {
        let root = tempfile::tempdir().unwrap();
        let packages = [("a", "MPL-2.0+"), ("b", "MIT")]
            .map(|(name, license)| package(root.path(), name, Some(license), &[("LICENSE", "terms")]));
        let text = render(&packages).unwrap();
        let expected = "source: https://crates.io/api/v1/crates/a/1.0.0/download\nb 1.0.0: MIT\n\n";
        assert!(text.contains(expected), "{text}");
    }

    #[test]
    fn dependency_without_a_licence_is_refused() {
        let root = tempfile::tempdir().unwrap();
        let error = render(&[package(root.path(), "a", None, &[])]).unwrap_err();
        assert_eq!(
            error.to_string(),
            "the dependency a 1.0.0 states no licence, so it cannot be distributed"
        );
    }
}
