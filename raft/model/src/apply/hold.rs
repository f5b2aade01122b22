//! Begins and ends the [hold](crate::holds) of a restored or copied VM.

use crate::apply::context::{Cx, invalid};
use crate::records::port::Port;
use crate::records::vm::{Hold, MissingPart, PREDECESSORS_MAX, Vm};
use crate::rules::holds;
use crate::values::id::TrashId;
use crate::values::reply::Reason;
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    /// A clone lacks the same parts as its source. The caller stores the VM.
    pub(super) fn hold_clone(&self, clone: &mut Vm, source: &Vm) {
        if self.supports(Feature::IncompleteVms) {
            let Hold { missing, originals } = &source.recovery.hold;
            clone.recovery.hold.missing.clone_from(missing);
            if clone.spec.has_no_seed {
                clone.recovery.hold.originals =
                    holds::originals_of(self.state, clone.id, source.id, originals);
            }
        }
    }

    /// The caller stores the VM.
    pub(super) fn hold_after_trash(&self, vm: &mut Vm, item: TrashId) {
        if let Some(item) = self.state.trash.get(&item).filter(|_| self.supports(Feature::IncompleteVms)) {
            vm.recovery.hold = holds::after_trash(self.state, item, vm);
        }
    }

    /// Ends the parts of the hold that a user has resolved by giving `vm` these `ports`. The caller stores both.
    pub(super) fn release_for_ports(&self, vm: &mut Vm, ports: &[Port]) {
        let (before, Hold { missing, originals }) = (self.state.ports_of(vm.id), &mut vm.recovery.hold);
        if ports.is_empty() {
            // A guest without a network can run beside its original, so that its user can change its identity.
            originals.clear();
            missing.retain(|part| !part.is_interface());
        }
        let mut needs_groups = false;
        missing.retain(|part| {
            let MissingPart::SecurityGroup(network) = part else { return true };
            let [old, new] = [before, ports].map(|all| all.iter().find(|port| port.network == *network));
            needs_groups |= new.is_none();
            old.zip(new).is_some_and(|(old, new)| new.options.groups.is_subset(&old.options.groups))
        });
        for port in ports.iter().filter(|port| before.iter().all(|old| old.network != port.network)) {
            let is_same = |part: &MissingPart| match part {
                MissingPart::Network { name, .. } => *name == self.state.networks[&port.network].name,
                MissingPart::Interface { mac, .. } => *mac == port.mac,
                _ => false,
            };
            let replaced = remove_replaced(missing, is_same, MissingPart::is_interface);
            if !port.is_filtered() && (needs_groups || replaced.is_some_and(|it| it.is_filtered_interface()))
            {
                missing.push(MissingPart::SecurityGroup(port.network));
            }
        }
    }
}

/// Ends the part of the hold that the attachment of `volume` resolves.
pub(super) fn release_for_volume(vm: &mut Vm, volume: &str) {
    remove_replaced(
        &mut vm.recovery.hold.missing,
        |part| matches!(part, MissingPart::Volume(name) if name == volume),
        |part| matches!(part, MissingPart::Volume(_) | MissingPart::DeletedVolume),
    );
}

/// A new part replaces the same missing one, or else the first of its kind.
fn remove_replaced(
    missing: &mut Vec<MissingPart>,
    is_same: impl Fn(&MissingPart) -> bool,
    is_of_kind: impl Fn(&MissingPart) -> bool,
) -> Option<MissingPart> {
    let at = missing.iter().position(is_same).or_else(|| missing.iter().position(is_of_kind))?;
    Some(missing.remove(at))
}

pub(super) fn check_hold(Hold { missing, originals }: &Hold) -> Result<(), Reason> {
    limits::count("missing", missing.len())?;
    if originals.len() > PREDECESSORS_MAX {
        return Err(invalid("originals", codes::too_many_entries(&originals.len(), &PREDECESSORS_MAX)));
    }
    missing.iter().try_for_each(|part| match part {
        MissingPart::Network { name, .. } | MissingPart::Volume(name) => {
            limits::text("missing", name, limits::NAME_MAX)
        }
        _ => Ok(()),
    })
}
