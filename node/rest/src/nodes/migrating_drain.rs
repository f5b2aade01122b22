//! The plan of a drain, as REST shows it.

use std::collections::{BTreeMap, BTreeSet};

use holm_api as api;
use holm_model::node::{Drain, DrainPinned, Node};
use holm_model::operation::{DEFAULT_MAX_PAUSE_MS, MigrationCause, Operation, OperationResult};
use holm_model::switch_off::may_run;
use holm_model::{State, VmId};
use holm_node_ops::placement::convert::host_reason;
use holm_node_ops::placement::downtime;
use holm_node_ops::vms::migrate::space::Fit;
use holm_node_ops::{node_name, vm_name};
use holm_sched::migrating_drain::{self, Departure, Status, Step};
use holm_wording::Worded;

const UNTIL_UNCORDON: &str = "until the node is uncordoned";

/// The options and the state of a drain that migrates all VMs, and the VMs that remain.
pub fn progress(
    state: &State,
    node: &Node,
    drain: Drain,
) -> (Option<api::MigratingDrain>, Vec<api::RemainingVm>) {
    let plan = migrating_drain::plan(state, node, drain);
    let volumes = migrating_drain::unattached_volumes(state, node.id).into_iter();
    let shown = drain.migration.map(|options| api::MigratingDrain {
        allow_cold: options.allows_cold,
        fallback: options.has_fallback.then_some(drain.pinned),
        max_pause_ms: options.max_pause_ms.unwrap_or(DEFAULT_MAX_PAUSE_MS),
        blocked: matches!(migrating_drain::status_of(state, &plan), Status::Blocked(_)),
        staying_volumes: volumes.map(|of| holm_model::names::qualified_name(&of.project, &of.name)).collect(),
        restarted_vms: vms_of(state, |operation| {
            state.drain_that_restarted_guest(operation) == Some(node.id)
        }),
        cold_migrated_vms: vms_of(state, |operation| has_restarted_cold(operation, node, drain)),
    });
    let refusals = migrating_drain::refusals(state, &plan);
    let left = plan.iter().map(|departure| {
        let refusals = refusals.get(&departure.vm.id).into_iter().flatten();
        let refusals = refusals.map(|reason| host_reason(state, reason)).collect();
        api::RemainingVm { refusals, ..remaining(state, drain, departure) }
    });
    (shown, left.collect())
}

/// Corrects the plan of a dry run by the free space of its destinations.
pub fn add_fits(state: &State, plan: &mut api::DrainProgress, mut fits: BTreeMap<VmId, Fit>) {
    let fallback = plan.migration.as_ref().and_then(|it| it.fallback);
    for vm in &mut plan.left {
        let details = vm.migration.get_or_insert_default();
        match fits.remove(&VmId(vm.id)) {
            None => {}
            Some(Fit::To(node)) => vm.to = Some(node_name(state, node)),
            Some(Fit::Unknown(reason)) => {
                details.downtime =
                    details.downtime.take().map(|it| format!("{it}. The move may fail: {reason}"));
            }
            Some(Fit::Nowhere(reason)) => {
                (vm.next, details.downtime) = match fallback {
                    None => (api::DrainAction::Stuck, None),
                    Some(DrainPinned::Stop) if details.running => {
                        (api::DrainAction::Stops, Some(UNTIL_UNCORDON.to_owned()))
                    }
                    Some(_) => (api::DrainAction::Kept, None),
                };
                (vm.to, details.live, details.reason) = (None, None, Some(reason));
            }
        }
    }
    let is_idle =
        plan.left.iter().all(|vm| matches!(vm.next, api::DrainAction::Stuck | api::DrainAction::Kept));
    if let Some(options) = &mut plan.migration {
        options.blocked = is_idle && plan.left.iter().any(|vm| vm.next == api::DrainAction::Stuck);
    }
}

fn has_restarted_cold(operation: &Operation, node: &Node, drain: Drain) -> bool {
    let is_of_drain = operation.migration().is_some_and(|migration| {
        migration.from == node.id && migration.request.cause == MigrationCause::Drain && !migration.is_live
    });
    let has_succeeded = operation
        .end
        .as_ref()
        .is_some_and(|end| end.at >= drain.since && end.result == OperationResult::Succeeded);
    is_of_drain && has_succeeded && operation.starts_vm
}

/// The names of the VMs of the selected operations.
fn vms_of(state: &State, is_selected: impl Fn(&Operation) -> bool) -> Vec<String> {
    let names = state.operations.values().filter(|operation| is_selected(operation)).map(|operation| {
        let vm = operation.vm().filter(|vm| state.vms.contains_key(vm));
        vm.map_or_else(|| operation.target.name.clone(), |vm| vm_name(state, vm))
    });
    names.collect::<BTreeSet<_>>().into_iter().collect()
}

fn downtime_of(state: &State, drain: Drain, Departure { vm, step }: &Departure<'_>) -> Option<String> {
    let options = migrating_drain::options(drain);
    let cold = || downtime::cold(state, vm, drain.stop_timeout_s);
    let live = || {
        let pause = downtime::live(options.max_pause_ms.unwrap_or(DEFAULT_MAX_PAUSE_MS));
        if options.allows_cold { format!("{pause}. If that fails, {}", cold()) } else { pause }
    };
    Some(match step {
        Step::Migrating { .. } if state.migration_of(vm)?.1.is_live => live(),
        Step::Migrates { is_live: true, .. } => live(),
        Step::Migrating { .. } | Step::Migrates { .. } | Step::Restarts { .. } => cold(),
        Step::Waits | Step::AwaitsCopy(_) if vm.is_on() && vm.recovery.vacate.is_none() => live(),
        Step::Stops(_) => UNTIL_UNCORDON.to_owned(),
        Step::Waits | Step::AwaitsCopy(_) | Step::Stopping | Step::Stays(_) | Step::Blocked(_) => {
            return None;
        }
    })
}

fn remaining(state: &State, drain: Drain, departure: &Departure<'_>) -> api::RemainingVm {
    let vm = departure.vm;
    let mut details = api::RemainingMigration {
        running: may_run(vm),
        downtime: downtime_of(state, drain, departure),
        ..Default::default()
    };
    let mut destination = None;
    let next = match &departure.step {
        Step::Migrating { operation } => {
            let migration = state.migration_of(vm).map(|(_, migration)| migration);
            details.operation = Some(operation.0);
            details.live = migration.map(|migration| migration.is_live);
            destination = migration.and_then(|migration| migration.to);
            api::DrainAction::Leaving
        }
        Step::Migrates { to, is_live } => {
            (destination, details.live) = (Some(*to), Some(*is_live));
            api::DrainAction::Moves
        }
        Step::Restarts { to } => {
            destination = Some(*to);
            api::DrainAction::Moves
        }
        Step::Waits if vm.recovery.vacate.is_some() => api::DrainAction::Leaving,
        Step::Waits => api::DrainAction::Moves,
        Step::AwaitsCopy(reason) => {
            details.reason = Some(reason.worded());
            api::DrainAction::Moves
        }
        Step::Stopping => api::DrainAction::Stopping,
        Step::Stops(_) => api::DrainAction::Stops,
        Step::Stays(_) => api::DrainAction::Kept,
        Step::Blocked(hindrance) => {
            details.choices = hindrance.choices(state, vm);
            api::DrainAction::Stuck
        }
    };
    if let Step::Stops(hindrance) | Step::Stays(hindrance) | Step::Blocked(hindrance) = &departure.step {
        details.reason = Some(hindrance.reason.worded());
    }
    api::RemainingVm {
        name: vm_name(state, vm.id),
        id: vm.id.0,
        availability: vm.spec.availability,
        next,
        to: destination.map(|node| node_name(state, node)),
        refusals: Vec::new(),
        lost_snapshots: Vec::new(),
        migration: Some(details),
    }
}
