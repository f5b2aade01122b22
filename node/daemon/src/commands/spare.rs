//! `holmd spare`: waits for an adoption, and then becomes a node. [`holm_node_base::spare`] describes the exchange.

pub mod dial;
pub mod fitness;
mod record;
mod server;
mod storage;

use std::convert::Infallible;
use std::fs;
use std::io::IsTerminal;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use holm_release::Installation;
use holm_trust::pairing::PairingCode;
use holm_vmm::durable::{self, Sync};

use self::record::{RECORD, Record, has_node, save};
use self::server::Server;
use super::output::print;
use super::{check_release, units};
use crate::cli::Spare;

const UNIT: &str = "holm-spare.service";
/// agetty shows this file above its prompt.
const SCREEN: &str = "/run/issue.d/holm-spare.issue";

pub fn run(args: &Spare, version: &'static str) -> Result<()> {
    let data_dir = &std::path::absolute(&args.data_dir)?;
    let path = data_dir.join(RECORD);
    let record: Option<Record> = durable::read_json(&path)
        .with_context(|| format!("cannot read {}. To get a new code, delete that file", path.display()))?;
    if has_node(data_dir) {
        ensure!(
            record.is_some(),
            "{} already contains a node. To start it, run `systemctl start holmd`. A host can become a spare only after its node was removed from the cluster",
            data_dir.display()
        );
        // A power cut has interrupted the end of an adoption, or somebody has created the node by hand.
        let order = record.and_then(|record| record.order);
        return retire(data_dir, order.map(|order| Server::program_of(order.release.as_deref(), version)));
    }
    if args.start {
        units::check(data_dir)?;
    }
    let code = match &record {
        Some(record) => record
            .code
            .parse()
            .with_context(|| format!("the code in {} is damaged. Delete that file", path.display()))?,
        None => {
            let code = PairingCode::generate();
            save(data_dir, &code, None)?;
            code
        }
    };
    let label = format!("Holm spare {}\nCode: {code}", code.id());
    if !args.top.is_empty() {
        dial::store(data_dir, &args.top, args.fingerprint.clone())?;
    }
    if args.start {
        if !args.top.is_empty() {
            units::systemctl(&["try-restart", UNIT])?;
        }
        units::systemctl(&["enable", "--quiet", "--now", UNIT])?;
        // People switch the machine off next.
        nix::unistd::sync();
        print(&format!(
            "{label}\nWrite both lines on the machine's label. The spare is running, and starts again after each boot."
        ));
        warn_of_gaps(data_dir);
        return Ok(());
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let is_service = units::check(data_dir).is_ok();
    let joined = runtime.block_on(async {
        let server = Server::bind(args.listen, code, data_dir, version).await?;
        // The journal is not the place for the code.
        print(&if is_service
            && std::env::var_os("JOURNAL_STREAM").is_some()
            && !std::io::stdout().is_terminal()
        {
            "Waiting for an adoption.".to_owned()
        } else {
            label.clone()
        });
        tokio::select! {
            joined = server.run(record.and_then(|record| record.order)) => joined,
            never = show_status(&server, is_service.then_some(label.as_str())) => match never {},
        }
    })?;
    drop(runtime);
    retire(data_dir, joined)
}

/// These are easier to fix before the machine is shipped.
fn warn_of_gaps(data_dir: &Path) {
    let guest = check_release::boot_guest(None, data_dir, true).err().map(|error| format!("{error:#}"));
    let copies = holm_vmm::drbd::check_software().err().map(|missing| missing.to_string());
    let keys = Installation::any().keys().and_then(|keys| keys.require_any()).err();
    let gaps = [
        guest.map(|why| format!("this host cannot run guests yet: {why}")),
        copies.map(|why| format!("this host cannot hold the second copy of a VM: {why}")),
        keys.map(|_| {
            "this host has no valid release key. It will take the keys of the cluster that adopts it"
                .to_owned()
        }),
    ];
    gaps.into_iter().flatten().for_each(|gap| print(&format!("Warning: {gap}.")));
}

/// Prints each change. With a `label`, it also appears on the screen.
async fn show_status(server: &Server<'_>, label: Option<&str>) -> Infallible {
    let mut shown = String::new();
    loop {
        let status = server.status();
        if status != shown {
            status.lines().filter(|line| !shown.lines().any(|it| it == *line)).for_each(print);
            if let Some(Err(error)) = label.map(|label| show_on_screen(Some(&format!("{label}\n{status}")))) {
                print(&format!("Warning: cannot show the code on the screen: {error}"));
            }
            shown = status;
        }
        tokio::time::sleep(Duration::from_secs(2)).await;
    }
}

fn show_on_screen(label: Option<&str>) -> std::io::Result<()> {
    let file = Path::new(SCREEN);
    match label {
        Some(label) => {
            file.parent().map_or(Ok(()), fs::create_dir_all)?;
            // agetty would expand a backslash.
            durable::replace(file, format!("{label}\n\n").replace('\\', "/").as_bytes(), 0o600, Sync::No)?;
        }
        None => fs::remove_file(file)?,
    }
    // A host without agetty has no prompt to redraw.
    _ = std::process::Command::new("agetty").arg("--reload").output();
    Ok(())
}

/// Ends the spare for ever. With `program`, the node is the result of an adoption, and its daemon starts.
fn retire(data_dir: &Path, program: Option<std::process::Command>) -> Result<()> {
    let is_service = units::check(data_dir).is_ok();
    if is_service && program.is_some() {
        units::start()?;
        // A power cut must find either the spare or the enabled daemon.
        nix::unistd::sync();
    }
    let path = data_dir.join(RECORD);
    fs::remove_file(&path)
        .and_then(|()| durable::sync_parent(&path))
        .with_context(|| format!("cannot remove {}", path.display()))?;
    print("This host is now a node, and no longer a spare.");
    if is_service {
        // The file exists only if the spare has run since the boot.
        _ = show_on_screen(None);
    }
    match program.filter(|_| !is_service) {
        Some(mut daemon) => Err(daemon.args(["run", "--data-dir"]).arg(data_dir).exec())
            .context("cannot start the daemon. Run `holmd run`"),
        None => Ok(()),
    }
}
