//! A VM with security groups runs only on a node that can enforce them. The policy cannot remove this filter.

use holm_model::feasible::Refusal;
use holm_model::firewall;

use crate::rules::filter::Filter;
use crate::rules::host::Host;
use crate::rules::request::Request;

/// The host's kernel can track bridged connections.
#[derive(Clone, Copy, Debug)]
pub struct SecurityGroups;

impl Filter for SecurityGroups {
    fn name(&self) -> &'static str {
        "SecurityGroups"
    }

    fn applies(&self, request: &Request<'_>) -> bool {
        request.vm.spec.scheduling.has_security_groups
    }

    fn check(&self, request: &Request<'_>, host: &Host<'_>) -> Result<(), Refusal> {
        firewall::check_node(request.vm, host.node)
    }

    fn fix(&self, _request: &Request<'_>, _host: &Host<'_>) -> String {
        "install a kernel with the module nf_conntrack_bridge on the node".to_owned()
    }

    fn passes_under_any_load(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        self.passes(request, host)
    }
}
