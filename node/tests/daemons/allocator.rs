//! The daemon allocates with mimalloc. Shims and the watchdog lock their memory, and must not start it.

use std::process::Command;

#[test]
fn only_the_daemon_starts_mimalloc() {
    for (subcommand, starts) in [("run", true), ("shim", false), ("watchdog", false)] {
        let mut holmd = Command::new(env!("CARGO_BIN_EXE_holmd"));
        let output = holmd.args([subcommand, "--help"]).env("MIMALLOC_VERBOSE", "1").output().unwrap();
        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!(said.contains("mimalloc: process init"), starts, "holmd {subcommand}: {said}");
    }
}
