//! Libraries that programs load before the C library, so that they meet faults of their host. The programs themselves are those
//! that users run.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};
use parking_lot::Mutex;

const VARIABLE: &str = "LD_PRELOAD";

/// The libraries that this process has compiled, by their source: tests ask for the same one hundreds of times.
static COMPILED: Mutex<BTreeMap<String, Vec<u8>>> = Mutex::new(BTreeMap::new());

/// Compiles the library `name` from `source` into `dir`.
///
/// # Errors
/// When the library cannot be compiled.
pub(crate) fn compile(dir: &Path, name: &str, source: &str) -> Result<PathBuf> {
    let (file, library) = (dir.join(name).with_extension("c"), dir.join(name).with_extension("so"));
    let mut compiled = COMPILED.lock();
    if let Some(bytes) = compiled.get(source) {
        // A running program may have loaded the file that is there, which must not change under it.
        let _ = std::fs::remove_file(&library);
        std::fs::write(&library, bytes)?;
        return Ok(library);
    }
    std::fs::write(&file, source)?;
    let mut cc = Command::new("cc");
    cc.args(["-O2", "-shared", "-fPIC", "-o"]).arg(&library).arg(&file).arg("-ldl");
    let output = cc.output().with_context(|| format!("cannot run cc, which makes {name}.so"))?;
    if !output.status.success() {
        bail!("cc cannot compile {name}.c: {}", String::from_utf8_lossy(&output.stderr).trim());
    }
    compiled.insert(source.to_owned(), std::fs::read(&library)?);
    Ok(library)
}

/// Lets the program that `command` starts load `library`, after the libraries that it was given before.
pub(crate) fn add(command: &mut Command, library: &Path) {
    let mut libraries = OsString::new();
    if let Some((_, Some(before))) = command.get_envs().find(|(name, _)| *name == VARIABLE) {
        libraries.push(before);
        libraries.push(":");
    }
    libraries.push(library);
    command.env(VARIABLE, libraries);
}
