//! `holmd support-files`: prints this host's part of a support bundle, for `holm support-bundle` when no daemon responds.
//!
//! It does not open the cluster state, which may be damaged or in use. It therefore omits the logs of VMs, whose secrets only the
//! state can identify.

use std::path::Path;

use anyhow::{Result, bail};
use holm_api::support::SupportBundle;
use holm_node_base::config::{self, Config};
use holm_node_base::diagnostics::host_logs;
use holm_node_base::diagnostics::redact::{Redactor, settings};
use holm_node_base::host::clock;

use super::output::print;
use crate::wiring::LAST_ERROR;

pub fn run(data_dir: &Path, version: &str) -> Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    print(&serde_json::to_string(&runtime.block_on(collect(data_dir, version))?)?);
    Ok(())
}

pub async fn collect(data_dir: &Path, version: &str) -> Result<SupportBundle> {
    let mut files = vec![("version.txt".to_owned(), format!("holmd {version}\n"))];
    let mut missing = vec![
        "the cluster state, the logs of VMs and all other nodes: it was collected without a daemon"
            .to_owned(),
    ];
    let (node, passwords) = match Config::read(data_dir) {
        Ok(config) => {
            files.push((config::FILE.to_owned(), config.without_secrets()));
            let last_error = std::fs::read_to_string(config.run_dir.join(LAST_ERROR));
            files.extend(last_error.ok().map(|text| (LAST_ERROR.to_owned(), text)));
            (config.name.replace('/', "-"), settings::passwords(&config))
        }
        Err(config::Error::Read { path, error }) if is_foreign(data_dir) => {
            bail!("cannot read {}: {error}", path.display())
        }
        // The passwords in an invalid file cannot be identified, so none of its text is included.
        Err(error) => {
            missing.push(format!("the settings: {:#}", anyhow::Error::from(error)).trim_end().to_owned());
            ("this-host".to_owned(), Vec::new())
        }
    };
    files.extend(host_logs::collect().await);
    let redactor = Redactor::of(passwords.iter().map(String::as_str));
    let files = files
        .into_iter()
        .map(|(name, text)| (format!("nodes/{node}/{name}"), host_logs::printable(&redactor.redact(&text))))
        .collect();
    let collected_at = clock::timestamp(clock::now());
    Ok(SupportBundle { cluster: "unknown".to_owned(), collected_by: node, collected_at, files, missing })
}

/// Whether this host has no node, or none that the user may read. A failing disk is neither.
fn is_foreign(data_dir: &Path) -> bool {
    use std::io::ErrorKind::{NotFound, PermissionDenied};
    std::fs::read_dir(data_dir).is_err_and(|error| matches!(error.kind(), NotFound | PermissionDenied))
}
