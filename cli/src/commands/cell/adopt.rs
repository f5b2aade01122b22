//! `holm cell spares` and `holm cell adopt`. The machine does the work, so Ctrl-C ends only the wait.

use std::io::{self, IsTerminal, Write};
use std::time::Duration;

use holm_api::cell_adoption::{AdoptCellSpare, CellAdoption, FleetSettings};
use holm_api::{List, Operation, OperationState};
use hyper::Method;

use crate::args::Format;
use crate::args::cell_adoption::Adopt;
use crate::args::value::once;
use crate::commands::Context;
use crate::commands::backup::repository::s3_settings;
use crate::commands::cluster::backup::ask;
use crate::commands::image::release::Archive;
use crate::commands::operation::wait::{failure, follow};
use crate::commands::wait::Lines;
use crate::error::Error;
use crate::output::record::operation::{accepted, summary};
use crate::output::record::spare::CellSpare;
use crate::output::{self, Record};
use crate::progress::Progress;
use crate::work::Work;

pub async fn list(cx: &Context) -> Result<(), Error> {
    let FleetSettings { top, .. } = cx.client.get("/v1/cell-spares/settings").await?;
    cx.output.list(&cx.client.get::<List<CellSpare>>("/v1/cell-spares").await?.items)?;
    let addresses = top.addresses.iter().map(|it| format!(" --top {it}"));
    let options =
        String::from_iter(addresses.chain(top.fingerprint.map(|it| format!(" --fingerprint {it}"))));
    cx.output.tell(&format!("A host with the package dials this top after `holmd spare --start{options}`"));
    Ok(())
}

pub async fn run(cx: &Context, typed: Adopt) -> Result<(), Error> {
    let restores = typed.replaces.is_some();
    let mut body = AdoptCellSpare {
        code: typed.code,
        name: typed.name,
        labels: once(typed.labels)?,
        add_to: typed.add_to,
        witness: typed.witness,
        replaces: typed.replaces,
        confirm_node_off: typed.confirm_node_off,
        stolen: typed.stolen,
        location: typed.location,
        s3: (restores && std::env::var_os("AWS_ACCESS_KEY_ID").is_some()).then(s3_settings).transpose()?,
        passphrase: restores.then(|| ask(typed.passphrase_file.as_deref(), false)).transpose()?,
        backup: typed.backup,
        new_location: typed.new_location,
        new_passphrase: typed.new_passphrase.map(|file| ask(Some(&file), true)).transpose()?,
        expected_digest: None,
        devices: once(typed.devices)?,
        erase_disk: typed.erase_disk,
        image: None,
        // The losses of a replacement are shown before it begins.
        dry_run: typed.dry_run || restores,
    };
    if let Some(file) = &typed.image {
        body.image = Some(Archive::import(cx, file, None).await?.image.id.to_string());
    }
    let mut adoption = send(cx, &body).await?;
    if cx.output.format == Format::Table {
        output::print(&adoption.detail(cx.output.now))?;
    }
    let warned = adoption.plan.warnings.clone();
    output::warn(&warned);
    if body.dry_run && !typed.dry_run {
        confirm(&adoption.cell)?;
        let expected_digest = adoption.plan.restore.map(|it| it.digest).filter(|_| body.stolen);
        adoption = send(cx, &AdoptCellSpare { dry_run: false, expected_digest, ..body }).await?;
    }
    let Some(id) = adoption.operation else {
        return cx.output.done(&adoption, "the machine has passed its checks, and was not adopted");
    };
    let begun: Operation = cx.client.get(&format!("/v1/operations/{id}")).await?;
    let Some(limit) = typed.wait.up_to(Duration::MAX) else {
        return cx.output.done(&adoption, &accepted(&begun));
    };
    let (ended, _) =
        follow(cx, &begun, Work::Operation, |wait, limit| wait.lines(Lines::Messages).limit(limit), limit)
            .await?;
    output::warn(&Vec::from_iter(ended.warnings.iter().filter(|it| !warned.contains(it)).cloned()));
    match ended.state {
        OperationState::Succeeded => cx.output.done(&adoption, &summary(&ended)),
        _ => Err(failure(cx, &ended)),
    }
}

/// A person at a terminal reads the losses first. A script has confirmed them with its options.
fn confirm(cell: &str) -> Result<(), Error> {
    let (stdin, mut stderr, mut line) = (io::stdin(), io::stderr(), String::new());
    if !stdin.is_terminal() || !stderr.is_terminal() {
        return Ok(());
    }
    write!(stderr, "Lock out the machines of cell {cell}, and restore it from these backups? Type yes: ")?;
    stdin.read_line(&mut line)?;
    match line.trim() {
        "yes" => Ok(()),
        _ => Err(Error::failed(format!("cell {cell} was not replaced, because you did not type yes"))),
    }
}

async fn send(cx: &Context, body: &AdoptCellSpare) -> Result<CellAdoption, Error> {
    let progress = Progress::new();
    progress.step("waiting for the next call of the machine, and checking it");
    cx.client.for_store().write(Method::POST, "/v1/cell-spares/adopt", body, "holm operation list").await
}
