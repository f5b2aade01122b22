//! Names the parts of a replaced site that have not returned. It examines the result, not the plan.

use std::collections::BTreeSet;

use holm_model::backup::{SiteVm, SiteVmState};
use holm_model::backups::lineage;
use holm_model::names::qualified_name;
use holm_model::vm::{Vm, VmStatus};
use holm_model::volume::Volume;
use holm_model::{State, lost_disks};
use holm_node_base::spare::order::Order;
use holm_node_ops::cells::adoption::volumes_with_data;
use holm_node_ops::{Failure, vm_name};
use uuid::Uuid;

/// One sentence for each loss. `failure` is that of the last restore.
pub fn describe(state: &State, failure: Option<Failure>, order: &Order) -> Vec<String> {
    let since = state.generations.last().map(|it| it.began).unwrap_or_default();
    let restores = state.vault.site_restores.values().filter(|it| it.began > since);
    let entries = Vec::from_iter(restores.flat_map(|it| it.vms.values()));

    let is_faulty = |vm: &&Vm| {
        (vm.status == VmStatus::Error || lost_disks::describe(state, vm).is_some())
            && !state.vault.drill_vms.contains_key(&vm.id)
    };
    let mut losses = Vec::from_iter(state.vms.values().filter(is_faulty).map(|vm| advice(state, vm)));
    let absent = entries.iter().filter(|it| {
        it.state.lacks_data() && it.volume().is_none() && state.find_vm(&it.project, &it.name).is_none()
    });
    let absent = BTreeSet::from_iter(absent.map(|it| qualified_name(&it.project, &it.name)));
    losses.extend(absent.iter().map(|name| not_restored(name)));
    if losses.is_empty() {
        losses.extend(failure.map(|it| it.detail));
    }
    // The top knows the records that are newer than the cluster state, and those that a user has deleted meanwhile.
    let restored = restored_ids(state, &entries);
    let recorded = state.vms.keys().flat_map(|vm| lineage(state, *vm)).map(|it| it.0);
    let recorded = BTreeSet::from_iter(recorded.chain(volumes_with_data(state).map(|it| it.id.0)));
    let is_back = |id: &Uuid| restored.contains(id) || recorded.contains(id);
    let vms =
        order.vms.iter().filter(|(_, name)| !absent.contains(*name)).map(|(id, name)| (id.0, "VM", name));
    let known = vms.chain(order.volumes.iter().map(|(id, name)| (id.0, "Volume", name)));
    losses.extend(known.filter(|(id, ..)| !is_back(id)).map(|(_, kind, name)| {
        format!(
            "{kind} {name} was not restored, because the newest backups lack it, or it was deleted meanwhile"
        )
    }));
    let lost = state.volumes.values().filter(|it| it.is_lost() && !restored.contains(&it.id.0));
    losses.extend(lost.filter(|it| state.users_of_volume(it.id).next().is_none()).map(of_volume));
    losses
}

/// The VMs and the disks in the backups that were restored.
fn restored_ids(state: &State, entries: &[&SiteVm]) -> BTreeSet<Uuid> {
    let restored = entries.iter().filter(|it| it.state == SiteVmState::Restored);
    let backups = restored.filter_map(|it| state.vault.catalog.get(&it.backup?));
    backups
        .flat_map(|it| it.content.chunk_bytes.keys().map(|disk| disk.0).chain(it.vm().map(|vm| vm.0)))
        .collect()
}

fn not_restored(name: &str) -> String {
    format!("VM {name} was not restored. Fix the cause in the warnings, and run `holm backup restore --all`")
}

fn advice(state: &State, vm: &Vm) -> String {
    let name = vm_name(state, vm.id);
    match (lost_disks::awaits_restore(state, vm), lost_disks::unrestored(state, vm)) {
        (true, None) => {
            format!(
                "VM {name} has no backup. To start it with empty disks, run `holm vm accept-loss {name}` and `holm vm start {name}`"
            )
        }
        (true, Some(_)) => not_restored(&name),
        (false, _) => format!("VM {name} does not run. Check it with `holm vm show {name}`"),
    }
}

fn of_volume(volume: &Volume) -> String {
    let name = qualified_name(&volume.project, &volume.name);
    match volume.no_backup {
        true => format!("Volume {name} has lost its latest data, because it is left out of backups"),
        false => {
            format!("Volume {name} was not restored. `holm backup restore --all` in the cell names the cause")
        }
    }
}
