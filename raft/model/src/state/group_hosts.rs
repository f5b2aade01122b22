//! [`State::group_hosts`]: the number of members of a server group that have a claim or a reservation on a node.

use imbl::OrdMap;

use crate::records::vm::Vm;
use crate::state::replicated::State;
use crate::values::id::{GroupId, NodeId};

impl State {
    /// Counts a VM whose group or node changed from `before` to `now`.
    pub(crate) fn move_seat(&mut self, before: Option<(GroupId, NodeId)>, now: Option<(GroupId, NodeId)>) {
        if before == now {
            return;
        }
        if let Some(seat) = before {
            match self.group_hosts.get(&seat).copied() {
                Some(members) if members > 1 => _ = self.group_hosts.insert(seat, members - 1),
                _ => _ = self.group_hosts.remove(&seat),
            }
        }
        if let Some(seat) = now {
            *self.group_hosts.entry(seat).or_insert(0) += 1;
        }
    }

    /// The right value of [`State::group_hosts`], counted from all VMs.
    pub(crate) fn seats(&self) -> OrdMap<(GroupId, NodeId), u32> {
        let mut seats = OrdMap::new();
        let of_vm = |vm: &Vm| vm.seat().into_iter().chain(vm.reserved_seat());
        self.vms.values().flat_map(of_vm).for_each(|seat| *seats.entry(seat).or_insert(0) += 1);
        seats
    }
}
