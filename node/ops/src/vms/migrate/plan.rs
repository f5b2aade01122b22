//! Words the scheduler's outlook on a migration as a plan, and as the refusal of an impossible request.

use holm_api::{Code, MigrationCost, MigrationObstacle, MigrationPlan};
use holm_model::actions::{self, VmAction};
use holm_model::node::{HypervisorKind, Node};
use holm_model::operation::MigrationRequest;
use holm_model::vm::{Vm, WantPower};
use holm_model::{Message, NodeId, Reason, State, codes, fitness, migration, screen, usb};
use holm_sched::migration::{Outlook, outlook};
use holm_sched::queue::HELD_BACK_BY;
use holm_vmm::storage::Cost;
use holm_wording::Worded;

use crate::{Failure, Project, node_name, vm_name};

/// Replaces the refusal by the N+1 policy for a caller of one project, because that names the VMs of all projects.
const NEEDED_FOR_FAILOVER: &str = "failover VMs need this capacity";

pub struct Assessment {
    pub plan: MigrationPlan,
    /// Present if the migration is impossible.
    pub refusal: Option<Failure>,
}

/// Assesses a migration of `vm` that begins now. None if the VM has no node.
pub fn assess(state: &State, project: &Project, vm: &Vm, request: &MigrationRequest) -> Option<Assessment> {
    let source = state.nodes.get(&vm.claim.as_ref()?.node)?;
    let outlook = visible_outlook(state, project, vm, request, source.id);
    let name = |node: NodeId| node_name(state, node);
    let cold_alternative =
        outlook.cold_destination.filter(|_| outlook.is_live && outlook.destination.is_none());
    // A cold migration is no way around a missing network.
    let cold_alternative = cold_alternative.filter(|to| {
        state.nodes.get(to).is_some_and(|to| fitness::lost_network(state, vm, source, to).is_none())
    });
    let destination =
        outlook.destination.filter(|node| *node != source.id).and_then(|node| state.nodes.get(&node));
    let mut plan = MigrationPlan {
        vm: vm_name(state, vm.id),
        from: source.name.clone(),
        to: outlook.destination.map(name),
        live: outlook.is_live,
        summary: String::new(),
        obstacles: obstacles(state, &outlook),
        cold_alternative: cold_alternative.map(name),
        cost: None,
        simulated: source
            .report
            .as_ref()
            .is_some_and(|report| report.hypervisor.kind == HypervisorKind::Simulated),
        warnings: destination.map(|to| warnings(state, vm, to, outlook.is_live)).unwrap_or_default(),
    };
    plan.summary = summary(&plan, vm);
    let refusal = outlook.failure(state).map(|reason| refusal(&plan, &outlook, request, reason));
    Some(Assessment { plan, refusal })
}

/// Adds the amount of data to `plan`, and the obstacle of a pause that would be too long. `disks` is the measurement of the VM's node.
pub fn add_cost(plan: &mut MigrationPlan, state: &State, vm: &Vm, request: &MigrationRequest, disks: &Cost) {
    let pause_ms = disks.migration_pause_ms().filter(|_| plan.live);
    plan.cost = Some(MigrationCost {
        disk_bytes: disks.data_bytes,
        snapshot_bytes: state.snapshots_of(vm).map(|snapshot| snapshot.data_bytes).sum(),
        memory_bytes: if plan.live { vm.spec.size.memory_mib << 20 } else { 0 },
        expected_pause_ms: pause_ms,
    });
    let refuse =
        |pause_ms| migration::refuse_long_pause(&plan.vm, &plan.from, pause_ms, request.max_pause_ms);
    if let Some(refusal) = pause_ms.and_then(refuse) {
        plan.obstacles.insert(0, MigrationObstacle { node: None, message: refusal.worded() });
        plan.cold_alternative = plan.to.take().or(plan.cold_alternative.take());
        plan.summary = summary(plan, vm);
    }
}

/// Adds an obstacle that also prevents a cold migration.
pub fn refuse(plan: &mut MigrationPlan, vm: &Vm, obstacle: MigrationObstacle) {
    plan.obstacles.insert(0, obstacle);
    (plan.to, plan.cold_alternative) = (None, None);
    plan.summary = summary(plan, vm);
}

/// Adds the amount of data to the plan of a replicated VM, whose destination already has its disks and snapshots.
pub fn add_cost_without_disks(plan: &mut MigrationPlan, vm: &Vm) {
    let memory_bytes = if plan.live { vm.spec.size.memory_mib << 20 } else { 0 };
    plan.cost =
        Some(MigrationCost { disk_bytes: 0, snapshot_bytes: 0, memory_bytes, expected_pause_ms: None });
}

/// The outlook as the caller may see it. Its destination is `source` if that is the requested node.
fn visible_outlook(
    state: &State,
    project: &Project,
    vm: &Vm,
    request: &MigrationRequest,
    source: NodeId,
) -> Outlook {
    let unplanned = Outlook { is_live: migration::is_live(vm, request.cold), ..Outlook::default() };
    if let Err(reason) = actions::check(state, VmAction::Migrate, vm) {
        return Outlook { source_refusal: reason.message().cloned(), ..unplanned };
    }
    if request.node == Some(source) {
        return Outlook { destination: Some(source), ..unplanned };
    }
    let mut outlook = outlook(state, vm, request);
    for refusal in
        outlook.refusals.iter_mut().filter(|refusal| project.is_only() && refusal.by == HELD_BACK_BY)
    {
        refusal.message = NEEDED_FOR_FAILOVER.to_owned().into();
    }
    outlook
}

/// The obstacle of the VM itself comes first.
fn obstacles(state: &State, outlook: &Outlook) -> Vec<MigrationObstacle> {
    // Both name a passed-through device.
    let of_guest = outlook.obstacles.iter().find(|obstacle| obstacle.node.is_none());
    let of_vm = outlook.source_refusal.as_ref().or(of_guest.map(|obstacle| &obstacle.message));
    let to_live =
        outlook.obstacles.iter().filter_map(|obstacle| Some((Some(obstacle.node?), &obstacle.message)));
    let to_any = outlook.refusals.iter().map(|refusal| (Some(refusal.node), &refusal.message));
    let all = of_vm.map(|message| (None, message)).into_iter().chain(to_live).chain(to_any);
    all.map(|(node, message)| MigrationObstacle {
        node: node.map(|node| node_name(state, node)),
        message: message.worded(),
    })
    .collect()
}

fn summary(plan: &MigrationPlan, vm: &Vm) -> String {
    let MigrationPlan { vm: name, from, .. } = plan;
    match &plan.to {
        Some(_) if plan.is_already_there() => format!("VM {name} is already on {from}"),
        Some(to) if plan.live => format!("VM {name} can migrate live from {from} to {to}"),
        Some(to) if vm.power.want == WantPower::On => {
            format!(
                "VM {name} can migrate cold from {from} to {to}. It is shut down first, and started again afterwards"
            )
        }
        Some(to) => format!("VM {name} can migrate cold from {from} to {to}. It stays off"),
        None if plan.cold_alternative.is_some() => format!("VM {name} cannot migrate live from {from}"),
        None if plan.obstacles.is_empty() => {
            format!("VM {name} cannot migrate, because the cluster has no other node")
        }
        None => format!("VM {name} cannot migrate from {from}"),
    }
}

fn warnings(state: &State, vm: &Vm, to: &Node, is_live: bool) -> Vec<String> {
    let (name, mut warnings) = (vm_name(state, vm.id), Vec::new());
    if vm.paused && !is_live {
        warnings.push(format!("VM {name} is paused, and a cold migration discards the memory of its guest"));
    }
    let fault = screen::node_fault(to).filter(|_| vm.spec.has_screen);
    warnings.extend(fault.map(|reason| codes::screen_unavailable_on(&to.name, &reason).worded()));
    let lost = usb::devices_of(state, vm).filter(|device| !usb::is_on(device, to));
    warnings.extend(lost.map(|device| {
        format!("VM {name} does not get its USB device `{}` on node {}", device.name, to.name)
    }));
    let missing = fitness::networks_of(state, vm).filter(|network| fitness::lacks(to, network.id));
    warnings.extend(
        missing.map(|network| {
            format!("node {} cannot connect VM {name} to the network {}", to.name, network.name)
        }),
    );
    warnings
}

fn refusal(plan: &MigrationPlan, outlook: &Outlook, request: &MigrationRequest, reason: Message) -> Failure {
    let mut failure = Failure::from(Reason::WrongState { message: reason });
    // The refusals of a VM name the VM and the next step themselves.
    let is_of_nodes = outlook.source_refusal.is_none();
    if is_of_nodes {
        let mode = if plan.cold_alternative.is_some() { " live" } else { "" };
        failure.detail = format!("VM `{}` cannot migrate{mode}: {}", plan.vm, failure.detail);
    }
    if let Some(node) = &plan.cold_alternative {
        let option = request.node.map(|_| format!(" --node {node}")).unwrap_or_default();
        return failure.hint(format!(
            "a cold migration to {node} is possible. It shuts the guest down, and starts it again there. Run `holm vm migrate \
             {}{option} --cold`",
            plan.vm
        ));
    }
    match is_of_nodes {
        true if outlook.refusals.iter().any(|refusal| refusal.by == HELD_BACK_BY) => {
            Failure { code: Code::NPlusOne, ..failure }.hint(
                "choose another node, or free some capacity. To allow the migration anyway, run `holm scheduler set \
                 --n-plus-one warn`",
            )
        }
        true if plan.obstacles.is_empty() => failure.hint("add a node to the cluster first"),
        true => failure.hint(format!("`holm vm explain {}` shows the result for every node", plan.vm)),
        false => failure,
    }
}
