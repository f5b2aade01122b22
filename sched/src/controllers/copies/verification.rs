//! Begins the verifications that are due. A verification reads both copies completely, so it waits until neither node takes
//! part in another verification or in a resynchronisation.

use holm_model::command::{Command, VerifyCopies};
use holm_model::mirror::Mirror;
use holm_model::version::Feature;
use holm_model::vm::Vm;
use holm_model::{NodeId, State, replication};

use crate::controllers::controller::Facts;
use crate::controllers::node_health::doubtful;

/// The verifications to begin now, the most overdue first.
pub fn due(state: &State, mirrors: &[(&Vm, &Mirror)], facts: &Facts) -> Vec<Command> {
    let mut due: Vec<_> =
        mirrors.iter().filter(|(vm, _)| replication::is_verification_due(state, vm, facts.now)).collect();
    due.sort_by_key(|(vm, mirror)| (mirror.checked_at, vm.id));
    let mut busy = doubtful(facts);
    let working = mirrors.iter().filter(|(_, mirror)| mirror.operation.is_some());
    busy.extend(working.flat_map(|(_, mirror)| mirror.members()).map(|member| member.node));

    let mut commands = Vec::new();
    for (vm, mirror) in due {
        let nodes = || mirror.members().map(|member| member.node);
        if nodes().all(|node| !busy.contains(&node) && is_in_service(state, node))
            && state.supports(Feature::SavedBlocks)
        {
            busy.extend(nodes());
            commands.push(Command::VerifyCopies(VerifyCopies { vm: vm.id }));
        }
    }
    commands
}

/// A node in maintenance may be switched off at any time.
fn is_in_service(state: &State, node: NodeId) -> bool {
    state.nodes.get(&node).is_some_and(|node| node.up && node.maintenance.is_none())
}
