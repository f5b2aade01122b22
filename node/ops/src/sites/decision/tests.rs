use crate::test_vm::record;
use holm_model::cell::AsOf;
use holm_model::command::{Actor, AddNode, InitCluster, Proposal, SiteReport};
use holm_model::site::{Baseline, Owned, Watched};
use holm_model::version::rules_of;
use holm_model::vm::{Fault, TaskState, Vm, VmStatus, WantPower};
use holm_model::{Command, Entry, NodeId, Reply, Revision, Timestamp};
use holm_node_cells::exchange::Evidence;
use uuid::Uuid;

use super::*;
use crate::sites::{present, site_command};
use crate::{Caller, Project};

struct Cell {
    state: State,
    version: u32,
}

impl Cell {
    fn new(version: u32) -> Self {
        let mut cell = Self { state: State::default(), version };
        let first_node = AddNode { name: "a".into(), peer_addr: "h:1".into(), api_addr: "h:2".into() };
        cell.write(Command::InitCluster(InitCluster {
            cluster: ClusterId(Uuid::from_u128(1)),
            name: "cell".into(),
            first_node,
        }));
        cell
    }

    fn write(&mut self, command: Command) {
        assert!(command.needs_version() <= self.version, "{command:?}");
        let actor = Actor { name: "top".into(), project: "default".into() };
        let proposal = Proposal { key: None, seen: self.state.revision, actor, command };
        let entry = Entry { rules: rules_of(self.version), ..Entry::new(Timestamp(1_000), proposal) };
        let reply = holm_model::apply(&mut self.state, &entry).reply;
        assert!(matches!(reply, Reply::Done(_)), "{reply:?}");
    }

    fn site(&self) -> &Site {
        self.state.fleet.site("default", "shop").unwrap()
    }

    fn respond(&mut self, call: &SiteCall) -> SiteReply {
        match decide(&self.state, &Intent::new(Caller::root(), Project::default(), &[]), call).unwrap() {
            Decision::Reply(reply) => return reply,
            Decision::Write(changes) => {
                changes.into_iter().for_each(|it| self.write(site_command("shop", it)))
            }
            Decision::NeedsOrder | Decision::Report => {}
        }
        report(&self.state, "default", call).unwrap()
    }

    fn succeed(&mut self, call: &SiteCall, steps: Vec<SiteReport>) {
        self.respond(call);
        let number = self.site().application.number;
        let begin = SiteReport::Begin { before: (self.version < 8).then(|| Secret::new(Vec::new())) };
        let end = SiteReport::Progress(Progress::new(Stage::Succeeded, ""));
        for report in [vec![begin], steps, vec![end]].concat() {
            self.write(site_command("shop", SiteChange::Report { number, report }));
        }
    }
}

/// A call about a rollout with the number 2.
fn call(id: Option<u128>, (generation, revision): (u32, u64), expected: Expected) -> SiteCall {
    let issued = AsOf { generation, revision: Revision(revision) };
    SiteCall {
        ticket: Ticket {
            top: ClusterId(Uuid::from_u128(9)),
            rollout: 2,
            issued,
            id: id.map(Uuid::from_u128),
        },
        site: "shop".into(),
        is_held: false,
        is_undo: false,
        is_replaced: false,
        order: Some(SiteOrder::default()),
        expected,
        is_soaking: false,
        wants_evidence: false,
        age_ms: None,
    }
}

#[test]
fn reused_number_never_inherits_the_changes_of_a_lost_rollout() {
    for (version, has_ids) in [(7, false), (7, true), (8, false), (8, true)] {
        // In the second pair, one backup was restored twice.
        for (then, now) in [((1, 50), (2, 9_000_000)), ((2, 50), (2, 9_000_000))] {
            let (mut cell, lost) = (Cell::new(version), call(has_ids.then_some(1), then, Expected::Unknown));
            cell.succeed(&lost, Vec::new());
            let expected = if has_ids { Expected::Ticket(lost.ticket) } else { Expected::Unknown };
            let (new, revision) = (call(has_ids.then_some(2), now, expected), cell.state.revision);
            cell.respond(&SiteCall { is_undo: true, ..new.clone() });
            assert_eq!(cell.state.revision, revision);
            assert_eq!(cell.respond(&new).progress.stage, Stage::Pending);
            assert_eq!(assignment(cell.site()).unwrap().undo, Undo::Unneeded);
        }
    }
}

#[test]
fn seen_ticket_decides_instead_of_the_counters() {
    for version in [7, 8] {
        let (mut cell, first) = (Cell::new(version), call(Some(1), (3, 50), Expected::Nothing));
        cell.succeed(&first, Vec::new());
        assert!(cell.respond(&call(Some(2), (4, 60), Expected::Nothing)).is_conflict);
        assert!(!cell.respond(&call(Some(2), (2, 40), Expected::Ticket(first.ticket))).is_conflict);
        assert!(cell.respond(&first).is_conflict, "a delayed call has no effect");
    }
}

#[test]
fn recovered_cell_reports_its_application_as_interrupted() {
    let mut cell = Cell::new(8);
    cell.respond(&call(Some(1), (1, 50), Expected::Nothing));
    assert!(!present::states(&cell.state).sites[0].is_interrupted);
    holm_model::begin_generation(
        &mut cell.state,
        Timestamp(2_000),
        &"a backup".into(),
        false,
        &Default::default(),
    );
    assert!(present::states(&cell.state).sites[0].is_interrupted);
}

#[test]
fn changed_vm_must_keep_running() {
    let result = |is_on: bool, change: fn(&mut Vm)| {
        let mut vm = Vm { status: VmStatus::Active, task_state: None, ..record(NodeId(1)) };
        let baseline = Some(Baseline { vm: vm.id, run: 1, restarts: 0 });
        let watch = SiteReport::Watch(vec![("a".into(), Watched { is_on, readiness: None, baseline })]);
        let (mut cell, call) = (Cell::new(8), call(Some(1), (1, 50), Expected::Nothing));
        cell.succeed(&call, vec![watch]);
        let mut node = cell.state.nodes.get(&NodeId(1)).unwrap().clone();
        node.up = true;
        cell.state.nodes.insert(node.id, node);
        change(&mut vm);
        cell.state.vms.insert(vm.id, vm);
        assert_eq!(cell.respond(&call).progress.stage, Stage::Succeeded, "only a canary fails");
        let reply = cell.respond(&SiteCall { wants_evidence: true, ..call });
        reply.evidence.ok_or(reply.progress.message)
    };
    let stop: fn(&mut Vm) = |vm| (vm.status, vm.power.want) = (VmStatus::Shutoff, WantPower::Off);
    assert_eq!(result(true, |_| {}), Ok(Evidence::Proved));
    assert_eq!(result(true, |vm| vm.power.run = 2), Ok(Evidence::Proved));
    assert_eq!(
        result(true, |vm| vm.task_state = Some(TaskState::Rebooting)),
        Ok(Evidence::Pending("VM a is rebooting".into()))
    );
    assert_eq!(result(false, stop), Ok(Evidence::Nothing("all changed VMs are off".into())));
    assert_eq!(result(true, stop).unwrap_err(), "VM a has stopped after the change");
    assert_eq!(
        result(true, |vm| vm.status = VmStatus::Deleting).unwrap_err(),
        "VM a was deleted after the change"
    );
    assert!(
        result(true, |vm| (vm.power.run, vm.recovery.restarts) = (2, 1)).unwrap_err().contains("crashed")
    );
}

#[test]
fn replaced_rollout_is_not_skipped_where_it_was_applied() {
    let (mut cell, first) = (Cell::new(8), call(Some(1), (1, 50), Expected::Nothing));
    cell.succeed(&first, Vec::new());
    let again = SiteCall { is_replaced: true, ..call(Some(1), (1, 60), Expected::Ticket(first.ticket)) };
    assert_eq!(cell.respond(&again).progress.stage, Stage::Succeeded);
}

#[test]
fn vm_that_has_stopped_by_itself_voids_the_proof_of_another() {
    let result = |fault: Option<Fault>| {
        let running = Vm { status: VmStatus::Active, task_state: None, ..record(NodeId(1)) };
        let id = Uuid::from_u128(77).to_string();
        let mut off = Vm {
            id: id.parse().unwrap(),
            name: "b".into(),
            status: VmStatus::Shutoff,
            fault,
            ..running.clone()
        };
        off.power.want = WantPower::Off;
        let baseline = Some(Baseline { vm: running.id, run: 1, restarts: 0 });
        let watch = SiteReport::Watch(vec![("a".into(), Watched { is_on: true, readiness: None, baseline })]);
        let records = vec![("vms/b".into(), Some(Owned { id: Some(id), settings: Default::default() }))];
        let (mut cell, call) = (Cell::new(8), call(Some(1), (1, 50), Expected::Nothing));
        cell.succeed(&call, vec![watch, SiteReport::Own { records, changing: Vec::new() }]);
        let mut node = cell.state.nodes.get(&NodeId(1)).unwrap().clone();
        node.up = true;
        cell.state.nodes.insert(node.id, node);
        cell.state.vms.insert(running.id, running);
        cell.state.vms.insert(off.id, off);
        cell.respond(&SiteCall { wants_evidence: true, ..call }).evidence.unwrap()
    };
    let fault = Fault { message: holm_model::codes::guest_powered_off(), node: None, at: Timestamp(0) };
    assert_eq!(result(None), Evidence::Proved);
    assert_eq!(result(Some(fault)), Evidence::Nothing("VM b has stopped by itself, and is still off".into()));
}
