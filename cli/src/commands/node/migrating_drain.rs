//! The parts of the wait for a drain that concern its migrations: their progress, and the messages at the end.

use std::collections::{BTreeMap, BTreeSet};

use holm_api::{DrainAction, DrainProgress, RemainingVm};
use uuid::Uuid;

use crate::args::Format;
use crate::commands::{Context, operation};
use crate::error::Error;
use crate::output::record::drain::switch_off_warning;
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
    pub async fn show(&mut self, cx: &Context, board: &Progress, drain: &DrainProgress) {
        let mut copying = BTreeMap::new();
        for vm in drain.left.iter().filter(|vm| vm.to.is_some()) {
            let Some((id, details)) = vm.migration.as_ref().and_then(|it| Some((it.operation?, it))) else {
                continue;
            };
            if board.is_shown() {
                // The table is useful without the progress, and the next read of the drain reports a lost connection.
                let read = operation::read(cx, &id.to_string(), None).await;
                copying.extend(read.ok().map(|operation| (id, progress(&operation))));
            } else if cx.output.format == Format::Table && self.announced.insert(id) {
                let downtime =
                    details.downtime.as_ref().map(|it| format!(". Downtime: {it}")).unwrap_or_default();
                note(&format!("{}: {}{downtime}", vm.name, next(vm)));
            }
        }
        board.lines(&detail(drain, &copying, Output::new(cx.output.format).now));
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

/// Prints the result of a finished drain, which `sentence` describes. It is an error if the node must stay on, or if a guest was
/// restarted.
pub fn finish(
    cx: &Context,
    drain: &DrainProgress,
    sentence: &str,
    restarted: Option<String>,
) -> Result<(), Error> {
    let advice = drain.switch_off.as_ref();
    let must_stay_on = match advice {
        None => Some("this release of holmd cannot tell whether the node may go off".to_owned()),
        Some(_) => switch_off_warning(advice),
    };
    let hint = match (&restarted, &must_stay_on) {
        (Some(_), _) => "check these guests. `holm operation list` shows their migrations".to_owned(),
        (None, Some(_)) if advice.is_none() => "the drain stays in effect. Run `holm check` first".to_owned(),
        (None, Some(_)) => {
            format!("the drain stays in effect. To check again, run `holm node show {}`", drain.node)
        }
        (None, None) => {
            let advice = advice.map(|advice| format!("\n{}", advice.summary)).unwrap_or_default();
            return cx.output.done(drain, &format!("{sentence}{advice}"));
        }
    };
    // A script needs the record too.
    if cx.output.format != Format::Table {
        cx.output.one(drain)?;
    }
    let parts = Vec::from_iter(restarted.into_iter().chain(must_stay_on).chain([sentence.to_owned()]));
    Err(Error::Failed { detail: parts.join("\n  "), hint: Some(hint) })
}

/// Fails the dry run of a drain that would fail.
pub fn check_plan(plan: &DrainProgress) -> Result<(), Error> {
    let stuck = plan.left.iter().filter(|vm| vm.next == DrainAction::Stuck).count();
    match plan.switch_off.as_ref().filter(|advice| !advice.safe) {
        _ if stuck > 0 => {
            Err(Error::failed(format!("{} would block the drain of {}", text::count(stuck, "VM"), plan.node)))
        }
        Some(advice) => Err(Error::failed(advice.summary.clone())),
        None => Ok(()),
    }
}

/// The error for a drain that has done all that it can.
pub fn blocked(drain: &DrainProgress) -> Error {
    let stuck = drain.left.iter().filter(|vm| vm.next == DrainAction::Stuck).count();
    let first = format!("the drain of {} cannot finish, because of {}", drain.node, text::count(stuck, "VM"));
    let notes = hindrances(drain).into_iter().chain(staying_volumes(drain)).chain(restarted_guests(drain));
    let detail = notes.fold(first, |text, note| format!("{text}\n  {}", note.replace('\n', "\n  ")));
    let hint = format!(
        "the node stays cordoned, and the drain continues when an obstacle is gone. After failed migrations, repeat \
         the command. To cancel the drain, run `holm \
         node drain {} --cancel`",
        drain.node
    );
    Error::Failed { detail, hint: Some(hint) }
}
