//! A replicated VM runs only on a node with a current copy of its disks. Its first node must be able to hold a copy, and so
//! must a second node. The policy cannot remove this filter.

use holm_model::feasible::Refusal;
use holm_model::replication;

use crate::rules::filter::Filter;
use crate::rules::host::Host;
use crate::rules::request::Request;

/// The host has a usable copy of the VM's disks, or can get the first one.
#[derive(Clone, Copy, Debug, Default)]
pub struct Replication {
    /// Whether every copy counts as current.
    pub ignores_copy_state: bool,
}

impl Replication {
    pub const NAME: &'static str = "Replication";
}

impl Filter for Replication {
    fn name(&self) -> &'static str {
        Self::NAME
    }

    fn applies(&self, request: &Request<'_>) -> bool {
        request.copies.is_some()
    }

    fn check(&self, request: &Request<'_>, host: &Host<'_>) -> Result<(), Refusal> {
        let Some(copies) = &request.copies else { return Ok(()) };
        let (state, vm) = (copies.state, request.vm);
        if vm.mirror.as_ref().is_some_and(|mirror| mirror.has_member(host.id())) {
            match &vm.claim {
                _ if self.ignores_copy_state => return Ok(()),
                Some(claim) if claim.node == host.id() => return Ok(()),
                Some(_) => return replication::check_migration(state, vm, host.id()),
                None => {}
            }
        }
        replication::check_node(state, vm, host.node)?;
        match &copies.second_nodes {
            Some(second) if second.other_than(host.id()).is_none() => Err(second.refusal(state, host.id())),
            _ => Ok(()),
        }
    }

    fn fix(&self, request: &Request<'_>, host: &Host<'_>) -> String {
        match &request.vm.mirror {
            None => {
                "two nodes must have DRBD and enough disk space, and must be able to run the VM. To see the \
                 missing prerequisites, run `holm check`"
            }
            Some(mirror) if mirror.has_member(host.id()) => {
                "wait until the copy on the node is current. To see its state, run `holm vm copies show NAME`"
            }
            Some(_) => {
                "the VM runs only on the nodes that hold its disks. To see them, run `holm vm copies show NAME`"
            }
        }
        .to_owned()
    }

    fn passes(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        request.vm.mirror.as_ref().is_none_or(|mirror| mirror.has_member(host.id()))
            && self.check(request, host).is_ok()
    }

    fn passes_under_any_load(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        request.vm.mirror.is_some() && self.passes(request, host)
    }
}
