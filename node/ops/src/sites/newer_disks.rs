//! A restored cell can have disks that are newer than its records. The top repeats its orders there, and must not replace them.

use std::ops::RangeInclusive;

use holm_api::site::{Action, ApplyOptions, Effect, SiteChange};
use holm_model::backup::{Backup, VOLUME_PREFIX};
use holm_model::names::qualified_name;
use holm_model::node_files::OrphanKind;
use holm_model::trash::{Cause, Stage};
use holm_model::vm::Vm;
use holm_model::{Revision, State};
use holm_node_cells::exchange::ApprovedAt;

use super::order::Order;
use crate::node_name;

/// One obstacle for each VM that would lose a root disk which its record may not describe.
pub fn obstacles(
    state: &State,
    project: &str,
    changes: &[SiteChange],
    order: &Order,
    is_undo: bool,
) -> Vec<String> {
    let since_loss = since_loss(state);
    let of_change = |change: &SiteChange| {
        let vm = state.find_vm(project, change.record.strip_prefix("vms/")?)?;
        let is_recent =
            since_loss.as_ref().zip(order.approved_at.as_ref()).and_then(|(since, at)| match is_undo {
                true => Some(since.contains(&at.own)),
                false => is_approved_in(since, at, order.request.options, change.action, change.is_approved),
            });
        match is_recent {
            Some(false) => Some(outdated(&vm.name, change.action, is_undo)),
            Some(true) if !is_undo => unreported(state, vm),
            _ => unreported(state, vm).or_else(|| lost_item(state, vm)),
        }
    };
    let mut obstacles: Vec<String> = changes
        .iter()
        .filter(|it| it.effect == Effect::DestroysData && it.action != Action::Keep)
        .filter_map(of_change)
        .collect();
    obstacles.dedup();
    obstacles
}

/// The obstacles and the warnings for VMs and volumes that the order creates, and that the cell may have had before its restore.
pub fn forgotten(
    state: &State,
    project: &str,
    changes: &[SiteChange],
    order: &Order,
) -> (Vec<String>, Vec<String>) {
    let (mut obstacles, mut warnings) = (Vec::new(), Vec::new());
    let is_recent = |since: RangeInclusive<Revision>| {
        order.approved_at.as_ref().is_some_and(|at| since.contains(&at.own))
    };
    let is_outdated = since_loss(state).is_some_and(|since| !is_recent(since));
    let created = |kind: &'static str| {
        let created = changes.iter().filter(|it| it.action == Action::Create && it.setting.is_none());
        created.filter_map(move |it| it.record.strip_prefix(kind))
    };
    warnings.extend(created("volumes/").filter(|_| is_outdated).map(|name| {
        format!("volume {name} is new and empty. If the cell had it before it was restored or recovered, its data is missing")
    }));
    for name in created("volumes/") {
        obstacles.extend(unrestored_backup(state, project, &format!("{VOLUME_PREFIX}{name}")).map(|backup| {
            format!(
                "volume {name} would be empty, but has a backup that was not restored. Run `holm backup restore --all` in the \
                 cell, or give the data up with `holm backup delete {} --force`",
                backup.short_id()
            )
        }));
    }
    for name in created("vms/") {
        let mut orphans = state.files.values().flat_map(|it| &it.orphans);
        if let Some(backup) = unrestored_backup(state, project, name) {
            obstacles.push(format!(
                "VM {name} would get a blank disk, but has a backup that was not restored. Run `holm backup restore --all` in \
                 the cell, or give the data up with `holm backup delete {} --force`",
                backup.short_id()
            ));
        } else if !is_outdated {
            continue;
        } else if orphans.any(|it| {
            matches!(it.kind, OrphanKind::Vm(_) | OrphanKind::Copy { .. })
                && !it.disks.is_empty()
                && it.name.as_ref().is_none_or(|known| known == name)
        }) {
            obstacles.push(format!(
                "VM {name} would get a blank disk, but a node still has a VM that the restored cell has no record of. \
                 Run `holm orphan list` in the cell, and adopt or delete that VM"
            ));
        } else {
            warnings.push(format!(
                "VM {name} gets a blank disk from its image. If the cell had this VM before it was restored or recovered, \
                 its data is in a backup, or on a node that has not returned"
            ));
        }
    }
    (obstacles, warnings)
}

/// The backup from which the latest restore of the site has not created this VM. A VM that had a record keeps it until a user
/// deletes it.
fn unrestored_backup<'a>(state: &'a State, project: &str, name: &str) -> Option<&'a Backup> {
    let restores = state.vault.site_restores.values().filter(|it| !it.vms.is_empty() && it.covers(project));
    let vm = restores.max_by_key(|it| it.began)?.vms.get(&qualified_name(project, name))?;
    state
        .vault
        .catalog
        .get(&vm.backup?)
        .filter(|it| vm.state.lacks_data() && (vm.volume().is_some() || it.vm() != vm.vm))
}

/// Whether a running node has yet to report its disks to the restored cell.
pub fn awaits_reports(state: &State) -> bool {
    state.nodes.values().any(|node| node.up && state.awaits_report_of(node.id))
}

/// The revisions since the cell last lost changes. The upper end excludes another restore of the same backup, whatever its clock
/// showed.
fn since_loss(state: &State) -> Option<RangeInclusive<Revision>> {
    state.generations.iter().rfind(|it| !it.is_complete).map(|it| it.began..=state.revision)
}

/// None unless the change is an approved rebuild or replacement.
fn is_approved_in(
    period: &RangeInclusive<Revision>,
    at: &ApprovedAt,
    options: ApplyOptions,
    action: Action,
    has_missed_approval: bool,
) -> Option<bool> {
    let has_option = match action {
        Action::Rebuild => options.allow_rebuild,
        Action::Replace => options.allow_replace,
        _ => return None,
    };
    match has_option {
        true => Some(period.contains(&at.own)),
        false => has_missed_approval.then(|| at.missed.iter().all(|it| period.contains(it))),
    }
}

fn outdated(name: &str, action: Action, is_undo: bool) -> String {
    let next = match action {
        _ if is_undo => "roll out the earlier file",
        Action::Replace => "start a new rollout with --allow-replace",
        _ => "start a new rollout with --allow-rebuild",
    };
    format!(
        "the disk of VM {name} may be newer than its record, because the cell was restored or recovered after the approval. \
         Back the VM up, and then {next}, which discards the disk's data"
    )
}

fn unreported(state: &State, vm: &Vm) -> Option<String> {
    let (name, node) = (&vm.name, vm.claim.as_ref()?.node);
    state.awaits_report_of(node).then(|| {
        format!(
            "the disk of VM {name} may be newer than the restored state of the cell, and node `{}` has not reported since. \
             Run `holm check` in the cell",
            node_name(state, node)
        )
    })
}

fn lost_item(state: &State, vm: &Vm) -> Option<String> {
    let name = &vm.name;
    let item = state.trash.values().find(|it| {
        it.cause == Cause::Lost
            && it.stage != Stage::Deleting
            && it.disks.iter().any(|disk| disk.id.0 == vm.id.0)
    })?;
    Some(format!(
        "VM {name} may already have had this change, because the trash has a disk of it that the cell had no record of. \
         Repeating the change would replace its present data. Back the VM up first, and then run \
         `holm trash restore {id} --name NAME` or `holm trash empty {id}` in the cell",
        id = item.id
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_approval_after_the_restore_covers_a_disk() {
        let check = |action: Action, allow_rebuild: bool, own: u64, missed: &[u64]| {
            let at =
                ApprovedAt { own: Revision(own), missed: missed.iter().copied().map(Revision).collect() };
            let options = ApplyOptions { allow_rebuild, ..ApplyOptions::default() };
            is_approved_in(&(Revision(100)..=Revision(120)), &at, options, action, !missed.is_empty())
        };
        assert_eq!(check(Action::Rebuild, true, 0, &[]), Some(false));
        assert_eq!(check(Action::Rebuild, true, 900, &[]), Some(false));
        assert_eq!(check(Action::Rebuild, true, 100, &[0]), Some(true));
        assert_eq!(check(Action::Rebuild, false, 100, &[0, 100]), Some(false));
        assert_eq!(check(Action::Rebuild, false, 100, &[100]), Some(true));
        assert_eq!(check(Action::Replace, true, 100, &[0]), Some(false));
        assert_eq!(check(Action::Update, true, 0, &[0]), None);
    }
}
