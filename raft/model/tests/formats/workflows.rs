//! The command and the records of workflows.

use holm_model::command::{AdoptionChange, MoveVms, Relocation, WorkflowChange};
use holm_model::operation::{MigrationRequest, Target};
use holm_model::vm::StopMode;
use holm_model::workflow::{Adoption, Ending, MoveStage, MovedVm, Task, Workflow};
use holm_model::{
    ClusterId, Command, Entry, Epoch, Kind, NodeId, OperationId, Reason, Revision, State, Timestamp,
};

use super::{cells, committed, entry, uuid, vm};

pub fn commands() -> Vec<Command> {
    vec![
        Command::ChangeWorkflow(WorkflowChange::BeginReturn(NodeId(1))),
        Command::ChangeAdoption(AdoptionChange::Begin(Box::new(adoption()))),
    ]
}

fn adoption() -> Adoption {
    Adoption {
        old: NodeId(1),
        node: "n1".into(),
        peer_addr: "192.0.2.4:7461".into(),
        spare_id: "3fa85f64".into(),
        spare_addr: "192.0.2.4:7462".into(),
        is_confirmed: true,
        vms: vec![vm()],
    }
}

#[test]
fn adoption_is_read_and_written_unchanged() {
    let began = Revision(7);
    for (name, change) in [
        ("confirm", AdoptionChange::Confirm(began)),
        ("end", AdoptionChange::End { began, ending: Ending::Incomplete, vms: vec![vm()] }),
        ("cancel", AdoptionChange::Cancel(began)),
    ] {
        let entry = entry(Command::ChangeAdoption(change));
        let committed = committed(&format!("entry-ChangeAdoption-{name}.mp"), &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
    }
    let workflow = Workflow {
        id: OperationId(uuid(9)),
        task: Task::Adoption(NodeId(1)),
        project: None,
        target: Target { kind: Kind::Node, id: uuid(8), name: "n1".into() },
        actor: "admin".into(),
        began,
        started_at: Timestamp(4),
        vms: Vec::new(),
        notes: Vec::new(),
        end: None,
        revision: began,
        adoption: Some(Box::new(adoption())),
        cell_adoption: None,
    };
    let mut state = State::default();
    state.workflows.running.insert(began, workflow);
    cells::check("snapshot-adoption.mp", &state);
}

#[test]
fn steps_are_read_and_written_unchanged() {
    let began = Revision(7);
    for (name, change) in [
        ("return", WorkflowChange::ReturnVm { began, vm: vm() }),
        ("finish", WorkflowChange::FinishDrain { began, seen: Revision(8) }),
        ("continue", WorkflowChange::ContinueRebalance { began, vm: vm(), admitted: Revision(8) }),
        ("abandon", WorkflowChange::AbandonRebalance { began, seen: Revision(8) }),
        ("cancel", WorkflowChange::CancelMigrations(began)),
    ] {
        let entry = entry(Command::ChangeWorkflow(change));
        let committed = committed(&format!("entry-ChangeWorkflow-{name}.mp"), &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
    }
}

#[test]
fn later_moves_need_version_8() {
    let moves = vec![Relocation { vm: vm(), epoch: Epoch(Revision(3)), to: NodeId(1), gain: 5, cold: false }];
    let command = Command::MoveVms(MoveVms {
        later: moves.clone(),
        moves,
        stop: StopMode::Force,
        planned: Some(2),
        admitted: None,
        migration: Some(MigrationRequest::default()),
    });
    assert_eq!(command.needs_version(), 8);
    let entry = entry(command);
    let committed = committed("entry-MoveVms-later.mp", &entry.encode());
    assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
}

#[test]
fn cold_moves_need_version_11() {
    let command = Command::MoveVms(MoveVms {
        moves: vec![Relocation { vm: vm(), epoch: Epoch(Revision(3)), to: NodeId(1), gain: 5, cold: true }],
        later: Vec::new(),
        stop: StopMode::Force,
        planned: Some(1),
        admitted: None,
        migration: Some(MigrationRequest::default()),
    });
    assert_eq!(command.needs_version(), 11);
    let entry = entry(command);
    let committed = committed("entry-MoveVms-cold.mp", &entry.encode());
    assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
}

#[test]
fn records_are_read_and_written_unchanged() {
    let (id, node) = (OperationId(uuid(9)), NodeId(1));
    let stages = [
        MoveStage::Queued,
        MoveStage::Migrating(id),
        MoveStage::Placing(Some(node)),
        MoveStage::Arrived,
        MoveStage::Refused(Reason::StaleReport),
        MoveStage::NotMigrated(id),
        MoveStage::NotStarted("no kernel".into()),
        MoveStage::Stayed,
        MoveStage::Deleted,
        MoveStage::Planned { epoch: Epoch(Revision(3)), to: node, options: MigrationRequest::default() },
    ];
    let samples = [
        (Task::Drain(node), Some(Ending::GuestsRestarted(vec!["db".into()]))),
        (Task::Return(node), Some(Ending::Succeeded)),
        (Task::Evacuation(vm()), Some(Ending::Incomplete)),
        (Task::Rebalance { migrates: true, postponed: 1 }, Some(Ending::Recovered)),
        (Task::RollingReboot(Revision(3)), Some(Ending::Failed("too slow".into()))),
        (Task::Shutdown, Some(Ending::Cancelled("admin".into()))),
        (Task::KeyRotation, None),
        (Task::Move { vm: vm(), to: ClusterId(uuid(8)) }, Some(Ending::TargetDeleted)),
        (Task::SiteApplication, Some(Ending::Superseded)),
        (Task::Rollout { number: 1, is_undo: true }, None),
    ];
    let mut state = State::default();
    for ((task, end), began) in samples.into_iter().zip((1..).map(Revision)) {
        let table = if end.is_some() { &mut state.workflows.finished } else { &mut state.workflows.running };
        let workflow = Workflow {
            id,
            task,
            project: Some("shop".into()),
            target: Target { kind: Kind::Vm, id: vm().0, name: "db".into() },
            actor: "admin".into(),
            began,
            started_at: Timestamp(4),
            vms: stages.iter().cloned().map(|stage| MovedVm { vm: vm(), stage }).collect(),
            notes: vec!["a note".into()],
            end: end.map(|end| (Timestamp(5), end)),
            revision: began,
            adoption: None,
            cell_adoption: None,
        };
        table.insert(began, workflow);
    }
    cells::check("snapshot-workflows.mp", &state);
}
