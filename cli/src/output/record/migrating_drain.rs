//! The output for a drain: the next step of each VM, and the choices for those that block it.

use std::collections::BTreeMap;

use holm_api::{DrainAction, DrainPinned, DrainProgress, MigratingDrain, RemainingVm};
use uuid::Uuid;

use super::field;
use crate::output::table::{self, Table};
use crate::output::text::{self, Now};

/// The details of the drain. `copying` has the progress of running migrations, by operation.
pub fn detail(drain: &DrainProgress, copying: &BTreeMap<Uuid, String>, now: Now) -> String {
    let since = drain.since.as_ref().map(|since| format!("{} ago", now.age(since))).unwrap_or_default();
    let mut fields = vec![
        field("Drain of", &drain.node),
        field("State", super::drain::state(drain)),
        field("Since", since),
    ];
    fields.extend(match (&drain.migration, drain.pinned) {
        (Some(options), _) => [
            field("Method", "migrate running VMs live, and stopped VMs cold"),
            field("Fallback", fallback(options)),
        ],
        (None, pinned) => [
            field(
                "Pinned VMs",
                if pinned == DrainPinned::Stop {
                    "stopped until the node is uncordoned"
                } else {
                    "kept running"
                },
            ),
            field("Guests get", format!("{} s to shut down", drain.stop_timeout_s)),
        ],
    });
    let mut text = table::fields(&fields);
    if !drain.left.is_empty() {
        let mut left = Table::new(&["VM", "AVAILABILITY", "NEXT", "DOWNTIME"]);
        for vm in &drain.left {
            let details = vm.migration.clone().unwrap_or_default();
            let progress = details.operation.and_then(|id| copying.get(&id));
            let next = progress.map_or_else(|| next(vm), |progress| format!("{}: {progress}", next(vm)));
            let downtime = details.downtime.unwrap_or_default();
            left.row(vec![vm.name.clone(), vm.availability.as_str().into(), next, downtime]);
        }
        text += &format!("\n{}", left.render());
    }
    let notes = hindrances(drain).into_iter().chain(staying_volumes(drain)).chain(restarted_guests(drain));
    notes.fold(text, |text, note| format!("{text}\n{note}\n"))
}

fn fallback(options: &MigratingDrain) -> &'static str {
    match (options.allow_cold, options.fallback) {
        (false, None) => "none",
        (true, None) => "migrate cold",
        (false, Some(DrainPinned::Stop)) => "stop until the node is uncordoned",
        (false, Some(DrainPinned::Keep)) => "keep on the node",
        (true, Some(DrainPinned::Stop)) => "migrate cold, or stop until the node is uncordoned",
        (true, Some(DrainPinned::Keep)) => "migrate cold, or keep on the node",
    }
}

/// A paragraph for each VM that should migrate but does not, with the reason and any choices.
pub fn hindrances(drain: &DrainProgress) -> Vec<String> {
    let paragraph = |vm: &RemainingVm| {
        let details = vm.migration.clone().unwrap_or_default();
        let yet = if vm.next == DrainAction::Moves { " yet" } else { "" };
        let (first, refusals) = match details.reason {
            Some(reason) => (format!("{} does not migrate{yet}: {reason}", vm.name), &[][..]),
            None if vm.refusals.is_empty() => return None,
            None => {
                (format!("{} does not fit on any other node and keeps running", vm.name), &vm.refusals[..])
            }
        };
        let refusals = refusals.iter().map(|host| format!("{}: {}: {}", host.node, host.by, host.message));
        Some(refusals.chain(details.choices).fold(first, |text, line| format!("{text}\n  {line}")))
    };
    let should_migrate = |vm: &&RemainingVm| {
        drain.migration.is_some() || matches!(vm.next, DrainAction::Moves | DrainAction::Stuck)
    };
    drain.left.iter().filter(should_migrate).filter_map(paragraph).collect()
}

/// A sentence about the local volumes that the drain leaves behind.
pub fn staying_volumes(drain: &DrainProgress) -> Option<String> {
    let volumes = Some(&drain.migration.as_ref()?.staying_volumes).filter(|volumes| !volumes.is_empty())?;
    Some(format!(
        "{} still stores {} without a VM: {}. A local volume migrates only with a VM that it is attached to",
        drain.node,
        text::count(volumes.len(), "local volume"),
        volumes.join(", ")
    ))
}

/// A sentence about the guests that did not survive their migration.
pub fn restarted_guests(drain: &DrainProgress) -> Option<String> {
    let vms = Some(&drain.migration.as_ref()?.restarted_vms).filter(|vms| !vms.is_empty())?;
    Some(format!(
        "the drain restarted {} whose memory was lost in the migration: {}",
        text::count(vms.len(), "guest"),
        vms.join(", ")
    ))
}

/// The next step of a VM.
pub fn next(vm: &RemainingVm) -> String {
    let migration = vm.migration.clone().unwrap_or_default();
    let mode = if migration.live == Some(true) { "live" } else { "cold" };
    let to = vm.to.as_ref().map(|to| format!(" to {to}")).unwrap_or_default();
    match vm.next {
        DrainAction::Leaving if migration.live.is_none() => "moving".into(),
        DrainAction::Leaving => format!("migrating {mode}{to}"),
        DrainAction::Moves if migration.live.is_some() => format!("waiting to migrate {mode}{to}"),
        DrainAction::Moves if migration.reason.is_some() => "waiting for its other copy to catch up".into(),
        DrainAction::Moves if vm.to.is_some() => format!("waiting to move{to}"),
        DrainAction::Moves => "waiting, because the VM is busy".into(),
        DrainAction::Stuck => "blocks the drain".into(),
        DrainAction::Stopping => "shutting down".into(),
        DrainAction::Stops => "waiting to shut down".into(),
        DrainAction::Kept if vm.migration.is_none() || migration.running => "keeps running".into(),
        DrainAction::Kept => "stays on the node, stopped".into(),
    }
}
