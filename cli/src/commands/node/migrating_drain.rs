//! The parts of the wait for a drain that concern its migrations: their progress, and the messages at the end.

use std::collections::{BTreeMap, BTreeSet};

use holm_api::{DrainAction, DrainProgress, MigratingDrain, RemainingVm};
use uuid::Uuid;

use crate::args::Format;
use crate::commands::{Context, operation};
use crate::error::Error;
use crate::output::record::migrating_drain::{detail, hindrances, next, restarted_guests, staying_volumes};
use crate::output::record::operation::progress;
use crate::output::{Output, note, text};
use crate::progress::Progress;

/// Shows a table on a terminal, and one line for each migration elsewhere.
#[derive(Default)]
pub struct Display {
    announced: BTreeSet<Uuid>,
}

impl Display {
    pub async fn show(
        &mut self,
        cx: &Context,
        board: &Progress,
        drain: &DrainProgress,
        options: &MigratingDrain,
    ) {
        let mut copying = BTreeMap::new();
        for vm in drain.left.iter().filter(|vm| vm.to.is_some()) {
            let Some(id) = vm.migration.as_ref().and_then(|migration| migration.operation) else { continue };
            if board.is_shown() {
                // The table is useful without the progress, and the next read of the drain reports a lost connection.
                let read = operation::read(cx, &id.to_string(), None).await;
                copying.extend(read.ok().map(|operation| (id, progress(&operation))));
            } else if cx.output.format == Format::Table && self.announced.insert(id) {
                note(&format!("{}: {}", vm.name, next(vm)));
            }
        }
        board.lines(&detail(drain, options, &copying, Output::new(cx.output.format).now));
    }
}

/// A sentence about the VMs that a finished drain has left behind or interrupted.
pub fn outcome(drain: &DrainProgress) -> String {
    let is_running = |vm: &&RemainingVm| vm.migration.as_ref().is_some_and(|migration| migration.running);
    let (running, stopped): (Vec<_>, Vec<_>) = drain.left.iter().partition(is_running);
    let listed = |vms: Vec<&RemainingVm>, how: &str| {
        let names: Vec<&str> = vms.iter().map(|vm| vm.name.as_str()).collect();
        (!names.is_empty()).then(|| format!("{how} on it, as you requested: {}", names.join(", ")))
    };
    let parts: Vec<String> =
        listed(running, "Still running").into_iter().chain(listed(stopped, "Stopped")).collect();
    let left = if parts.is_empty() { "No VMs are left on it".to_owned() } else { parts.join(". ") };
    match drain.migration.as_ref().map(|options| &options.cold_migrated_vms).filter(|vms| !vms.is_empty()) {
        Some(vms) => format!("{left}. Migrated cold and started again: {}", vms.join(", ")),
        None => left,
    }
}

/// Prints the result of a finished drain, which `sentence` describes. It is an error if a guest was restarted.
pub fn finish(cx: &Context, drain: &DrainProgress, sentence: &str) -> Result<(), Error> {
    let Some(restarted) = restarted_guests(drain) else { return cx.output.done(drain, sentence) };
    // A script needs the record too.
    if cx.output.format != Format::Table {
        cx.output.one(drain)?;
    }
    let hint = Some("check these guests. `holm operation list` shows their migrations".to_owned());
    Err(Error::Failed { detail: format!("{restarted}\n  {sentence}"), hint })
}

/// Fails the dry run of a migrating drain that could not finish.
pub fn check_plan(plan: &DrainProgress) -> Result<(), Error> {
    let stuck = plan.left.iter().filter(|vm| vm.next == DrainAction::Stuck).count();
    match plan.migration.is_some() && stuck > 0 {
        true => {
            Err(Error::failed(format!("{} would block the drain of {}", text::count(stuck, "VM"), plan.node)))
        }
        false => Ok(()),
    }
}

/// The error for a drain that has done all that it can.
pub fn blocked(drain: &DrainProgress) -> Error {
    let stuck = drain.left.iter().filter(|vm| vm.next == DrainAction::Stuck).count();
    let first = format!("the drain of {} cannot finish, because of {}", drain.node, text::count(stuck, "VM"));
    let notes = hindrances(drain).into_iter().chain(staying_volumes(drain)).chain(restarted_guests(drain));
    let detail = notes.fold(first, |text, note| format!("{text}\n  {}", note.replace('\n', "\n  ")));
    let hint = format!(
        "the node stays cordoned, and the drain continues when an obstacle is gone. To cancel it, run `holm node \
         drain {} --cancel`",
        drain.node
    );
    Error::Failed { detail, hint: Some(hint) }
}
