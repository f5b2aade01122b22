//! Keeps replicated VMs protected. It chooses nodes for missing copies, begins scheduled verifications, and moves a VM
//! away from a disk that has failed. In a cluster without replicated VMs it rests until the first mirror appears.

mod failed_disk;
mod verification;

use holm_model::command::{Command, CopyChoice, PlaceCopy};
use holm_model::mirror::Mirror;
use holm_model::vm::Vm;
use holm_model::{Revision, State, Timestamp, replication};

pub use self::failed_disk::MIGRATION_PAUSE_MS;
use crate::controllers::controller::{Controller, Facts, IdleDecision};
use crate::controllers::node_health::doubtful;
use crate::decide::copies::{Choice, choose};
use crate::decide::hypothetical_state::place_copy;

/// Most `PlaceCopy` commands of one decision. The others follow in the next.
const CHOICES_MAX: usize = 100;
/// The longest rest, and therefore the longest delay after a deadline of the policy or a change of a node.
const REST_MS: u64 = 1_000;

/// Places and verifies the copies of replicated VMs.
#[derive(Clone, Copy, Debug)]
pub struct Copies;

impl Controller for Copies {
    fn name(&self) -> &'static str {
        "copies"
    }

    fn decide(&self, state: &State, facts: &Facts) -> Vec<Command> {
        let Some(leadership) = state.leadership else { return Vec::new() };
        let mirrors: Vec<(&Vm, &Mirror)> = state.mirrors().collect();
        if mirrors.is_empty() {
            return Vec::new();
        }
        let mut commands = placements(state, &mirrors, facts, leadership.revision);
        commands.extend(failed_disk::next_move(state, &mirrors, facts, leadership.revision));
        commands.extend(verification::due(state, &mirrors, facts));
        commands
    }

    fn rests_until(&self, state: &State, facts: &Facts) -> Option<Timestamp> {
        let has_mirrors = state.mirrors().next().is_some();
        Some(if has_mirrors { facts.now.after_ms(REST_MS) } else { Timestamp(u64::MAX) })
    }

    /// Changes of nodes and policies are seen when the rest ends. A search for mirrors after each of them would be too slow.
    fn sees_the_same(&self, rest: &IdleDecision, state: &State, _facts: &Facts) -> bool {
        let has_mirror = |vm: Option<&Vm>| vm.is_some_and(|vm| vm.mirror.is_some());
        !state.vms_changed_since(&rest.state).any(|(before, now)| has_mirror(before) || has_mirror(now))
    }
}

/// Each choice counts the space of those before it, so that one decision does not overbook a node.
fn placements(
    state: &State,
    mirrors: &[(&Vm, &Mirror)],
    facts: &Facts,
    leadership: Revision,
) -> Vec<Command> {
    let (mut after, withheld) = (state.clone(), doubtful(facts));
    let commands = mirrors.iter().filter_map(|&(vm, mirror)| {
        let replaces = replication::replaceable(state, vm, facts.now)?.node;
        let choice = match choose(&after, vm, &withheld) {
            Choice::Node(node) => {
                place_copy(&mut after, vm.id, node);
                CopyChoice::Node(node)
            }
            // Free amounts change with every placement, and are not worth an entry.
            Choice::Refused(reason)
                if mirror.refusal.as_ref().is_none_or(|known| !known.equals_except_numbers(&reason)) =>
            {
                CopyChoice::Refused(reason)
            }
            Choice::Refused(_) | Choice::Undecided => return None,
        };
        Some(Command::PlaceCopy(PlaceCopy { leadership, vm: vm.id, replaces, choice }))
    });
    commands.take(CHOICES_MAX).collect()
}
