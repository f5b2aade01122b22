//! The commands and the records of limits, sockets and pauses.

use holm_model::backup::Content;
use holm_model::command::*;
use holm_model::node_files::{ExpectedPauses, NodeFiles};
use holm_model::vm::GuestLimits;
use holm_model::*;

use super::{cells, committed, entry, trouble, uuid, vm};

fn limits() -> Option<Box<GuestLimits>> {
    Some(Box::new(GuestLimits { disk_bytes_per_s: Some(5 << 20), disk_iops: Some(100), no_nested: true }))
}

fn files() -> NodeFiles {
    NodeFiles {
        pauses: [(vm(), ExpectedPauses { snapshot_s: 70, backup_s: 12 })].into(),
        ..NodeFiles::default()
    }
}

#[test]
fn commands_need_version_10_and_are_written_unchanged() {
    let (node, boot_id, seen) = (NodeId(1), BootId(uuid(9)), Revision(3));
    let report =
        ReportFiles { node, boot_id, seen, present: Vec::new(), missing: Vec::new(), files: files() };
    let content = Box::new(Content { paused_ms: Some(120), ..Content::default() });
    let saved = BackupChange::ReportTurn {
        operation: OperationId(uuid(4)),
        sequence: 1,
        report: BackupReport::End(TurnEnd::Saved { snapshot: secret::Digest([7; 32]), content }),
    };
    for (name, command) in [
        ("limits", Command::CreateVm(CreateVm { limits: limits(), ..CreateVm::default() })),
        ("one-socket", Command::CreateVm(CreateVm { has_one_socket: Some(true), ..CreateVm::default() })),
        (
            "limits",
            Command::SetVmPolicies(SetVmPolicies { vm: vm(), limits: limits(), ..SetVmPolicies::default() }),
        ),
        ("pauses", Command::ReportFiles(report)),
        ("pause", Command::ChangeBackups(saved.into())),
    ] {
        assert_eq!(command.needs_version(), 10, "{name}");
        let (file, entry) = (format!("entry-{}-{name}.mp", command.name()), entry(command));
        let committed = committed(&file, &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
    }
}

#[test]
fn records_are_read_and_written_unchanged() {
    let mut state = State::default();
    for command in trouble::in_trouble() {
        let mut entry = Entry { rules: 2, ..entry(command) };
        entry.proposal.key = None;
        apply(&mut state, &entry);
    }
    let vm = state.vms.get_mut(&VmId(uuid(2))).unwrap();
    assert!(!vm.spec.has_one_socket, "an entry of an earlier version keeps its hardware");
    (vm.spec.limits, vm.spec.has_one_socket) = (limits(), true);
    state.vault.paused_ms.insert(VmId(uuid(2)), 120);
    state.files.insert(NodeId(1), files());
    cells::check("snapshot-limits.mp", &state);
}
