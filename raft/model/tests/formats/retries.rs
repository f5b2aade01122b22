//! Retries, and the faults of nodes.

use holm_model::alert::{AlertKind, Subject};
use holm_model::command::{ChangeAlerts, ReportVms, VmReport};
use holm_model::vm::ObservedState;
use holm_model::*;

use super::{committed, entry, epoch, uuid, vm};

#[test]
fn failed_start_and_its_alert_are_read_and_written_unchanged() {
    let state = ObservedState::StartFailed { reason: "no space".into() };
    let reports = vec![VmReport { vm: vm(), epoch: epoch(), run: 2, state, armed_for: None, note: None }];
    let raise = vec![((AlertKind::VmImpaired, Subject::Vm(vm())), "cause".into())];
    for command in [
        Command::VacateVms(command::VacateVms {
            leadership: Revision(40),
            vms: vec![vm()],
            reason: "no cable".into(),
            stop: vm::StopMode::Force,
            to: Some(NodeId(2)),
        }),
        Command::ReportVms(ReportVms { node: NodeId(1), boot_id: BootId(uuid(9)), sequence: 3, reports }),
        Command::ChangeAlerts(ChangeAlerts { leadership: Revision(40), raise, resolve: Vec::new() }),
    ] {
        let (name, entry) = (command.name(), entry(command));
        let bytes = committed(&format!("entry-{name}-host-fault.mp"), &entry.encode());
        assert_eq!((entry.encode(), Entry::decode(&bytes).unwrap()), (bytes, entry));
    }
}

#[test]
fn snapshot_with_a_retry_is_read_and_written_unchanged() {
    let mut state = super::full::full();
    let id = *state.vms.keys().next().unwrap();
    let recovery = &mut state.vms.get_mut(&id).unwrap().recovery;
    (recovery.retry_at, recovery.failed_starts, recovery.left_fault_at) =
        (Some(Timestamp(7)), 2, Some(Timestamp(3)));
    state.nodes.get_mut(&NodeId(1)).unwrap().storage_changed_at = Some(Timestamp(4));
    state.nodes.get_mut(&NodeId(1)).unwrap().network_changed_at.insert(NetworkId(uuid(40)), Timestamp(5));
    let bytes = snapshot::encode(&state);
    let committed = committed("snapshot-retry.mp", &bytes);
    assert_eq!(snapshot::encode(&snapshot::decode(&committed).unwrap()), committed);
    assert_eq!(committed, bytes);
}
