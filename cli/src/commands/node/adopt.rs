//! `holm node spares` and `holm node adopt`. The cluster owns the adoption, so Ctrl-C ends only the wait.

use std::time::Duration;

use holm_api::List;
use holm_api::operation::WaitStatus;
use holm_api::spare::{AdoptSpare, Adoption, ONLY_NODE, SILENT, Spare, SparesQuery};
use hyper::Method;

use crate::args::Format;
use crate::args::spare::Adopt;
use crate::client::{Ticket, path};
use crate::commands::Context;
use crate::commands::image::release::{Archive, read_signature};
use crate::commands::wait::{Lines, Wait};
use crate::error::Error;
use crate::output::{self, Record, text};
use crate::progress::Progress;
use crate::work::Work;

const LOOK: &str = "holm node spares";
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
    let spare_signature =
        typed.spare_signature.as_deref().map(|it| read_signature(it, Some(it))).transpose()?;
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
        erase_disk: typed.erase_disk.clone(),
        replace_keys: typed.replace_keys,
        spare_signature,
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
    let adoption = outcome.map_err(|error| match error {
        Error::Unreachable { detail, hint } => {
            let first = hint.map(|it| format!("{it}. ")).unwrap_or_default();
            Error::Unreachable { detail, hint: Some(format!("{first}Note that {ONLY_NODE}")) }
        }
        other => other,
    })?;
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
        let operation = adoption.wait.as_deref().and_then(|path| path.strip_prefix("/v1/operations/"));
        let look = operation.map_or_else(|| LOOK.to_owned(), |id| format!("holm operation wait {id}"));
        return cx.output.done(
            &adoption,
            &format!("the spare is joining as node {name}\nhint: `{look}` shows its progress"),
        );
    }
    let ended = wait(cx, &adoption).await?;
    cx.output.done(&adoption, &format!("the spare has joined as node {name}{}", next_steps(&adoption, ended)))
}

fn next_steps(adoption: &Adoption, ended: WaitStatus) -> String {
    let with_backup = adoption.lost_vms.iter().filter(|vm| vm.has_backup).count();
    let lines = [
        adoption
            .copies
            .first()
            .map(|vm| format!("Holm is rebuilding the copies. To check one, run `holm vm show {vm}`")),
        ended.result.filter(|it| it.args.contains_key("vms")).map(|it| it.message),
        (with_backup > 0).then(|| {
            format!(
                "To restore {} from backups, run `holm backup restore --all`",
                text::count(with_backup, "VM")
            )
        }),
    ];
    lines.into_iter().flatten().map(|line| format!("\n{line}")).collect()
}

async fn wait(cx: &Context, adoption: &Adoption) -> Result<WaitStatus, Error> {
    let (subject, look) =
        (format!("node {}", adoption.node), format!("check it with `{LOOK}` and `holm node list`"));
    let ticket = adoption.wait.as_ref().map(Ticket::at).unwrap_or_default();
    let wait = Wait::new(cx, ticket, Work::Adoption(adoption), &subject, &look);
    wait.lines(Lines::Messages).stop_at(SILENT, SILENCE_MAX).succeed().await
}
