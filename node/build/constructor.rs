//! Links `holmd` without the constructor of mimalloc, so that shims never start it. See `src/allocator.rs`.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

use crate::Result;

/// mimalloc's only object file ends in `static.o`.
const SCRIPT: &str = "SECTIONS { /DISCARD/ : { *static.o(.init_array.00101 .fini_array.00101) } } INSERT BEFORE .init_array;\n";

pub fn remove(out: &Path) -> Result<()> {
    let (script, probe) = (out.join("no-constructor.ld"), out.join("probe.rs"));
    fs::write(&script, SCRIPT)?;
    fs::write(&probe, "fn main() {}\n")?;
    let argument = format!("-T{}", script.display());
    // GNU ld and lld read such a script, but other linkers refuse it.
    let mut rustc = Command::new(env::var("RUSTC")?);
    rustc.arg(&probe).arg("--out-dir").arg(out).args(["--target", &env::var("TARGET")?]);
    rustc.args(env::var("CARGO_ENCODED_RUSTFLAGS")?.split('\x1f').filter(|flag| !flag.is_empty()));
    rustc.args(env::var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")));
    if rustc.arg(format!("-Clink-arg={argument}")).output()?.status.success() {
        println!("cargo::rustc-link-arg-bins={argument}");
    } else {
        println!(
            "cargo::warning=With this linker, each VM needs 2 MiB more memory. To avoid that, use GNU ld or lld."
        );
    }
    Ok(())
}
