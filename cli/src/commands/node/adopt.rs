//! `holm node spares` and `holm node adopt`. The spare joins by itself, so Ctrl-C ends only the wait.

use std::time::{Duration, Instant};

use holm_api::spare::{AdoptSpare, Adoption, Spare, SpareState, SparesQuery};
use holm_api::{List, Node};
use hyper::Method;

use crate::args::Format;
use crate::args::spare::Adopt;
use crate::client::path;
use crate::commands::Context;
use crate::commands::image::release::Archive;
use crate::error::Error;
use crate::output::{self, Record, text};
use crate::progress::Progress;

const LOOK: &str = "holm node spares";
const POLL: Duration = Duration::from_millis(250);
/// How long the spare may be silent before its daemon has reported.
const SILENCE_MAX: Duration = Duration::from_secs(300);

pub async fn list(cx: &Context, address: Option<String>) -> Result<(), Error> {
    let spares = search(cx, address).await?;
    if spares.is_empty() && cx.output.format == Format::Table {
        return cx.output.nothing(
            "no spare has responded. Check its power and its cable. For another network, add --address IP",
        );
    }
    cx.output.list(&spares)
}

async fn search(cx: &Context, address: Option<String>) -> Result<Vec<Spare>, Error> {
    Ok(cx
        .client
        .get::<List<Spare>>(&path::with_query("/v1/spares", &SparesQuery { address }, &[]))
        .await?
        .items)
}

pub async fn run(cx: &Context, typed: &Adopt) -> Result<(), Error> {
    let archive = match &typed.release {
        Some(file) => Some(Archive::import(cx, file, typed.signature.as_deref()).await?),
        None => None,
    };
    let body = AdoptSpare {
        code: typed.code.clone(),
        replaces: typed.replace.clone(),
        confirm_node_off: typed.confirm_node_off,
        address: typed.address.clone(),
        image: archive.as_ref().map(|archive| archive.image.id.to_string()),
        storage_device: typed.storage_device.clone(),
        storage_file_gib: typed.storage_file,
        dry_run: typed.dry_run,
    };
    let progress = Progress::new();
    progress.step("installing the release on the spare, and checking it");
    let mut outcome =
        cx.client.for_store().write::<Adoption>(Method::POST, "/v1/spares/adopt", &body, LOOK).await;
    drop(progress);
    match &archive {
        Some(archive) if typed.dry_run => archive.discard(cx).await,
        Some(archive) => outcome = archive.keep_unless_refused(cx, outcome).await,
        None => {}
    }
    let adoption = outcome?;
    if cx.output.format == Format::Table {
        output::print(&adoption.detail(cx.output.now))?;
    }
    output::warn(&adoption.warnings);
    let name = &adoption.node;
    if typed.dry_run {
        return cx
            .output
            .done(&adoption, &format!("the spare can replace node {name}. The cluster was not changed"));
    }
    if typed.no_wait {
        return cx.output.done(
            &adoption,
            &format!("the spare is joining as node {name}\nhint: `{LOOK}` shows its progress"),
        );
    }
    tokio::select! {
        biased;
        joined = wait(cx, &adoption) => joined?,
        _ = tokio::signal::ctrl_c() => return Err(unknown("you interrupted the wait, but the spare continues")),
    }
    cx.output.done(&adoption, &format!("the spare has joined as node {name}{}", next_steps(&adoption)))
}

fn next_steps(adoption: &Adoption) -> String {
    let with_backup = adoption.lost_vms.iter().filter(|vm| vm.has_backup).count();
    let without =
        Vec::from_iter(adoption.lost_vms.iter().filter(|vm| !vm.has_backup).map(|vm| vm.name.as_str()));
    let lines = [
        adoption
            .copies
            .first()
            .map(|vm| format!("Holm is rebuilding the copies. To check one, run `holm vm show {vm}`")),
        (with_backup > 0).then(|| {
            format!(
                "To restore {} from backups, run `holm backup restore --all`",
                text::count(with_backup, "VM")
            )
        }),
        (!without.is_empty()).then(|| {
            format!(
                "These VMs have lost their disks, and no repository has an intact backup: {}",
                without.join(", ")
            )
        }),
    ];
    lines.into_iter().flatten().map(|line| format!("\n{line}")).collect()
}

/// Returns when the new node has made its first report.
async fn wait(cx: &Context, adoption: &Adoption) -> Result<(), Error> {
    let (progress, mut shown, mut heard) = (Progress::new(), String::new(), Instant::now());
    let target = path::of("nodes", &adoption.node, "")?;
    while heard.elapsed() < SILENCE_MAX {
        // The cluster may be changing its voters, so a failed read is repeated.
        let new = cx.client.get::<Node>(&target).await.ok().filter(|node| node.id != adoption.old_id);
        if new.as_ref().is_some_and(|node| node.up && node.hypervisor.is_some()) {
            return Ok(());
        }
        let spares = search(cx, Some(adoption.spare.address.clone())).await.unwrap_or_default();
        let step = match spares.into_iter().find(|spare| spare.id == adoption.spare.id) {
            Some(spare) if spare.state == SpareState::Joining => {
                heard = Instant::now();
                spare.message
            }
            Some(spare) => {
                let cause = if spare.state == SpareState::Failed {
                    spare.message
                } else {
                    "it was restarted".to_owned()
                };
                let hint = Some("remove the cause, and repeat the command".to_owned());
                return Err(Error::Failed { detail: format!("the spare has not joined: {cause}"), hint });
            }
            None if new.is_some() => "waiting for the daemon of the new node".to_owned(),
            None => "waiting for the spare".to_owned(),
        };
        if step != shown {
            if progress.is_shown() {
                progress.step(&step)
            } else {
                cx.output.tell(&step)
            }
            shown = step;
        }
        tokio::time::sleep(POLL).await;
    }
    Err(unknown(&format!(
        "the spare has not responded for {}, and has not come up as a node",
        text::span(SILENCE_MAX)
    )))
}

fn unknown(detail: &str) -> Error {
    Error::OutcomeUnknown {
        detail: detail.to_owned(),
        hint: Some(format!("check it with `{LOOK}` and `holm node list`")),
    }
}
