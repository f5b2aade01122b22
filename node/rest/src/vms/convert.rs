//! VMs as REST shows them: names instead of ids, and facts from other records that an operator needs.

use holm_api as api;
use holm_model::actions::{self, VmPhase};
use holm_model::cell_vm::{CellPort, CellVm, MovePhase};
use holm_model::vm::{ObservedState, TaskState, Vm, VmStatus, WantPower};
use holm_model::{self as model, State, codes, readiness};
use holm_node_ops::networks::ports;
use holm_node_ops::placement::convert::{amounts, decision, host_reason, scheduling};
use holm_node_ops::vms::restore::{shown_origin, shown_restore};
use holm_node_ops::volumes::volume_names;
use holm_node_ops::{Project, node_name, replication, snapshots, timestamp};
use holm_sched::controllers::overdue;
use holm_wording::Worded;

use crate::nodes::convert::hypervisor;
use crate::volumes::convert::disks_of;

/// Shows `vm` to a caller who asks about `project`.
pub fn vm(state: &State, project: &Project, vm: &model::vm::Vm) -> api::Vm {
    let node = vm.claim.as_ref().and_then(|claim| state.nodes.get(&claim.node));
    let report = node.and_then(|node| node.report.as_ref());
    let hosts = |reasons: &[model::vm::HostReason]| reasons.iter().map(|r| host_reason(state, r)).collect();
    let epoch = vm.claim.as_ref().map(|claim| claim.epoch);
    api::Vm {
        id: vm.id.0,
        name: vm.name.clone(),
        project: vm.project.clone(),
        status: vm.status,
        task_state: vm.task_state,
        phase: Some(VmPhase::of(state, vm).as_str().to_owned()),
        allowed_actions: actions::allowed(state, vm).map(|action| action.as_str().to_owned()).collect(),
        pause_requested: vm.paused,
        starts_again: state.starts_again(vm),
        description: vm.metadata.description.clone(),
        tags: vm.metadata.tags.iter().cloned().collect(),
        metadata: vm.metadata.pairs.clone(),
        protected: vm.metadata.protected,
        cell: None,
        cell_move: None,
        cell_up: None,
        name_with_cell: None,
        move_changes: Vec::new(),
        node: vm.claim.as_ref().map(|claim| node_name(state, claim.node)),
        node_id: vm.claim.as_ref().map(|claim| claim.node.0),
        node_up: node.map(|node| node.up),
        hypervisor: report.map(|report| match model::hypervisor_versions::of_guest(state, vm) {
            Some((_, version)) => {
                api::Hypervisor { version: version.to_owned(), ..hypervisor(&report.hypervisor) }
            }
            None => hypervisor(&report.hypervisor),
        }),
        epoch: epoch.map(|epoch| epoch.0.0),
        disk_epoch: vm.disk_epoch().filter(|first| Some(*first) != epoch).map(|first| first.0.0),
        flavor: api::vm::VmFlavor {
            id: vm.spec.flavor.0,
            name: vm.spec.flavor_name.clone(),
            vcpus: vm.spec.size.vcpus,
            memory_mib: vm.spec.size.memory_mib,
            disk_gib: vm.spec.size.disk_gib,
        },
        pending: super::resize::pending(state, vm),
        image: image_ref(state, vm.spec.image),
        kernel: vm.spec.kernel.map(|kernel| image_ref(state, kernel)),
        rescue: vm.rescue.map(|rescue| image_ref(state, rescue.image)),
        initramfs: vm.spec.initramfs.map(|initramfs| image_ref(state, initramfs)),
        no_seed: vm.spec.has_no_seed,
        iso: vm.iso.map(|iso| image_ref(state, iso)),
        second_iso: vm.second_iso.map(|iso| image_ref(state, iso)),
        screen: vm.spec.has_screen,
        run_screen: holm_node_ops::vms::screen_setting::of_run(vm),
        usb: holm_node_ops::usb::of_vm(state, vm),
        smbios: vm.spec.smbios.as_deref().cloned(),
        limits: vm.spec.limits.as_deref().copied(),
        expected_pause_s: model::pauses::expected(state, vm).map(|it| it.backup_s),
        last_pause_ms: state.vault.paused_ms.get(&vm.id).copied(),
        cmdline: vm.spec.cmdline.clone(),
        volumes: volume_names(state, &vm.spec.volumes),
        disks: disks_of(state, vm),
        ports: ports(state, vm.id),
        requested_node: vm.spec.node.map(|node| node_name(state, node)),
        on_no_host: vm.spec.on_no_host,
        availability: vm.spec.availability,
        availability_in_force: vm.claim.as_ref().map(|claim| claim.availability),
        copies: Some(if vm.spec.policies.is_replicated { api::replication::COPIES } else { 1 }),
        replication: replication::status::of_vm(state, vm).map(Box::new),
        last_backup_at: state.backups.get(&vm.id).copied().map(timestamp),
        disk_loss: vm.spec.policies.disk_loss,
        restart_policy: vm.spec.policies.restart_policy,
        start_order: vm.spec.policies.start_order,
        start_delay_s: vm.spec.policies.start_delay_s,
        readiness: vm.spec.readiness.as_deref().cloned(),
        readiness_status: readiness::active_check(state, vm)
            .filter(|_| node.is_some_and(|node| node.up))
            .map(|_| holm_api::vm::ReadinessStatus {
                state: readiness::state_of(vm),
                cause: readiness::failure(vm).map(str::to_owned),
            }),
        recovery: recovery(state, vm),
        snapshots: snapshots::names(state, vm),
        snapshot_schedule: snapshots::shown_schedule(state, vm),
        operation: vm.operation.map(|id| id.0),
        migration: super::migrate::running(state, vm),
        restore: shown_restore(state, vm),
        origin: shown_origin(vm),
        lost_disks: holm_node_ops::vms::lost::shown(state, vm).map(Box::new),
        scheduling: scheduling(state, project, &vm.spec.scheduling),
        decision: vm.decision.as_ref().map(|made| decision(state, project, made)),
        power: vm.power.want,
        run: vm.power.run,
        fault: holm_model::disk_faults::shown_fault(state, vm).map(|fault| api::vm::Fault {
            message: fault.message.worded(),
            next_actions: holm_node_ops::next_actions::of([&fault.message.worded()]),
            node: fault.node.map(|node| node_name(state, node)),
            at: timestamp(fault.at),
        }),
        observed: vm.observed.as_ref().map(observed),
        excluded: hosts(&vm.excluded),
        refusals: hosts(&vm.refusals),
        advice: Vec::new(),
        allocations: vm.claim.as_ref().map(|claim| amounts(&claim.resources)).unwrap_or_default(),
        cpus: vm.claim.iter().flat_map(|claim| claim.parts.cpus.iter().copied()).collect(),
        pci_devices: vm.claim.iter().flat_map(|claim| claim.parts.devices.iter().cloned()).collect(),
        reserved_node: vm.reserved.as_ref().map(|reserved| node_name(state, reserved.node)),
        waiting_since: vm.waiting_since.map(timestamp),
        build_deadline: waits_until(state, vm),
        created_at: timestamp(vm.created_at),
        updated_at: timestamp(vm.updated_at),
        revision: vm.revision.0,
        closed_ports: Vec::new(),
        warnings: model::fitness::impairment(state, vm).iter().map(Worded::worded).collect(),
    }
}

/// The end of a VM's wait for a host; none for a VM that lost its node, which waits without end.
fn waits_until(state: &State, vm: &model::vm::Vm) -> Option<api::Timestamp> {
    let since = vm.waiting_since.filter(|_| !vm.recovery.failing_over)?;
    Some(timestamp(model::Timestamp(since.0.saturating_add(state.scheduler.build_timeout_ms()))))
}

fn observed(observed: &model::vm::Observed) -> api::vm::Observed {
    use api::vm::ObservedState as Shown;
    let (state, step, reason) = match &observed.state {
        ObservedState::Progress { step } => (Shown::Progress, Some(step.clone()), None),
        ObservedState::Running => (Shown::Running, None, None),
        ObservedState::Paused => (Shown::Paused, None, None),
        ObservedState::Stopped => (Shown::Stopped, None, None),
        ObservedState::GuestOff => (Shown::GuestOff, None, None),
        ObservedState::Failed { reason } | ObservedState::StartFailed { reason } => {
            (Shown::Failed, None, Some(reason.clone()))
        }
        ObservedState::Unknown { reason } => (Shown::Unknown, None, Some(reason.clone())),
    };
    api::vm::Observed { state, step, reason, run: observed.run, at: timestamp(observed.at) }
}

fn image_ref(state: &State, id: model::ImageId) -> api::vm::ImageRef {
    let name = state.images.get(&id).map_or_else(|| id.to_string(), |image| image.name.clone());
    api::vm::ImageRef { id: id.0, name }
}

pub fn recovery(state: &State, vm: &Vm) -> api::vm::Recovery {
    let of = &vm.recovery;
    let leaving = |vacate: &holm_model::vm::Vacate| api::vm::PendingMove {
        since: timestamp(vacate.since),
        reason: vacate.reason.worded(),
    };
    api::vm::Recovery {
        task_since: of.task_since.filter(|_| vm.task_state.is_some()).map(timestamp),
        overdue: overdue::is_said(state, vm),
        task_deadline: overdue::deadline(state, vm).map(timestamp),
        failing_over: of.failing_over,
        lost_host: of.lost_host.as_ref().map(Worded::worded),
        restarts: of.restarts,
        next_restart_at: of.next_restart_at.or(of.retry_at).map(timestamp),
        leaving: of.vacate.as_ref().map(leaving),
        // A VM that is on is already moving there, or was placed elsewhere.
        moved_to: of
            .move_to
            .filter(|_| vm.power.want == WantPower::Off)
            .and_then(|node| state.nodes.get(&node))
            .map(|node| node.name.clone()),
        stopped_for_drain_of: of.stopped_for.map(|node| node_name(state, node)),
    }
}

/// Shows the move of a VM to another cell, if there is one, or if the last one failed.
pub fn cell_move(state: &State, vm: &CellVm) -> Option<api::CellMove> {
    let moving = vm.moving.as_deref()?;
    let to =
        state.cells.cells.get(&moving.to).map_or_else(|| moving.to.to_string(), |cell| cell.name.clone());
    let cells = vm.cell.iter().chain([&moving.to]).filter_map(|cell| state.cells.cells.get(cell));
    let away = cells.filter(|_| vm.move_under_way().is_some()).find(|cell| !cell.up);
    let message = match &moving.phase {
        MovePhase::Copying { total_bytes: 0, .. } if moving.is_preparing => {
            "the destination cell is preparing for the VM".to_owned()
        }
        MovePhase::Copying { total_bytes: 0, .. } => "shutting down the VM and copying its disk".to_owned(),
        MovePhase::Copying { done_bytes, total_bytes } => {
            let what = if moving.is_preparing { "image" } else { "disk" };
            format!("copying the {what}: {} %", done_bytes.saturating_mul(100) / total_bytes)
        }
        MovePhase::Switching { .. } => "switching to the copy".to_owned(),
        MovePhase::Abandoning { message }
            if [codes::move_vm_deleted(), codes::move_vm_deleting()].contains(message) =>
        {
            message.worded()
        }
        MovePhase::Abandoning { message } => format!("the VM stays in its cell: {}", message.worded()),
        MovePhase::Ended => {
            moving.refusals.last().map(|refusal| refusal.message.worded()).unwrap_or_default()
        }
    };
    let message = match away {
        Some(cell) => format!("{message} (waiting for cell {}, which is unreachable)", cell.name),
        None => message,
    };
    Some(api::CellMove { to, under_way: vm.move_under_way().is_some(), message })
}

/// Shows a VM that a cell has, or is to have, as far as the top knows it.
pub fn cell_vm(state: &State, vm: &CellVm) -> api::Vm {
    let cell = vm.cell.and_then(|cell| state.cells.cells.get(&cell));
    let (status, task_state) = match vm.delete_asked {
        true => (VmStatus::Deleting, Some(TaskState::Deleting)),
        false => (vm.status, vm.task_state),
    };
    let at = timestamp(vm.created_at);
    let port = |port: &CellPort| api::Port {
        network: port.network.clone(),
        network_id: port.network_id.0,
        mac: port.mac.to_string(),
        ip: port.ip.map(|ip| ip.to_string()),
        publish: port.publish.clone(),
        ..Default::default()
    };
    api::Vm {
        id: vm.id.0,
        name: vm.name().to_owned(),
        project: vm.project().to_owned(),
        status,
        task_state,
        phase: None,
        allowed_actions: Vec::new(),
        pause_requested: vm.status == VmStatus::Paused && vm.fault.is_none(),
        starts_again: false,
        description: vm.metadata.description.clone(),
        tags: vm.metadata.tags.iter().cloned().collect(),
        metadata: vm.metadata.pairs.clone(),
        protected: vm.metadata.protected,
        cell: cell.map(|cell| cell.name.clone()),
        cell_move: cell_move(state, vm),
        cell_up: cell.map(|cell| cell.up),
        name_with_cell: state.cells.site_name(vm).map(|site| api::vm::with_cell(vm.name(), Some(site))),
        move_changes: vm.move_changes.clone(),
        hypervisor: vm.hypervisor.map(|kind| api::Hypervisor {
            kind,
            version: String::new(),
            reason: String::new(),
        }),
        ports: vm.ports.iter().map(port).collect(),
        node: vm.node.as_ref().map(|node| (**node).clone()),
        // A command that waits for the VM stops when the cell does not answer.
        node_up: cell.zip(vm.node.as_ref()).map(|(cell, node)| {
            let problems = cell.summary.as_ref().and_then(|it| it.problems.as_ref());
            cell.up && !problems.is_some_and(|it| it.nodes_down.contains(&**node))
        }),
        flavor: api::vm::VmFlavor {
            id: Default::default(),
            name: (*vm.flavor).clone(),
            vcpus: vm.size.vcpus,
            memory_mib: vm.size.memory_mib,
            disk_gib: vm.size.disk_gib,
        },
        image: api::vm::ImageRef { id: Default::default(), name: (*vm.image).clone() },
        fault: vm.fault.as_ref().map(|fault| api::vm::Fault {
            message: fault.worded(),
            node: None,
            at: at.clone(),
            next_actions: Vec::new(),
        }),
        power: if vm.status == VmStatus::Shutoff { WantPower::Off } else { WantPower::On },
        waiting_since: vm
            .request
            .as_ref()
            .filter(|_| vm.waits())
            .map(|request| timestamp(request.waiting_since)),
        created_at: at.clone(),
        updated_at: timestamp(vm.updated_at),
        revision: vm.revision.0,
        // The rest is the cell's: `GET` of the VM alone asks there.
        node_id: None,
        pending: None,
        rescue: None,
        iso: None,
        second_iso: None,
        screen: false,
        run_screen: None,
        usb: Vec::new(),
        smbios: None,
        limits: None,
        expected_pause_s: None,
        last_pause_ms: None,
        epoch: None,
        disk_epoch: None,
        kernel: None,
        initramfs: None,
        no_seed: false,
        cmdline: None,
        volumes: Vec::new(),
        disks: Vec::new(),
        requested_node: None,
        on_no_host: api::vm::OnNoHost::default(),
        availability: api::Availability::default(),
        availability_in_force: None,
        copies: None,
        replication: None,
        last_backup_at: None,
        disk_loss: api::DiskLoss::default(),
        restart_policy: api::RestartPolicy::default(),
        start_order: 0,
        start_delay_s: 0,
        readiness: None,
        readiness_status: None,
        recovery: api::vm::Recovery::default(),
        snapshots: Vec::new(),
        snapshot_schedule: None,
        operation: None,
        migration: None,
        restore: None,
        origin: None,
        lost_disks: None,
        scheduling: api::Scheduling::default(),
        decision: None,
        run: 0,
        observed: None,
        excluded: Vec::new(),
        refusals: Vec::new(),
        advice: Vec::new(),
        allocations: Default::default(),
        cpus: Vec::new(),
        pci_devices: Vec::new(),
        reserved_node: None,
        build_deadline: None,
        closed_ports: Vec::new(),
        warnings: Vec::new(),
    }
}
