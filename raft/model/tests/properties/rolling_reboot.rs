//! For any history of a rolling reboot: each request is accepted once, and only while the other voters are up.

use std::collections::BTreeSet;

use holm_model::command::*;
use holm_model::node::DrainPinned;
use holm_model::rolling_reboot::{ALLOWED, CAPABILITY, RebootOptions, RebootResult, RebootStep};
use holm_model::*;
use proptest::prelude::*;
use uuid::Uuid;

use crate::steps::report;
use crate::{begin, entry};

const OPTIONS: RebootOptions = RebootOptions {
    return_vms: false,
    timeout_s: 60,
    settle_s: 0,
    max_pause_ms: 2_000,
    allows_restart: false,
};

#[derive(Clone, Copy, Debug)]
enum Action {
    /// The command that a working cluster would send next.
    Proceed,
    /// Any decision, whether or not it fits the step.
    Decide(u8),
    /// The node's first acceptance, delivered again.
    Replay,
    Cancel,
    Lead(NodeId),
    Up(NodeId, bool),
    Cordon(NodeId),
    EndMaintenance(NodeId),
}

fn action() -> impl Strategy<Value = Action> {
    let node = || (1..4u64).prop_map(NodeId);
    prop_oneof![
        20 => Just(Action::Proceed),
        3 => (0..9u8).prop_map(Action::Decide),
        2 => Just(Action::Replay),
        1 => Just(Action::Cancel),
        2 => node().prop_map(Action::Lead),
        4 => (node(), prop::bool::weighted(0.8)).prop_map(|(node, up)| Action::Up(node, up)),
        1 => node().prop_map(Action::Cordon),
        1 => node().prop_map(Action::EndMaintenance),
    ]
}

fn leadership(state: &State) -> Revision {
    state.leadership.unwrap().revision
}

/// The report of a new boot.
fn booted(state: &State, node: NodeId) -> Command {
    let mut report = report(BootId(Uuid::from_u128(state.revision.0.into())), 2, 2000);
    report.capabilities.insert(CAPABILITY.into(), ALLOWED.into());
    let (peer_addr, api_addr) = (format!("h{node}:1"), format!("h{node}:2"));
    Command::ReportNode(ReportNode { node, sequence: 1, peer_addr, api_addr, report })
}

fn decide(state: &State, decision: u8) -> Command {
    let decision = match decision {
        0 => RebootDecision::Next,
        1 => RebootDecision::Drain(DrainRequest {
            stop_timeout_s: 60,
            pinned: DrainPinned::Keep,
            migration: None,
        }),
        2 => RebootDecision::Request,
        3 => RebootDecision::Recover,
        4 => RebootDecision::Reopen,
        5 => RebootDecision::Withdraw,
        6 | 7 => RebootDecision::Settle { is_healthy: decision == 6 },
        _ => RebootDecision::Fail("test".into()),
    };
    let expected = state.reboot.as_ref().map(|run| run.revision).unwrap_or_default();
    Command::AdvanceReboot(AdvanceReboot { leadership: leadership(state), expected, decision })
}

fn proceed(state: &State) -> Command {
    let has_succeeded = |end: &rolling_reboot::RebootEnd| end.result == RebootResult::Succeeded;
    let Some(run) = state.reboot.as_ref().filter(|run| !run.end.as_ref().is_some_and(has_succeeded)) else {
        return Command::BeginReboot(BeginReboot {
            nodes: state.nodes.keys().copied().collect(),
            options: OPTIONS,
            update: None,
        });
    };
    if !run.is_running() {
        return Command::ResumeReboot(ResumeReboot { run: run.began, options: OPTIONS });
    }
    let Some(turn) = &run.turn else { return decide(state, 0) };
    match turn.step {
        RebootStep::Checking => decide(state, 1),
        RebootStep::Draining if state.leadership.unwrap().node == turn.node => {
            lead(NodeId(turn.node.0 % 3 + 1))
        }
        RebootStep::Draining => decide(state, 2),
        RebootStep::Requested => Command::ReportReboot(ReportReboot {
            node: turn.node,
            boot_id: turn.boot_id,
            incarnation: Incarnation::default(),
            report: RebootReport::Accepted { request: turn.step_revision },
        }),
        RebootStep::Rebooting if turn.has_rebooted(&state.nodes[&turn.node]) => decide(state, 3),
        RebootStep::Rebooting => booted(state, turn.node),
        RebootStep::Recovering => decide(state, 4),
        RebootStep::Returning => decide(state, 0),
    }
}

fn lead(node: NodeId) -> Command {
    Command::BeginLeadership(BeginLeadership { node, term: 2, incarnation: Incarnation::default() })
}

fn perform(state: &mut State, command: Command) -> bool {
    let entry = entry(command, None, state.revision.0, state.revision);
    matches!(apply(state, &entry).reply, Reply::Done(_))
}

/// Three voters that allow reboots.
fn cluster() -> State {
    let mut state = begin();
    let leadership = leadership(&state);
    for node in (1..4).map(NodeId) {
        let report = booted(&state, node);
        assert!(perform(&mut state, report));
        assert!(perform(&mut state, Command::SetNodeUp(SetNodeUp { leadership, node, up: true })));
    }
    let voters = (1..4).map(NodeId).collect();
    assert!(perform(&mut state, Command::RecordVoters(RecordVoters { leadership, voters })));
    state
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_request_is_accepted_once_and_only_with_a_quorum(actions in prop::collection::vec(action(), 1..150)) {
        let mut state = cluster();
        let (mut accepted, mut first, mut rebooted) = (BTreeSet::new(), None, BTreeSet::new());
        for action in actions {
            let (leadership, run) = (leadership(&state), state.reboot.as_ref().map(|run| run.began).unwrap_or_default());
            let command = match action {
                Action::Proceed => proceed(&state),
                Action::Decide(decision) => decide(&state, decision),
                Action::Replay => first.clone().unwrap_or_else(|| proceed(&state)),
                Action::Cancel => Command::CancelReboot(CancelReboot { run }),
                Action::Lead(node) => lead(node),
                Action::Up(node, up) => Command::SetNodeUp(SetNodeUp { leadership, node, up }),
                Action::Cordon(node) => Command::SetNodeEnabled(SetNodeEnabled { node, enabled: false, reason: None, expected: None }),
                Action::EndMaintenance(node) => Command::SetNodeMaintenance(SetNodeMaintenance {
                    node, on: false, reason: None, drain: None, expected: None,
                }),
            };
            let before = state.clone();
            let is_done = perform(&mut state, command.clone());
            invariant::check(&state).map_err(TestCaseError::fail)?;
            match &command {
                _ if !is_done => prop_assert_eq!(&State { revision: before.revision, ..state.clone() }, &before),
                Command::ReportReboot(ReportReboot { node, report: RebootReport::Accepted { request }, .. }) => {
                    prop_assert!(accepted.insert(*request), "a request was accepted twice");
                    prop_assert!(!rebooted.contains(&(run, *node)), "a node rebooted twice in one run");
                    prop_assert!(state.nodes.values().all(|it| it.up && it.maintenance.is_some() == (it.id == *node)));
                    prop_assert_ne!(state.leadership.unwrap().node, *node);
                    first.get_or_insert(command.clone());
                }
                Command::ReportNode(report) => rebooted.extend([(run, report.node)]),
                _ => {}
            }
            for node in state.reboot.iter().flat_map(|run| &run.done) {
                prop_assert!(rebooted.contains(&(state.reboot.as_ref().unwrap().began, *node)), "done without a reboot");
            }
        }
        prop_assert_eq!(snapshot::decode(&snapshot::encode(&state)).unwrap(), state);
    }
}

#[test]
fn an_undisturbed_run_takes_the_leader_last() {
    let mut state = cluster();
    while state.reboot.as_ref().is_none_or(|run| run.is_running()) {
        let command = proceed(&state);
        assert!(perform(&mut state, command));
    }
    assert_eq!(state.reboot.unwrap().done, [2, 3, 1].map(NodeId));
}

#[test]
fn recovery_of_the_cluster_ends_the_run() {
    let mut state = cluster();
    for _ in 0..4 {
        let command = proceed(&state);
        assert!(perform(&mut state, command));
    }
    assert!(state.nodes[&NodeId(2)].maintenance.is_some());
    begin_generation(&mut state, Timestamp(2_000_000), &"a backup".into(), false, &BTreeSet::new());
    assert!(state.running_reboot().is_none() && state.nodes[&NodeId(2)].enabled);
}
