//! Starts the user's browser.

use std::process::Stdio;

use tokio::process::Command;

use crate::output::note;

/// Opens `url` with `$BROWSER`, or with the desktop's default browser. Does nothing without either, as over SSH.
pub fn open(url: &str) {
    let variable = |name| std::env::var_os(name).filter(|value| !value.is_empty());
    let desktop = variable("DISPLAY").or_else(|| variable("WAYLAND_DISPLAY"));
    let Some(program) = variable("BROWSER").or_else(|| desktop.map(|_| "xdg-open".into())) else { return };
    let mut command = Command::new(&program);
    command
        .arg(url)
        .env_remove("HOLM_TOKEN")
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    // With its own process group, the browser survives Ctrl-C.
    if let Err(error) = command.process_group(0).spawn() {
        note(&format!("cannot start {}: {error}. Open the link yourself", program.display()));
    }
}
