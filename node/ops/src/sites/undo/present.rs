//! Finds the records and the trashed disks of a journal in the state, and plans the reversal.

use holm_api::Code;
use holm_model::site::Site;
use holm_model::site_journal::{EarlierRecord, Journal};
use holm_model::trash::{Cause, Stage, TrashItem};
use holm_model::vm::{TaskState, Vm, VmStatus};
use holm_model::{NodeId, State, VmId, codes};
use holm_site_file::reverse::{FormerDisk, Present, Reversal, StepResult, Trashed, reverse};
use holm_wording::Worded;

use super::journal::{closed_entry, journal_of};
use crate::sites::order::UndoOrder;
use crate::sites::{find, live};
use crate::{Failure, Project, Result, node_name, trash};

pub fn reversal(state: &State, project: &Project, site: &str, order: &UndoOrder) -> Result<Reversal> {
    let site = find(state, project, site)?;
    let stored = journal(site, order)?;
    let mut present = Present {
        live: live::records(state, project, &site.name),
        owned: site.owned.clone().into_iter().collect(),
        has_trash: trash::keeps_ms(state).is_some(),
        of_missed_rollout: order.of_missed_rollout.clone(),
        ..Present::default()
    };
    let (mut closed, mut warnings) = (Journal::new(&stored.owned), order.warnings.clone());
    for (key, entry) in &stored.entries {
        let entry = closed_entry(state, site, entry, present.live.get(key), StepResult::Unknown);
        if let Some(name) = key.strip_prefix("vms/") {
            let disk = entry.earlier.as_ref().and_then(|it| former_disk(state, it));
            present.disks.extend(disk.map(|disk| (key.clone(), disk)));
            present
                .halted
                .extend(state.find_vm(project.name(), name).is_some_and(has_halted).then(|| key.clone()));
            let created = entry.created.as_ref().and_then(|it| vm_with(state, &it.id));
            let renamed = created.filter(|vm| vm.name != name);
            warnings.extend(renamed.map(|vm| format!("VM {name} was renamed to {}, and stays", vm.name)));
        }
        closed.entries.insert(key.clone(), entry);
    }
    let mut reversal = reverse(&closed, &present);
    reversal.warnings.extend(warnings);
    Ok(reversal)
}

/// The name of a VM whose disks are on their way to or from the trash. A plan is reliable only after their arrival.
pub fn awaited(state: &State, site: &Site, order: &UndoOrder) -> Option<String> {
    journal(site, order).ok()?.entries.iter().find_map(|(key, entry)| {
        let (name, earlier) =
            (key.strip_prefix("vms/")?, entry.earlier.as_ref().filter(|it| it.disk.is_some())?);
        let is_changing = vm_with(state, &earlier.id).is_some_and(|vm| {
            (vm.operation.is_some() || vm.status == VmStatus::Deleting)
                && vm.claim.as_ref().is_none_or(|it| is_up(state, it.node))
        });
        let is_moving =
            item_of(state, earlier).is_some_and(|it| it.stage != Stage::Stored && is_up(state, it.node));
        (is_changing || is_moving).then(|| name.to_owned())
    })
}

fn journal<'a>(site: &'a Site, order: &'a UndoOrder) -> Result<&'a Journal> {
    order.derived.as_ref().or_else(|| journal_of(site)).ok_or_else(|| {
        Failure::new(Code::WrongState, "the cell no longer has the journal of the rollout")
            .hint(super::order::WITHOUT_UNDO)
    })
}

fn vm_with<'a>(state: &'a State, id: &str) -> Option<&'a Vm> {
    state.vms.get(&id.parse::<VmId>().ok()?)
}

fn is_orphan(state: &State, id: &str) -> bool {
    state.files.values().flat_map(|it| &it.orphans).any(|it| !it.disks.is_empty() && it.id.to_string() == id)
}

fn is_up(state: &State, node: NodeId) -> bool {
    state.nodes.get(&node).is_some_and(|node| node.up)
}

/// A VM that a user has stopped has not halted.
fn has_halted(vm: &Vm) -> bool {
    let is_by_guest =
        vm.fault.as_ref().is_some_and(|it| it.message.worded() == codes::guest_powered_off().worded());
    vm.status == VmStatus::Error
        || vm.task_state == Some(TaskState::Restarting)
        || vm.status == VmStatus::Shutoff && is_by_guest
}

fn item_of<'a>(state: &'a State, earlier: &EarlierRecord) -> Option<&'a TrashItem> {
    let (disk, id) = (earlier.disk?, earlier.id.parse::<VmId>().ok()?);
    let cause = if earlier.is_deleted { Cause::Deleted } else { Cause::Rebuilt };
    let is_it = |item: &&TrashItem| {
        item.cause == cause
            && item.began > disk.since
            && item.stage != Stage::Deleting
            && item.root().is_some()
            && item.vm.as_ref().is_some_and(|vm| vm.id == id && vm.spec.image == disk.image)
    };
    state.trash.values().filter(is_it).min_by_key(|item| item.began)
}

fn former_disk(state: &State, earlier: &EarlierRecord) -> Option<FormerDisk> {
    let why = match (vm_with(state, &earlier.id).filter(|_| earlier.is_deleted), item_of(state, earlier)) {
        (Some(vm), None) if vm.status == VmStatus::Deleting => {
            "its node is still deleting it. Try again later".to_owned()
        }
        (Some(vm), _) if vm.status != VmStatus::Deleting => {
            format!("it was restored as `{}`. Give it its earlier name", vm.name)
        }
        (_, None) if earlier.is_deleted && is_orphan(state, &earlier.id) => {
            "a node still has its disk, but the cell has no record of it. Run `holm check` in the cell, and adopt the VM under its earlier name".to_owned()
        }
        (_, None) => return None,
        (_, Some(item)) if !is_up(state, item.node) => format!(
            "its earlier root disk is on node `{}`, which is down. Start that node, or remove it to give the disk up",
            node_name(state, item.node)
        ),
        (_, Some(item)) if !earlier.is_deleted && !state.images.contains_key(&earlier.disk?.image) => {
            format!(
                "its earlier image was deleted. To get its data back, run `holm trash restore {} --replace-disk` in the cell",
                item.id
            )
        }
        (_, Some(item)) => return Some(FormerDisk::Trashed(Trashed { item: item.id, node: item.node })),
    };
    Some(FormerDisk::Blocked(why))
}
