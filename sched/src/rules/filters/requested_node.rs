//! A VM whose operator names a node goes to that node only. The other filters still hold there.

use holm_model::feasible::{self, Refusal};

use crate::rules::filter::Filter;
use crate::rules::host::Host;
use crate::rules::request::Request;

/// The host is the one that was asked for, if one was.
#[derive(Clone, Copy, Debug)]
pub struct RequestedNode;

impl Filter for RequestedNode {
    fn name(&self) -> &'static str {
        "RequestedNode"
    }

    fn applies(&self, request: &Request<'_>) -> bool {
        request.vm.spec.node.is_some()
    }

    fn check(&self, request: &Request<'_>, host: &Host<'_>) -> Result<(), Refusal> {
        feasible::requested_node(host.node, request.vm)
    }

    fn fix(&self, _request: &Request<'_>, _host: &Host<'_>) -> String {
        "create the VM without `--node`. If the VM is waiting or off, you can run \
         `holm vm set NAME --any-node` instead"
            .to_owned()
    }

    fn passes(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        request.vm.spec.node.is_none_or(|wanted| wanted == host.id())
    }

    fn passes_under_any_load(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        self.passes(request, host)
    }
}
