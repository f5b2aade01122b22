//! Drains and moves that migrate, and the facts that nodes report for migrations.

use holm_model::command::*;
use holm_model::migration_facts::MigrationFacts;
use holm_model::node::{Drain, DrainMigration, DrainPinned, NodeReport};
use holm_model::operation::{MigrationCause, MigrationRequest};
use holm_model::vm::StopMode;
use holm_model::*;

use super::cells::{check, state_under};
use super::{epoch, report, uuid, vm};

const OPTIONS: DrainMigration =
    DrainMigration { allows_cold: true, has_fallback: true, max_pause_ms: Some(500), round: Revision(7) };

#[test]
fn entries_that_migrate_need_version_6_and_are_read_and_written_unchanged() {
    let (node, expected) = (NodeId(1), None);
    let drain =
        Some(DrainRequest { stop_timeout_s: 60, pinned: DrainPinned::Stop, migration: Some(OPTIONS) });
    let facts = MigrationFacts {
        cpu_features: vec![1, u32::MAX],
        can_reflink: true,
        missing_networks: [NetworkId(uuid(40))].into(),
        ..MigrationFacts::default()
    };
    let (peer_addr, api_addr) = ("10.0.0.1:7461".into(), "10.0.0.1:7460".into());
    let report = NodeReport { migration: Some(facts), ..report() };
    for command in [
        Command::SetNodeDrain(SetNodeDrain { node, drain, expected }),
        Command::SetNodeMaintenance(SetNodeMaintenance { node, on: true, reason: None, drain, expected }),
        Command::ReportNode(ReportNode { node, sequence: 1, peer_addr, api_addr, report }),
        Command::MoveVms(MoveVms {
            later: Vec::new(),
            moves: vec![Relocation { vm: vm(), epoch: epoch(), to: NodeId(2), gain: 1, cold: false }],
            stop: StopMode::Force,
            planned: Some(1),
            admitted: None,
            migration: Some(MigrationRequest { cause: MigrationCause::Rebalance, ..Default::default() }),
        }),
    ] {
        assert_eq!(command.needs_version(), 6);
        let (name, entry) = (format!("entry-{}-migration.mp", command.name()), super::entry(command));
        let committed = super::committed(&name, &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
    }
}

#[test]
fn snapshot_with_a_migrating_drain_is_read_and_written_unchanged() {
    let mut state = state_under(7, super::samples().into_iter().take(1));
    let drain = Drain {
        since: Timestamp(3),
        stop_timeout_s: 60,
        pinned: DrainPinned::Keep,
        migration: Some(OPTIONS),
    };
    state.nodes.get_mut(&NodeId(1)).unwrap().drain = Some(drain);
    check("snapshot-migrating-drain.mp", &state);
}

#[test]
fn snapshot_with_drained_vms_is_read_and_written_unchanged() {
    let mut state = state_under(9, super::samples().into_iter().take(1));
    state.nodes.get_mut(&NodeId(1)).unwrap().drained_vms.insert(vm());
    check("snapshot-drained-vms.mp", &state);
}
