//! `cargo xtask properties`: runs the property tests with new seeds. `cargo test` gives them the same seed each time
//! (`.cargo/config.toml`).

use anyhow::{Context, bail};

use crate::rounds::{self, Arguments};
use crate::workspace;

/// Includes unit tests, because some properties are defined next to the code. Selects the whole workspace, so that Cargo reuses
/// the existing build. Excludes `holm-raft-shipped`, because its unit tests find their files only in the folder of `holm-raft`.
const TESTS: &[&str] = &[
    "test",
    "--workspace",
    "--exclude",
    "holm-raft-shipped",
    "--lib",
    "--test",
    "properties",
    "--test",
    "sched",
    "--test",
    "rules",
    "--test",
    "xhci",
    "--test",
    "viewer",
    "--test",
    "shapes",
];
/// Variable from which `proptest` reads its seed.
const SEED: &str = "PROPTEST_RNG_SEED";

/// Runs the tests with new seeds until the time is over.
///
/// # Errors
/// At the first failure, with the next step.
pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    rounds::run(arguments, |seed| {
        println!("==> {SEED}={seed}");
        let status = workspace::cargo(TESTS)
            .env(SEED, seed.to_string())
            .env("HOLM_FULL_SWEEPS", "1")
            .status()
            .context("cannot run cargo")?;
        if !status.success() {
            bail!(
                "failed with {SEED}={seed}. To reproduce the failure, run \
                 `cargo xtask properties --seed {seed} --minutes 0`. After you fix it, add the seed that \
                 the test printed to its list of regression seeds"
            );
        }
        Ok(())
    })
}
