//! Generates the commands of migrations.

use holm_model::command::*;
use holm_model::operation::{Arrival, MigrationCause, MigrationRequest};
use holm_model::*;
use proptest::prelude::*;

use crate::steps::vm_id;

/// One command about a placed VM.
#[derive(Clone, Copy, Debug)]
pub enum MigrationStep {
    Begin { cold: bool },
    Reserve,
    HandOver,
    Finish(Arrival),
    Fail { restart: bool },
    Cancel,
}

pub fn step() -> impl Strategy<Value = MigrationStep> {
    let arrivals = vec![Arrival::Stored, Arrival::Resumed { pause_ms: Some(7) }, Arrival::GuestLost];
    prop_oneof![
        4 => any::<bool>().prop_map(|cold| MigrationStep::Begin { cold }),
        4 => Just(MigrationStep::Reserve),
        2 => Just(MigrationStep::HandOver),
        3 => proptest::sample::select(arrivals).prop_map(MigrationStep::Finish),
        1 => any::<bool>().prop_map(|restart| MigrationStep::Fail { restart }),
        1 => Just(MigrationStep::Cancel),
    ]
}

/// The command for the first placed VM, which migrates between nodes 1 and 2.
pub fn command(step: MigrationStep, state: &State) -> Command {
    let record = state.vms.values().find(|vm| vm.claim.is_some());
    let vm = record.map_or(vm_id(0), |vm| vm.id);
    let claim = record.and_then(|vm| vm.claim.as_ref());
    let (node, from) = claim.map_or((NodeId(1), Epoch(Revision(0))), |claim| (claim.node, claim.epoch));
    let to = record.and_then(|vm| vm.destination.as_ref()).map_or(Epoch(Revision(0)), |to| to.epoch);
    let operation = record.and_then(|vm| vm.operation).unwrap_or_default();
    match step {
        MigrationStep::Begin { cold } => {
            let request =
                MigrationRequest { cold, cause: MigrationCause::Drain, ..MigrationRequest::default() };
            Command::BeginMigration(BeginMigration { vm, request, leadership: None, expected: None })
        }
        MigrationStep::Reserve => {
            let leadership = state.leadership.map(|leadership| leadership.revision).unwrap_or_default();
            Command::ReserveMigration(ReserveMigration {
                leadership,
                operation,
                node: NodeId(node.0 % 2 + 1),
            })
        }
        MigrationStep::HandOver => Command::HandOver(HandOver { vm, node, from, to }),
        MigrationStep::Finish(arrival) => {
            Command::FinishMigration(FinishMigration { operation, node, arrival })
        }
        MigrationStep::Fail { restart } => {
            Command::FailMigration(FailMigration { operation, reason: "the link broke".into(), restart })
        }
        MigrationStep::Cancel => Command::CancelOperation(CancelOperation {
            operation,
            force: true,
            damaged_input: false,
            expected: None,
        }),
    }
}
