//! Finds the version and the commit for `--version`.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The expansion of `version!`. Its unnamed constants add no data to the program. They only make Cargo watch the inputs.
pub fn expression() -> String {
    let package = env::var_os("CARGO_MANIFEST_DIR").expect("Cargo runs the compiler");
    let (commit, files) = match env::var("HOLM_COMMIT") {
        Ok(commit) => (commit, Vec::new()),
        Err(_) => head(Path::new(&package)).unwrap_or_else(|| ("unknown".to_owned(), Vec::new())),
    };
    let version = env::var("HOLM_VERSION").unwrap_or_else(|_| env!("CARGO_PKG_VERSION").to_owned());
    let watch = |file: &PathBuf| format!("const _: &[u8] = include_bytes!({file:?});");
    let watched: String = files.iter().map(watch).collect();
    format!(
        r#"{{
            {watched}
            const _: Option<&str> = option_env!("HOLM_COMMIT");
            const _: Option<&str> = option_env!("HOLM_VERSION");
            concat!({version:?}, " (commit ", {commit:?}, ")")
        }}"#
    )
}

/// The current commit, and the files that change with it. `package` is directly below the root of the workspace.
fn head(package: &Path) -> Option<(String, Vec<PathBuf>)> {
    // Otherwise git would find another repository in which the source was unpacked.
    let root = package.parent().filter(|root| root.join(".git").exists())?;
    let branch = git(root, &["symbolic-ref", "--quiet", "HEAD"]);
    let names = ["HEAD", "logs/HEAD"].into_iter().chain(branch.as_deref());
    let paths = names.filter_map(|name| git(root, &["rev-parse", "--git-path", name]));
    let files = paths.map(|path| root.join(path)).filter(|path| path.is_file()).collect();
    Some((git(root, &["rev-parse", "--short=8", "HEAD"])?, files))
}

fn git(root: &Path, arguments: &[&str]) -> Option<String> {
    let output = Command::new("git")
        .args(arguments)
        .current_dir(root)
        .output()
        .ok()
        .filter(|output| output.status.success())?;
    Some(String::from_utf8(output.stdout).ok()?.trim().to_owned())
}
