//! The LVM of a host must not see the disks of guests.

use holm_model::alert::{AlertKind, Subject};
use holm_model::alerts::{Readings, Verdict, verdicts};

use super::*;

#[test]
fn missing_lvm_filter_is_a_warning() {
    let (mut state, key) = (cluster(), (AlertKind::LvmUnfiltered, Subject::Node(NodeId(1))));
    let verdict = |state: &State| verdicts(state, &Readings::default()).into_iter().find(|it| it.0 == key);
    assert!(verdict(&state).is_none());
    let mut node = state.nodes[&NodeId(1)].clone();
    let report = node.report.insert(reports::empty(BootId(Uuid::nil())));
    report.capabilities.insert("setup_lvm".into(), "Add a filter".into());
    state.nodes.insert(node.id, node);
    let Some((_, Verdict::Problem(message))) = verdict(&state) else { panic!() };
    assert!(message.worded().ends_with("can damage their data. Add a filter"));
    assert!(!key.0.severity().fails_check());

    let mut node = state.nodes[&NodeId(1)].clone();
    node.report.as_mut().unwrap().capabilities = [("setup_unknown_lvm".into(), "It hangs".into())].into();
    state.nodes.insert(node.id, node);
    assert!(matches!(verdict(&state), Some((_, Verdict::Undecided))));
}
