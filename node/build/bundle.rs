//! Runs npm on a copy of the page's sources, so that the build writes nothing into the source tree.

use std::fs::{self, File};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::Path;
use std::process::{Command, Stdio};

use crate::Result;
use crate::files::{self, Files};

/// Entries of the page's folder that the bundle does not depend on.
const NOT_SOURCES: [&str; 4] = ["node_modules", "dist", "generated", "e2e"];
/// The files that decide which packages are installed.
const PACKAGE_FILES: [&str; 3] = ["package.json", "package-lock.json", ".npmrc"];
const COMPRESS: &str = include_str!("compress.mjs");
/// Number of lines of a failed command's output that are shown.
const OUTPUT_LINES: usize = 20;

/// Builds the page in `source` into the folder `page`. `work` keeps the packages and the last bundle.
pub fn build(source: &Path, work: &Path, page: &Path) -> Result<()> {
    let sources = read_sources(source).map_err(|error| format!("cannot read node/web: {error}"))?;
    fs::create_dir_all(work)?;
    let lock = File::create(work.join("lock"))?;
    lock.lock()?;
    // Node.js also finds packages in the parent folder, so the copy can be replaced without installing them again.
    let (packages, copy) = (work.join("packages"), work.join("packages/page"));
    let mut package_files = sources.clone();
    package_files.retain(|name, _| PACKAGE_FILES.contains(&name.as_str()));
    once(&packages, &package_files, || {
        files::write_folder(&packages, &package_files)?;
        run(&packages, "npm", &["ci", "--omit=dev", "--ignore-scripts", "--no-audit", "--no-fund"])
    })?;
    once(&copy, &(&sources, COMPRESS), || {
        files::write_folder(&copy, &sources)?;
        run(&copy, "npm", &["run", "build"])?;
        fs::write(copy.join("compress.mjs"), COMPRESS)?;
        run(&copy, "node", &["compress.mjs"])
    })?;
    let bundle = files::read_folder(&copy.join("dist"))?;
    if !bundle.contains_key("index.html") {
        return Err("`npm run build` did not write dist/index.html".into());
    }
    Ok(files::write_folder(page, &bundle)?)
}

/// Also makes Cargo watch the sources. Watching the whole folder would include a developer's `node_modules`.
fn read_sources(source: &Path) -> std::io::Result<Files> {
    // With this line, Cargo also tries again if the folder is missing.
    println!("cargo::rerun-if-changed={}", source.join("package.json").display());
    let mut sources = Files::new();
    for name in files::names(source)? {
        let is_hidden = name.starts_with('.') && !PACKAGE_FILES.contains(&name.as_str());
        if !is_hidden && !name.ends_with(".md") && !NOT_SOURCES.contains(&name.as_str()) {
            println!("cargo::rerun-if-changed={}", source.join(&name).display());
            files::read_into(&mut sources, source, &name)?;
        }
    }
    Ok(sources)
}

/// Runs `make`, which replaces `folder`, unless it has already succeeded with the same `inputs`.
fn once(folder: &Path, inputs: &impl Hash, make: impl FnOnce() -> Result<()>) -> Result<()> {
    let mut hasher = DefaultHasher::new();
    inputs.hash(&mut hasher);
    let stamp = folder.join(format!("made-from-{:016x}", hasher.finish()));
    if !stamp.exists() {
        make()?;
        fs::write(stamp, "")?;
    }
    Ok(())
}

fn run(folder: &Path, program: &str, arguments: &[&str]) -> Result<()> {
    let output = Command::new(program).args(arguments).current_dir(folder).stdin(Stdio::null()).output();
    let output = output.map_err(|error| format!("cannot run `{program}`: {error}"))?;
    if output.status.success() {
        return Ok(());
    }
    let errors = String::from_utf8_lossy(&output.stderr);
    let errors: Vec<&str> = errors.lines().filter(|line| !line.is_empty()).take(OUTPUT_LINES).collect();
    Err(format!("`{program} {}` failed:\n{}", arguments.join(" "), errors.join("\n")).into())
}
