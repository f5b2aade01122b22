//! Chooses the VMs that must prove a release or a reboot: all that ran before it, and all that run now.
//!
//! The guests themselves were not changed, so users may stop or delete them, and each may power itself off once.

use holm_model::upgrade::Upgrade;
use holm_model::vm::{Vm, VmStatus};
use holm_model::{State, Timestamp};
use holm_node_cells::exchange::Evidence;

use crate::proof::{self, Guest, has_crashed, is_meant_to_run, new_fault};

/// `upgrade` has installed the release. Without `since`, as after a resume, only the present state of the VMs counts.
pub fn of(state: &State, upgrade: Option<&Upgrade>, since: Option<Timestamp>) -> Result<Evidence, String> {
    let (mut guests, mut doubt) = (Vec::new(), None);
    let is_kept = |vm: &&Vm| vm.status != VmStatus::Deleting && !state.vault.drill_vms.contains_key(&vm.id);
    for vm in state.vms.values().filter(is_kept) {
        let has_run = match upgrade.filter(|run| run.has_switched()) {
            Some(run) => run.nodes.values().any(|node| node.guests.contains_key(&vm.id)),
            // A reboot has no list. A VM that failed before it and is still being retried has not run.
            None => vm.claim.is_some() && vm.recovery.retry_at.is_none() && new_fault(vm, since).is_some(),
        };
        if !has_run && vm.status != VmStatus::Active {
            continue;
        }
        doubt = doubt.or_else(|| proof::stopped_by_itself(state, vm)).or_else(|| proof::not_ready(vm));
        if vm.status == VmStatus::Error || is_meant_to_run(state, vm) {
            guests.push(Guest {
                vm,
                has_restarted: has_run && since.is_some_and(|since| has_crashed(state, vm, since)),
            });
        }
    }
    let down = state.nodes.values().find(|node| !node.up);
    Ok(match (proof::of_guests(state, &guests, since)?, down, doubt) {
        (_, Some(node), _) => Evidence::Pending(format!("node {} is down", node.name)),
        (None | Some(Evidence::Proved), _, Some(why)) => Evidence::Nothing(why),
        (Some(evidence), ..) => evidence,
        (None, ..) if state.vms.is_empty() => Evidence::Unneeded,
        (None, ..) => Evidence::Nothing("no VM of the cell runs".to_owned()),
    })
}
