//! Invariants of mirrors.

use std::collections::BTreeSet;

use crate::records::mirror::record::CopyState;
use crate::state::replicated::State;

/// A mirror follows its VM, has a slot of its own and a current copy, and never seeds a disk beside a second current copy.
pub fn check(state: &State) -> Result<(), String> {
    let mut slots = BTreeSet::new();
    for vm in state.vms.values() {
        let broken = |what: &str| Err(format!("VM {}: {what}: {:?}", vm.name, vm.mirror));
        let owner = vm.claim.as_ref().map(|claim| claim.node);
        let Some(mirror) = vm.mirror.as_deref() else {
            if vm.spec.policies.is_replicated && owner.is_some() {
                return broken("it is placed without a mirror");
            }
            continue;
        };
        if mirror.record.owner != owner || !mirror.is_established && owner.is_none() {
            return broken("the mirror does not match the claim");
        }
        if !slots.insert(mirror.slot) {
            return broken("another mirror has the same slot");
        }
        if mirror.members().all(|member| member.state == CopyState::Dropped) {
            return broken("no copy is current");
        }
        if (mirror.is_seeding() || mirror.is_offline) && mirror.dropped().is_none() {
            return broken("one node's files are the content, but both copies are current");
        }
        if mirror.operation.is_some_and(|id| state.operations.get(&id).is_none_or(|it| !it.is_running())) {
            return broken("the mirror's operation is not running");
        }
    }
    Ok(())
}
