//! Long histories of replicated VMs, with recoveries. No entry may lose a VM's data or make a stale copy current.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};

use holm_model::command::*;
use holm_model::mirror::Mirror;
use holm_model::mirror::record::{Change, CopyState};
use holm_model::vm::{Vm, VmStatus};
use holm_model::*;
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;

use crate::commands::command_of;
use crate::mirrors::{self, create_replicated, good_report};
use crate::steps::{self, Step};
use crate::{begin, claims_fit, copies, entry, snapshots};

/// The commands that must succeed on a VM with an established mirror, and the conditions that such a VM must reach.
const REQUIRED: &str = "AttachVolume BeginRestore CancelOperation CloneVm CreateSnapshot DeleteVm DetachVolume FenceNode HandOver \
    KeepCopy PlaceCopy PlaceVms RebuildVm Released RemoveNode ResizeVm ResizeVolume RestoreSnapshot SetVmPolicies VerifyCopies \
    Degraded InDoubt Protected Removing RestartNeeded Resynchronising Waiting offline replaced dissolved";

fn draw<S: Strategy>(strategy: &S, runner: &mut TestRunner) -> S::Value {
    strategy.new_tree(runner).unwrap().current()
}

/// A history. None stands for a recovery that has lost entries. Drawing steps singly saves the data for shrinking.
fn history(runner: &mut TestRunner) -> Vec<Option<Step>> {
    let any_step = steps::step();
    let step = |_| match draw(&(0..500u16), runner) {
        0 => None,
        1..50 => Some(Step::Snapshot(draw(&snapshots::step(), runner))),
        50..65 => Some(Step::Copy(draw(&copies::step(), runner))),
        65..110 => Some(draw(&any_step, runner)),
        _ => Some(Step::Mirror(draw(&mirrors::step(), runner))),
    };
    (0..300).map(step).collect()
}

/// Runs a history, and adds the facts about its replicated VMs to `reached`.
fn run(steps: &[Option<Step>], reached: &mut BTreeSet<String>) -> Result<(), String> {
    let mut state = begin();
    let mut opening = [1, 2, 3].map(|node| good_report(&state, NodeId(node))).to_vec();
    opening.push(create_replicated(0));
    let opening: Vec<_> = opening.into_iter().map(|command| Some(Step::Command(command))).collect();
    let mut accepted = Vec::new();
    for (n, step) in (1..).zip(opening.iter().chain(steps)) {
        let (before, n) = (state.clone(), n * 100);
        let Some(step) = step else {
            begin_generation(&mut state, crate::time_of(n), &"node1".into(), false, &[NodeId(2)].into());
            let leadership =
                BeginLeadership { node: NodeId(1), term: 1, incarnation: Incarnation::default() };
            apply(&mut state, &entry(Command::BeginLeadership(leadership), None, n, before.revision));
            accepted.push(None);
            invariant::check(&state).map_err(|error| explain(&error, &accepted))?;
            continue;
        };
        let entry = entry(command_of(step, &state, n), None, n, state.revision);
        let command = &entry.proposal.command;
        accepted.push(Some(command.clone()));
        let applied = catch_unwind(AssertUnwindSafe(|| apply(&mut state, &entry)));
        if let Reply::Rejected(_) = applied.map_err(|_| explain("apply panicked", &accepted))?.reply {
            if (State { revision: before.revision, ..state.clone() }) != before {
                return Err(explain("a refusal changed the state", &accepted));
            }
            accepted.pop();
            continue;
        }
        check(&before, &state, command).map_err(|error| explain(&error, &accepted))?;
        note(&before, &state, command, reached);
    }
    match snapshot::decode(&snapshot::encode(&state)) {
        Ok(decoded) if decoded == state => Ok(()),
        _ => Err("the snapshot differs from the state".to_owned()),
    }
}

/// An error with the latest commands that were accepted, and the recoveries among them.
fn explain(error: &str, accepted: &[Option<Command>]) -> String {
    let line = |command: &Option<Command>| match command {
        Some(command) => format!("{command:?}").chars().take(250).collect(),
        None => "a recovery".to_owned(),
    };
    let lines: Vec<String> = accepted[accepted.len().saturating_sub(30)..].iter().map(line).collect();
    format!("{error}, after:\n{}\n", lines.join("\n"))
}

fn check(before: &State, after: &State, command: &Command) -> Result<(), String> {
    invariant::check(after)?;
    claims_fit(before, after)?;
    for (vm, mirror) in before.mirrors() {
        let next = after.vms.get(&vm.id);
        let fault = volume_fault(mirror, next, after).or_else(|| mirror_fault(vm, mirror, next?, command));
        fault.map_or(Ok(()), |fault| Err(format!("VM {}: {fault}", vm.name)))?;
    }
    Ok(())
}

fn state_on(mirror: &Mirror, node: NodeId) -> CopyState {
    mirror.record.pair(node).map_or(CopyState::Dropped, |(own, _)| own.state)
}

fn mirror_fault(vm: &Vm, mirror: &Mirror, next: &Vm, command: &Command) -> Option<&'static str> {
    let change = if let Command::ChangeMirror(c) = command { Some(&c.change) } else { None };
    let Some(later) = next.mirror.as_deref() else {
        let has_data = mirror.is_established || vm.status != VmStatus::Build;
        let is_intended = change == Some(&MirrorChange::Dissolve)
            || matches!(command, Command::RemoveNode(_) | Command::EvacuateVm(_));
        return (has_data && !is_intended).then_some("it lost its disks");
    };
    let may_add = matches!(change, Some(MirrorChange::Planned(Change::Admit(..))))
        || matches!(command, Command::KeepCopy(_));
    let was_dropped = |node| state_on(mirror, node) == CopyState::Dropped;
    let new_owner = later.record.owner.filter(|owner| mirror.record.owner != Some(*owner));
    if later.record != mirror.record && later.record.generation.0 <= mirror.record.generation.0 {
        Some("its record changed within one generation")
    } else if !may_add && later.members().any(|it| it.state != CopyState::Dropped && was_dropped(it.node)) {
        Some("a dropped copy became current")
    } else {
        new_owner.filter(|owner| was_dropped(*owner)).map(|_| "it was placed on a dropped copy")
    }
}

/// A volume that leaves its mirror must be on a node with a complete copy, or be marked as lost.
fn volume_fault(mirror: &Mirror, next: Option<&Vm>, after: &State) -> Option<&'static str> {
    let later = next.and_then(|vm| vm.mirror.as_deref());
    let left = mirror.disks.iter().filter(|disk| later.is_none_or(|later| later.disk(disk.id).is_none()));
    let volumes = left.filter_map(|disk| after.disks.get(&disk.id)).filter(|disk| !disk.is_root());
    let mut states =
        volumes.flat_map(|disk| &disk.nodes).map(|node| state_on(later.unwrap_or(mirror), *node));
    states
        .any(|state| matches!(state, CopyState::Dropped | CopyState::Joining))
        .then_some("a volume is stale")
}

fn note(before: &State, after: &State, command: &Command, reached: &mut BTreeSet<String>) {
    for (vm, mirror) in before.mirrors() {
        let next = after.vms.get(&vm.id);
        let later = next.and_then(|vm| vm.mirror.as_deref());
        let is_clone = matches!(command, Command::CloneVm(clone) if clone.source == vm.id);
        let is_replaced = |later: &Mirror| mirror.members().any(|member| !later.has_member(member.node));
        let facts = [
            (command.name(), mirror.is_established && (next != Some(vm) || is_clone)),
            ("offline", mirror.is_offline && mirror.is_established),
            ("replaced", matches!(command, Command::PlaceCopy(_)) && later.is_some_and(is_replaced)),
            ("dissolved", matches!(command, Command::ChangeMirror(_)) && later.is_none()),
        ];
        reached.extend(facts.iter().filter(|(_, holds)| *holds).map(|(fact, _)| (*fact).to_owned()));
        reached.extend(replication::protection(before, vm).map(|it| format!("{:?}", it.state)));
    }
}

#[test]
fn fixed_histories_reach_every_condition_and_lose_no_data() {
    let (mut runner, mut errors) = (TestRunner::deterministic(), String::new());
    let mut missing: Vec<&str> = REQUIRED.split(' ').collect();
    // Each new kind of command changes the histories, so the limit is far above the usual need.
    for _ in 0..1_000 {
        let mut reached = BTreeSet::new();
        errors.extend(run(&history(&mut runner), &mut reached).err());
        missing.retain(|fact| !reached.contains(*fact));
        if missing.is_empty() {
            break;
        }
    }
    assert!(errors.is_empty() && missing.is_empty(), "not reached: {missing:?}\n{errors}");
}

/// `PROPTEST_CASES` sets the number of histories.
#[test]
#[ignore = "slow: searches many histories"]
fn random_histories_lose_no_data() {
    let mut runner = TestRunner::default();
    let cases = 0..runner.config().cases;
    let errors: String =
        cases.filter_map(|_| run(&history(&mut runner), &mut BTreeSet::new()).err()).collect();
    assert!(errors.is_empty(), "{errors}");
}
