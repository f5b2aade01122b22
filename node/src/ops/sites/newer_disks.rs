//! A restored cell can have disks that are newer than its records. The top repeats its orders there, and must not replace them.

use holm_api::site::{Action, Effect, SiteChange};
use holm_model::State;
use holm_model::trash::{Cause, Stage};
use holm_model::vm::Vm;

use crate::ops::node_name;

/// One obstacle for each VM that would lose a root disk which its record may not describe.
pub fn obstacles(state: &State, project: &str, changes: &[SiteChange]) -> Vec<String> {
    let mut obstacles: Vec<String> = changes
        .iter()
        .filter(|it| it.effect == Effect::DestroysData && it.action != Action::Keep)
        .filter_map(|it| obstacle(state, state.find_vm(project, it.record.strip_prefix("vms/")?)?))
        .collect();
    obstacles.dedup();
    obstacles
}

fn obstacle(state: &State, vm: &Vm) -> Option<String> {
    let (name, node) = (&vm.name, vm.claim.as_ref()?.node);
    if state.awaits_report_of(node) {
        return Some(format!(
            "the disk of VM {name} may be newer than the restored state of the cell, and node `{}` has not reported since. \
             Run `holm check` in the cell",
            node_name(state, node)
        ));
    }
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
