//! A VM goes only to the node that its operator names, and only to the node that stores its local volumes. The other
//! filters still hold there.

use holm_model::feasible::{self, Refusal};

use crate::rules::filter::Filter;
use crate::rules::host::Host;
use crate::rules::request::Request;

/// The host is the one that was requested or is required, if there is one.
#[derive(Clone, Copy, Debug, Default)]
pub struct RequestedNode {
    /// Whether the volumes of a replicated VM count as stored on both of its nodes, even before they are.
    pub ignores_copy_state: bool,
}

impl Filter for RequestedNode {
    fn name(&self) -> &'static str {
        "RequestedNode"
    }

    fn applies(&self, request: &Request<'_>) -> bool {
        let is_ignored = self.ignores_copy_state && request.vm.mirror.is_some();
        request.vm.spec.node.is_some() || request.required_node.is_some() && !is_ignored
    }

    fn check(&self, request: &Request<'_>, host: &Host<'_>) -> Result<(), Refusal> {
        feasible::requested_node(host.node, request.vm)?;
        request.required_node.as_ref().map_or(Ok(()), |required| required.check(host.id()))
    }

    fn fix(&self, request: &Request<'_>, host: &Host<'_>) -> String {
        if !is_required(request, host) {
            return "the VM stays with its local disks. To move it with them while their node is up, run `holm vm migrate NAME`. \
                    To run it elsewhere without a volume, run `holm vm detach NAME VOLUME`"
                .to_owned();
        }
        "create the VM without `--node`. If the VM is waiting or off, you can run \
         `holm vm set NAME --any-node` instead"
            .to_owned()
    }

    fn passes(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        request.vm.spec.node.is_none_or(|wanted| wanted == host.id()) && is_required(request, host)
    }

    fn passes_under_any_load(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        self.passes(request, host)
    }
}

/// Whether `host` is the node that the VM requires, or the VM requires none.
fn is_required(request: &Request<'_>, host: &Host<'_>) -> bool {
    request.required_node.as_ref().is_none_or(|required| required.node == Some(host.id()))
}
