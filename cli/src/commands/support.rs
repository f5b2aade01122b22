//! `holm support-bundle`: writes the files that a node has collected into one archive.

use std::fs::OpenOptions;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use flate2::Compression;
use flate2::write::GzEncoder;
use holm_api::support::{SupportBundle, SupportBundleQuery};
use serde::Serialize;

use crate::args::cell_node::Machine;
use crate::args::support;
use crate::client::path;
use crate::commands::Context;
use crate::commands::cell::node;
use crate::commands::dev::find_holmd;
use crate::error::Error;
use crate::output::text::{self, Now};
use crate::output::{self, Record};
use crate::progress::Progress;

#[derive(Serialize)]
struct Written {
    file: String,
    size_bytes: u64,
    /// The parts that could not be collected.
    missing: Vec<String>,
}

impl Record for Written {
    const COLUMNS: &'static [&'static str] = &["FILE", "SIZE"];

    fn name(&self) -> String {
        self.file.clone()
    }

    fn row(&self, _: Now) -> Vec<String> {
        vec![self.name(), text::bytes(self.size_bytes)]
    }

    fn detail(&self, now: Now) -> String {
        self.row(now).join("  ") + "\n"
    }
}

pub async fn run(cx: &Context, typed: support::SupportBundle) -> Result<(), Error> {
    let progress = Progress::new();
    progress.step(if typed.local { "collecting from this host" } else { "collecting from all nodes" });
    let bundle = match (typed.cell, typed.member) {
        _ if typed.local => from_host().await?,
        (Some(cell), Some(member)) => {
            cx.client.for_store().get(&node::target(&Machine { cell, member }, "/support-bundle")?).await?
        }
        (cell, _) => from_cluster(cx, cell).await?,
    };
    drop(progress);
    let time: String = bundle.collected_at.0.chars().take(19).filter(char::is_ascii_alphanumeric).collect();
    let folder = format!("holm-support-{}-{time}", bundle.cluster.replace('/', "-"));
    let file = typed.file.unwrap_or_else(|| format!("{folder}.tar.gz").into());
    let size_bytes = write(&file, &folder, &bundle).map_err(|error| Error::Failed {
        detail: format!("cannot write {}: {error}", file.display()),
        hint: Some("name another file, as in `holm support-bundle /tmp/support.tar.gz`".to_owned()),
    })?;
    let written = Written { file: file.display().to_string(), size_bytes, missing: bundle.missing };
    output::warn(&written.missing.iter().map(|part| format!("the bundle lacks {part}")).collect::<Vec<_>>());
    let sentence = format!(
        "wrote {} ({}). It has no secrets, but it has names and addresses",
        written.file,
        text::bytes(size_bytes)
    );
    cx.output.done(&written, &sentence)
}

/// Uses this host's files if no node can be reached.
async fn from_cluster(cx: &Context, cell: Option<String>) -> Result<SupportBundle, Error> {
    let query = SupportBundleQuery { cell };
    let target = path::with_query("/v1/support-bundle", &query, &[]);
    let (detail, hint) = match cx.client.for_store().get::<SupportBundle>(&target).await {
        Err(Error::Unreachable { detail, hint }) if query.cell.is_none() && cx.client.cell().is_none() => {
            (detail, hint)
        }
        response => return response,
    };
    let Ok(mut bundle) = from_host().await else {
        let first = hint.map(|hint| hint + ". Otherwise, ").unwrap_or_default();
        let hint = Some(format!("{first}run `holm support-bundle --local` as root on a node"));
        return Err(Error::Unreachable { detail, hint });
    };
    // `detail` can quote the daemon's last error, which the bundle has without its secrets.
    bundle.missing.push("the check: no node could be reached".to_owned());
    Ok(bundle)
}

/// The program `holmd` collects the files, because it can identify the secrets in its settings.
async fn from_host() -> Result<SupportBundle, Error> {
    let failed = |why: &str| Error::Failed {
        detail: format!("cannot collect from this host: {why}"),
        hint: Some(
            "run the command as root on a node. For another data directory, set HOLMD_DATA_DIR".to_owned(),
        ),
    };
    let holmd = find_holmd().map_err(|error| failed(&error.to_string()))?;
    let mut command = tokio::process::Command::new(&holmd);
    command.arg("support-files").kill_on_drop(true);
    let output = command.output().await.map_err(Error::file("run", &holmd))?;
    if !output.status.success() {
        return Err(failed(String::from_utf8_lossy(&output.stderr).trim()));
    }
    serde_json::from_slice(&output.stdout).map_err(|error| failed(&error.to_string()))
}

/// Returns the size of the archive.
fn write(file: &Path, folder: &str, bundle: &SupportBundle) -> io::Result<u64> {
    let SupportBundle { cluster, collected_by, collected_at, files, missing } = bundle;
    let mut summary = format!(
        "Cluster {cluster}, collected by {collected_by} at {collected_at} with holm {}\n",
        holm_release::launch::own_version()
    );
    summary.extend(missing.iter().map(|part| format!("Missing: {part}\n")));
    let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::default()));
    for (name, content) in
        files.iter().map(|(name, content)| (name.as_str(), content)).chain([("README.txt", &summary)])
    {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(0o644);
        header.set_mtime(text::unix_ms(collected_at).unwrap_or(0).unsigned_abs() / 1000);
        // This refuses a path with `..`.
        archive.append_data(&mut header, format!("{folder}/{name}"), content.as_bytes())?;
    }
    let bytes = archive.into_inner()?.finish()?;
    let mut target = OpenOptions::new().write(true).create_new(true).mode(0o600).open(file)?;
    target
        .write_all(&bytes)
        .and_then(|()| target.sync_all())
        .inspect_err(|_| drop(std::fs::remove_file(file)))?;
    Ok(bytes.len() as u64)
}
