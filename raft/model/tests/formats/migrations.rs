//! Migrations: a sample of each command, and a snapshot with their records.

use holm_model::command::*;
use holm_model::generation::Generation;
use holm_model::operation::*;
use holm_model::vm::{Availability, Claim};
use holm_model::*;

use super::cells::{check, state_under};
use super::{networks, uuid, vm, vm_actions};

fn request(cause: MigrationCause) -> MigrationRequest {
    MigrationRequest {
        node: Some(NodeId(2)),
        cold: true,
        max_pause_ms: 500,
        rate_bytes_per_s: Some(1 << 20),
        cause,
        needs_confirmation: false,
    }
}

pub fn commands() -> Vec<Command> {
    let (operation, node, leadership) = (OperationId(uuid(100)), NodeId(2), Revision(2));
    let finish = |arrival| Command::FinishMigration(FinishMigration { operation, node, arrival });
    vec![
        Command::BeginMigration(BeginMigration {
            vm: vm(),
            request: request(MigrationCause::Operator),
            leadership: Some(leadership),
            expected: Some(Revision(3)),
        }),
        Command::ReserveMigration(ReserveMigration { leadership, operation, node }),
        Command::HandOver(HandOver { vm: vm(), node, from: Epoch(Revision(4)), to: Epoch(Revision(5)) }),
        Command::FailMigration(FailMigration {
            operation,
            reason: codes::migration_guest_stopped(),
            restart: true,
        }),
        finish(Arrival::Resumed { pause_ms: Some(80) }),
    ]
}

#[test]
fn other_arrivals_and_the_policy_are_read_and_written_unchanged() {
    let (operation, node) = (OperationId(uuid(100)), NodeId(2));
    let finish = |arrival| Command::FinishMigration(FinishMigration { operation, node, arrival });
    let policy = SetClusterPolicy {
        migrations_per_node: Some(2),
        migration_rate_bytes_per_s: Some(1 << 20),
        ..SetClusterPolicy::default()
    };
    for (variant, command) in [
        ("stored", finish(Arrival::Stored)),
        ("guest-lost", finish(Arrival::GuestLost)),
        ("migrations", Command::SetClusterPolicy(policy)),
    ] {
        assert_eq!(command.needs_version(), 6);
        let (name, entry) = (format!("entry-{}-{variant}.mp", command.name()), super::entry(command));
        let committed = super::committed(&name, &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
    }
}

#[test]
fn snapshot_with_migrations_is_read_and_written_unchanged() {
    let cluster = super::samples().into_iter().take(1);
    let mut state = state_under(7, cluster.chain([networks::disk_image(), vm_actions::create()]));
    let (id, epoch) = (*state.vms.keys().next().unwrap(), Epoch(Revision(5)));
    let (resources, parts) = (Resources::disk(3), Default::default());
    let reservation = Claim { node: NodeId(2), epoch, resources, parts, availability: Availability::Pinned };
    state.vms.get_mut(&id).unwrap().destination = Some(Box::new(reservation));
    state.vms.get_mut(&id).unwrap().handed_over = Some((Epoch(Revision(4)), Epoch(Revision(3))));
    (state.policy.migrations_per_node, state.policy.migration_rate_bytes_per_s) = (2, Some(1 << 20));
    state.generations.push(Generation {
        adopted: Default::default(),
        number: 2,
        kept: Revision(1),
        began: Revision(2),
        at: Timestamp(3),
        is_complete: false,
        unseen: [].into(),
        reservations: [epoch].into(),
    });
    let ends = [
        (
            MigrationCause::Drain,
            OperationResult::MigrationFailed { reason: codes::migration_guest_stopped() },
        ),
        (MigrationCause::Rebalance, OperationResult::GuestRestarted { node: "n2".into() }),
        (MigrationCause::Return, OperationResult::Succeeded),
    ];
    for ((cause, result), number) in ends.into_iter().zip(100..) {
        let (request, to) = (request(cause), Some(NodeId(2)));
        let operation = Operation {
            id: OperationId(uuid(number)),
            project: "default".into(),
            target: Target { kind: Kind::Vm, id: id.0, name: "web".into() },
            work: Work::Migration(Migration {
                request,
                is_live: true,
                from: NodeId(1),
                to,
                pause_ms: Some(80),
            }),
            actor: "anna".into(),
            node: to,
            is_committing: true,
            starts_vm: false,
            start_failure: None,
            began: Revision(2),
            started_at: Timestamp(8),
            end: Some(End { at: Timestamp(9), result }),
            revision: Revision(3),
        };
        state.operations.insert(operation.id, operation);
    }
    check("snapshot-migrations.mp", &state);
}

#[test]
fn snapshot_with_a_kept_address_width_is_read_and_written_unchanged() {
    let cluster = super::samples().into_iter().take(1);
    let mut state = state_under(7, cluster.chain([networks::disk_image(), vm_actions::create()]));
    let id = *state.vms.keys().next().unwrap();
    state.vms.get_mut(&id).unwrap().kept_width = Some(migration_facts::KeptWidth { run: 1, bits: 39 });
    check("snapshot-kept-width.mp", &state);
}
