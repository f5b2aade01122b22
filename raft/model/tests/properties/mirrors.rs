//! Generates the commands of replicated VMs. Most steps aim at a VM that has a mirror, so that histories reach its rare states.

use holm_model::command::*;
use holm_model::mirror::record::{AttachmentId, Change, Ticket};
use holm_model::mirror::{NO_NODE, ReplicationPolicy};
use holm_model::operation::{Arrival, JobResult, MigrationRequest};
use holm_model::vm::{Availability, StopMode, Vm, VmPolicies, WantPower};
use holm_model::*;
use proptest::prelude::*;

use crate::healthy::{self, leadership};
use crate::steps::{boot, create, report, restore_request, vm_id, volume_id};

/// The number of actions that [`command`] knows.
const ACTIONS: u8 = 40;

/// One command. `variant` chooses the node and the options.
#[derive(Clone, Copy, Debug)]
pub struct MirrorStep {
    vm: u8,
    /// None lets the cluster make progress.
    action: Option<u8>,
    variant: u8,
}

pub fn step() -> impl Strategy<Value = MirrorStep> {
    let action = (0..3 * ACTIONS).prop_map(|action| (action < ACTIONS).then_some(action));
    (0..8u8, action, 0..60u8).prop_map(|(vm, action, variant)| MirrorStep { vm, action, variant })
}

pub fn create_replicated(n: u8) -> Command {
    let policies = VmPolicies { is_replicated: true, ..VmPolicies::default() };
    Command::CreateVm(CreateVm { availability: Availability::Failover, policies, ..create(n) })
}

pub fn command(step: MirrorStep, state: &State, now: Timestamp) -> Command {
    let MirrorStep { vm: n, action, variant } = step;
    let is_target = |vm: &&Vm| vm.spec.policies.is_replicated || vm.mirror.is_some() || vm.id == vm_id(0);
    let targets: Vec<&Vm> = state.vms.values().filter(is_target).collect();
    let Some(vm) = targets.get(usize::from(n) % targets.len().max(1)) else { return create_replicated(0) };
    let command = match action {
        None => healthy::next_command(state, vm, now)
            .or_else(|| advance_operation(state, vm).filter(|_| variant.is_multiple_of(2)))
            .or_else(|| repair(state, vm, variant)),
        Some(action @ 0..14) => of_member(vm, action, variant),
        Some(action @ 14..22) => Some(of_cluster(state, vm, action - 14, variant)),
        Some(action) => Some(of_user(vm, action - 22, variant)),
    };
    command.unwrap_or(Command::VerifyCopies(VerifyCopies { vm: vm.id }))
}

/// The report of a node that can hold copies and many VMs.
pub fn good_report(state: &State, node: NodeId) -> Command {
    let (peer_addr, api_addr) = (format!("h{node}:1"), format!("h{node}:2"));
    let (sequence, report) = (state.revision.0, report(boot(0), 8, 8_000));
    Command::ReportNode(ReportNode { node, sequence, peer_addr, api_addr, report })
}

/// Ends a fault of one node.
fn repair(state: &State, vm: &Vm, variant: u8) -> Option<Command> {
    let record = state.nodes.values().nth(usize::from(variant) % state.nodes.len())?;
    let node = record.id;
    Some(match (&record.report, &record.fence) {
        (Some(report), Some(fence)) => Command::UnfenceNode(UnfenceNode {
            node,
            boot_id: report.boot_id,
            fence: fence.revision,
            found: 0,
        }),
        _ if !record.up => Command::SetNodeUp(SetNodeUp { leadership: leadership(state), node, up: true }),
        _ if record.replication_facts().is_none() || variant.is_multiple_of(4) => good_report(state, node),
        _ if state.nodes.len() < 4 => {
            let node = state.last_node_id.0 + 1;
            let (peer_addr, api_addr) = (format!("h{node}:1"), format!("h{node}:2"));
            Command::AddNode(AddNode { name: format!("node{node}"), peer_addr, api_addr })
        }
        _ => Command::ReportMirror(ReportMirror { vm: vm.id, node, report: MirrorReport::Problem(None) }),
    })
}

fn advance_operation(state: &State, vm: &Vm) -> Option<Command> {
    let (running, claim) = (state.operation_on(vm)?, vm.claim.as_ref()?);
    let (operation, node) = (running.id, claim.node);
    let advance = |milestone| {
        Command::AdvanceOperation(AdvanceOperation { operation, node, milestone, losses: Vec::new() })
    };
    Some(match (running.migration(), &vm.destination) {
        (Some(migration), _) if running.is_committing => {
            let arrival =
                if migration.is_live { Arrival::Resumed { pause_ms: None } } else { Arrival::Stored };
            Command::FinishMigration(FinishMigration { operation, node, arrival })
        }
        (Some(_), Some(to)) => {
            Command::HandOver(HandOver { vm: vm.id, node, from: claim.epoch, to: to.epoch })
        }
        (Some(_), None) => {
            let node = vm.mirror.as_ref()?.other_than(node)?.node;
            Command::ReserveMigration(ReserveMigration { leadership: leadership(state), operation, node })
        }
        _ if !running.is_committing => advance(Milestone::Commit),
        _ if running.restore().is_some() => advance(Milestone::Succeed),
        _ => Command::FinishJob(FinishJob { operation, node, result: JobResult::Done }),
    })
}

/// Any change or report of a member, whether or not its plan would make it.
fn of_member(vm: &Vm, action: u8, variant: u8) -> Option<Command> {
    let mirror = vm.mirror.as_ref()?;
    let member = |n: u8| mirror.record.members[usize::from(n % 2)].node;
    let (node, subject, attachment) = (member(variant), member(variant / 2), AttachmentId(variant.into()));
    let change = |change| Some(healthy::change(vm, node, change));
    let planned = |planned| change(MirrorChange::Planned(planned));
    let report = |report| Some(Command::ReportMirror(ReportMirror { vm: vm.id, node, report }));
    match action {
        0 | 1 => planned(Change::Report(node, (!variant.is_multiple_of(3)).then_some(attachment))),
        2 | 3 => planned(Change::Drop(subject)),
        4 => planned(Change::Admit(subject, Ticket(2))),
        5 => planned([Change::Confirm, Change::RecordStop, Change::RecordStart][usize::from(variant % 3)]),
        6 => planned([Change::EndClaim, Change::HandOver, Change::Place(node)][usize::from(variant % 3)]),
        7 => change(MirrorChange::Seeded { attachment, pristine: vec![vm.id.into()] }),
        8 => change(MirrorChange::SetDisks),
        9 => change(if variant.is_multiple_of(3) { MirrorChange::Dissolve } else { MirrorChange::GoOffline }),
        10 => report(MirrorReport::Problem(Some("full".into()))),
        11 if variant.is_multiple_of(3) => report(MirrorReport::LacksSnapshot(*vm.snapshots.ids.first()?)),
        11 => report(MirrorReport::HasSnapshot(*vm.snapshots.ids.first()?)),
        _ => report(MirrorReport::Verified {
            operation: mirror.operation?,
            differing_bytes: (variant % 3).into(),
        }),
    }
}

/// A fault, or a decision of the leader or an operator about a node.
fn of_cluster(state: &State, vm: &Vm, action: u8, variant: u8) -> Command {
    let (leadership, any) = (leadership(state), NodeId(u64::from(variant % 5)));
    let node = vm.mirror.as_ref().map_or(any, |mirror| mirror.record.members[usize::from(variant % 2)].node);
    let replaces =
        vm.mirror.as_ref().and_then(|mirror| mirror.dropped()).map_or(NO_NODE, |member| member.node);
    let place = |choice| Command::PlaceCopy(PlaceCopy { leadership, vm: vm.id, replaces, choice });
    let keep = |node| Command::KeepCopy(KeepCopy { vm: vm.id, node, accept_data_loss: true, expected: None });
    match action {
        0 | 1 => Command::FenceNode(FenceNode { leadership, node }),
        2 => Command::SetNodeUp(SetNodeUp { leadership, node, up: false }),
        3 => Command::RemoveNode(RemoveNode { node, confirm_node_off: !variant.is_multiple_of(3) }),
        4 if variant.is_multiple_of(7) => place(CopyChoice::Refused("full".into())),
        4 => place(CopyChoice::Node(any)),
        5 | 6 => keep(if variant.is_multiple_of(3) { any } else { node }),
        _ if variant.is_multiple_of(2) => {
            let (vms, stop) = (vec![vm.id], StopMode::Force);
            Command::VacateVms(VacateVms { to: None, leadership, vms, reason: "drain".into(), stop })
        }
        _ => {
            let replace_after_ms = Some(u64::from(variant) * 1_000);
            let replication = Some(ReplicationPolicy { replace_after_ms, ..ReplicationPolicy::default() });
            Command::SetClusterPolicy(SetClusterPolicy { replication, ..SetClusterPolicy::default() })
        }
    }
}

fn of_user(record: &Vm, action: u8, variant: u8) -> Command {
    let (vm, volume, is_odd) = (record.id, volume_id(variant % 3), variant % 2 == 1);
    let (admitted, expected) = (None, None);
    match action {
        0 | 1 => {
            let (want, stop) = (if is_odd { WantPower::On } else { WantPower::Off }, StopMode::Force);
            Command::SetVmPower(SetVmPower {
                vm,
                want,
                reboot: variant.is_multiple_of(3) && is_odd,
                stop,
                admitted,
                expected,
            })
        }
        2 | 3 => Command::SetVmPolicies(SetVmPolicies {
            vm,
            is_replicated: Some(!variant.is_multiple_of(3)),
            availability: (variant.is_multiple_of(5)).then_some(Availability::Failover),
            disk_loss: (variant.is_multiple_of(4)).then_some(vm::DiskLoss::Recreate),
            admitted,
            expected,
            ..SetVmPolicies::default()
        }),
        4 => Command::CreateLocalVolume(CreateLocalVolume {
            id: volume,
            name: format!("v{variant}"),
            size_gib: 2,
            no_backup: false,
        }),
        5 | 6 => Command::AttachVolume(AttachVolume { vm, volume, admitted, expected }),
        7 => Command::DetachVolume(DetachVolume { vm, volume, expected }),
        8 => Command::ResizeVolume(ResizeVolume {
            id: volume,
            size_gib: (variant % 9).into(),
            admitted,
            expected,
        }),
        9 => Command::ResizeVm(ResizeVm { vm, disk_gib: Some((variant % 9).into()), ..ResizeVm::default() }),
        10..=12 => {
            let request = MigrationRequest { cold: is_odd, ..MigrationRequest::default() };
            Command::BeginMigration(BeginMigration { vm, request, leadership: None, expected })
        }
        13 => Command::BeginRestore(BeginRestore { vm, request: restore_request(true), expected }),
        14 => Command::EvacuateVm(EvacuateVm { vm, confirm_node_off: true, admitted, expected }),
        15 => {
            let operation = record.mirror.as_ref().and_then(|mirror| mirror.operation).filter(|_| is_odd);
            let operation = operation.or(record.operation).unwrap_or_default();
            Command::CancelOperation(CancelOperation {
                operation,
                force: true,
                damaged_input: false,
                expected,
            })
        }
        16 if variant.is_multiple_of(3) => Command::DeleteVm(DeleteVm { vm, expected }),
        _ => create_replicated(variant % 3),
    }
}
