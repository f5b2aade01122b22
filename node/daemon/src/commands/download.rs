//! Downloads a file with curl, which shows the progress.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, anyhow, ensure};

use super::output::print;

pub fn download(url: &str, to: &Path) -> Result<()> {
    print(&format!("Downloading {url}"));
    // Only a mirror that the user has chosen can lack TLS.
    let protocols = if url.starts_with("http://") { "=http,https" } else { "=https" };
    let status = Command::new("curl")
        .args(["--fail", "--location", "--proto", protocols, "--progress-bar", "--retry", "3"])
        // Fails a download that has stalled, but not one that is only slow.
        .args(["--connect-timeout", "30", "--speed-limit", "1", "--speed-time", "60", "--output"])
        .arg(to)
        .arg(url)
        .status()
        .map_err(|error| anyhow!("cannot run curl: {error}. Install curl"))?;
    ensure!(status.success(), "the download of {url} failed ({status})");
    Ok(())
}
