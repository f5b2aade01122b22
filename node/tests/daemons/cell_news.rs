//! Responses of cells that real daemons give only by chance or in an earlier release.

use holm_model::cell::Cell;
use holm_model::cell_vm::MovePhase;
use holm_model::command::{
    AddNode, BeginLeadership, CellVmReport, InitCluster, MoveCellVm, MoveStep, ReportCellMove,
};
use holm_model::flavor::Size;
use holm_model::secret::Digest;
use holm_model::vm::VmStatus;
use holm_model::{
    Actor, ClusterId, Command, Entry, Incarnation, NodeId, Proposal, Reply, Revision, State, Timestamp, VmId,
    apply,
};
use holm_node_cells::client::describe_refusal;
use holm_node_cells::exchange::CellUpdate;
use holm_node_cells::updates::UpdateTracker;
use uuid::Uuid;

const BERLIN: ClusterId = ClusterId(Uuid::from_u128(1));
const HAMBURG: ClusterId = ClusterId(Uuid::from_u128(2));
const VM: VmId = VmId(Uuid::from_u128(3));

fn record(state: &mut State, command: Command) {
    let actor = Actor { name: "test".to_owned(), project: "default".to_owned() };
    let proposal = Proposal { key: None, seen: state.revision, actor, command };
    let reply = apply(state, &Entry { at: Timestamp(1), proposal, rules: 6 }).reply;
    assert!(matches!(reply, Reply::Done(_)), "{reply:?}");
}

fn web(status: VmStatus, revision: u64) -> CellVmReport {
    CellVmReport {
        id: VM,
        project: "default".into(),
        name: "web".into(),
        status,
        task_state: None,
        node: Some("n1".into()),
        size: Size { vcpus: 1, memory_mib: 16, disk_gib: 0 },
        flavor: String::new(),
        image: "guest".into(),
        fault: None,
        created_at: Timestamp(1),
        revision: Revision(revision),
        on_site: false,
        hypervisor: None,
        ports: Vec::new(),
        metadata: Default::default(),
    }
}

fn hear(state: &mut State, listener: &mut UpdateTracker, news: &CellUpdate) {
    if let Some(report) = listener.report(state, news) {
        record(state, Command::ReportCell(report));
    }
    listener.advance(state, news, Timestamp(1));
}

/// Asks a cell whose latest change is that of `vm`.
fn ask(state: &mut State, listener: &mut UpdateTracker, vm: &CellVmReport) {
    let vms = Some(vm.clone()).filter(|vm| vm.revision > listener.query().since).into_iter().collect();
    hear(state, listener, &CellUpdate { revision: vm.revision, vms, ..CellUpdate::default() });
}

fn step(state: &mut State, step: MoveStep) {
    let leadership = state.leadership.expect("a leader").revision;
    let began = state.cells.vms()[&VM].move_under_way().expect("a move").began;
    record(state, Command::ReportCellMove(ReportCellMove { leadership, vm: VM, began, step }));
}

/// A top whose VM is in the last step of a move to hamburg, and its listener for that cell.
fn switching() -> (State, UpdateTracker) {
    let mut state = State::default();
    let first_node = AddNode { name: "n1".into(), peer_addr: "n1:7461".into(), api_addr: "n1:7460".into() };
    let cluster = ClusterId(Uuid::from_u128(9));
    record(&mut state, Command::InitCluster(InitCluster { cluster, name: "top".into(), first_node }));
    let leads = BeginLeadership { node: NodeId(1), term: 1, incarnation: Incarnation(Uuid::nil()) };
    record(&mut state, Command::BeginLeadership(leads));
    for (id, name) in [(BERLIN, "berlin"), (HAMBURG, "hamburg")] {
        let cell = Cell {
            id,
            name: name.to_owned(),
            secret: Digest::of(name.as_bytes()),
            enabled: true,
            draining: false,
            recoveries: Vec::new(),
            revoked: Vec::new(),
            up: true,
            up_changed_at: Timestamp(1),
            summary: None,
            known: Revision(1),
            common: Default::default(),
            joined_at: Timestamp(1),
            revision: Revision(1),
        };
        state.cells.cells.insert(id, cell);
    }
    let (mut berlin, hamburg) = (UpdateTracker::new(&state, BERLIN), UpdateTracker::new(&state, HAMBURG));
    ask(&mut state, &mut berlin, &web(VmStatus::Active, 5));
    record(&mut state, Command::MoveCellVm(MoveCellVm { vm: VM, to: HAMBURG, expected: None }));
    step(&mut state, MoveStep::Phase(MovePhase::Switching { copied: Revision(7) }));
    (state, hamburg)
}

#[test]
fn top_learns_of_a_start_that_was_reported_before_the_move_ended() {
    for is_top_killed in [false, true] {
        let (mut state, mut listener) = switching();
        let running = web(VmStatus::Active, 21);
        ask(&mut state, &mut listener, &running);
        step(&mut state, MoveStep::Moved(Box::new(web(VmStatus::Shutoff, 20))));
        if is_top_killed {
            listener = UpdateTracker::new(&state, HAMBURG);
        }
        ask(&mut state, &mut listener, &running);
        ask(&mut state, &mut listener, &running);
        assert_eq!(state.cells.vms()[&VM].status, VmStatus::Active, "killed: {is_top_killed}");
    }
}

#[test]
fn news_from_before_a_move_do_not_remove_the_moved_vm() {
    let (mut state, mut listener) = switching();
    step(&mut state, MoveStep::Moved(Box::new(web(VmStatus::Shutoff, 20))));
    let slow = CellUpdate {
        revision: Revision(10),
        deleted: vec![VM],
        ids: Some(Vec::new()),
        ..CellUpdate::default()
    };
    hear(&mut state, &mut listener, &slow);
    assert_eq!(state.cells.vms().get(&VM).map(|vm| vm.cell), Some(Some(HAMBURG)));
}

#[test]
fn json_in_the_refusal_of_an_older_cell_becomes_a_sentence() {
    for (quoted, expected) in [
        (
            r#"{"type":"urn:holm:problem:not_found","detail":"there is no image `a`","fie"#,
            "404: there is no image `a`",
        ),
        (r#"{"type":"urn:holm:problem:not_found","detail":"there is n"#, "404"),
    ] {
        let problem = serde_json::json!({"type": "", "title": "", "status": 409, "code": "wrong_state",
            "request_id": "", "detail": format!("404: {quoted}")});
        assert_eq!(describe_refusal(&serde_json::from_value(problem).expect("a problem")), expected);
    }
}
