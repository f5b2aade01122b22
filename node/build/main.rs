//! Builds the web page in `web/`, and lists its files in `$OUT_DIR/page.rs` for `src/main.rs`.
//!
//! If the page cannot be built, the program gets a page that explains why. `HOLM_WEB=required` makes that an error, and
//! `HOLM_WEB=skip` does not try.

mod bundle;
mod constructor;
mod files;

use std::error::Error;
use std::path::{Path, PathBuf};
use std::{env, fs};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const REMEDY: &str = "Install Node.js 26 or later with npm, and run `HOLM_WEB=required cargo build`";

fn main() -> Result<()> {
    println!("cargo::rerun-if-env-changed=HOLM_WEB");
    let out = PathBuf::from(env::var_os("OUT_DIR").ok_or("Cargo did not set OUT_DIR")?);
    constructor::remove(&out)?;
    let page = out.join("page");
    files::remove_folder(&page)?;
    let build = || bundle::build(Path::new("web"), &work_folder(&out), &page);
    match env::var("HOLM_WEB").unwrap_or_default().as_str() {
        "" => {
            if let Err(error) = build() {
                let warning = format!("holmd will have no web page: {error}\n{REMEDY}.");
                warning.lines().for_each(|line| println!("cargo::warning={line}"));
                explain(&page, "Node.js was missing or failed when this program was built.")?;
            }
        }
        "required" => {
            if let Err(error) = build() {
                let message = format!("cannot build the web page: {error}\n{REMEDY}.");
                message.lines().for_each(|line| println!("cargo::error={line}"));
                return Ok(());
            }
        }
        "skip" => explain(&page, "This program was built with HOLM_WEB=skip.")?,
        other => return Err(format!("HOLM_WEB is `{other}`. Use `required` or `skip`, or unset it").into()),
    }
    let entry = |name: &String| format!("({name:?}, include_bytes!({:?})),\n", page.join(name));
    let entries: String = files::read_folder(&page)?.keys().map(entry).collect();
    Ok(fs::write(out.join("page.rs"), format!("&[\n{entries}]\n"))?)
}

/// Clippy and each profile have their own `OUT_DIR`. They share this folder, so that npm does its work once.
fn work_folder(out: &Path) -> PathBuf {
    let target = out.ancestors().find(|folder| folder.join(".rustc_info.json").is_file());
    target.unwrap_or(out).join("web")
}

/// Writes a page that explains why the real one is missing.
fn explain(page: &Path, reason: &str) -> Result<()> {
    files::remove_folder(page)?;
    fs::create_dir_all(page)?;
    let text = include_str!("missing.html").replace("@REASON@", reason);
    Ok(fs::write(page.join("index.html"), text)?)
}
