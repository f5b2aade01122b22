//! A VM runs only on a node that can enforce its security groups and encrypt its networks. The policy cannot remove this filter.

use holm_model::feasible::Refusal;
use holm_model::firewall;
use holm_model::scheduling::NetworkNeeds;

use crate::rules::filter::Filter;
use crate::rules::host::Host;
use crate::rules::request::Request;

/// The host has the features that the VM's interfaces need.
#[derive(Clone, Copy, Debug)]
pub struct Networks;

impl Filter for Networks {
    fn name(&self) -> &'static str {
        "Networks"
    }

    fn applies(&self, request: &Request<'_>) -> bool {
        request.vm.spec.scheduling.network_needs != NetworkNeeds::default()
    }

    fn check(&self, request: &Request<'_>, host: &Host<'_>) -> Result<(), Refusal> {
        firewall::check_node(request.vm, host.node)
    }

    fn fix(&self, request: &Request<'_>, host: &Host<'_>) -> String {
        match request.vm.spec.scheduling.network_needs.security_groups && !firewall::can_filter(host.node) {
            true => "install a kernel with the modules nf_tables and nft_ct on the node".to_owned(),
            false => {
                "install wireguard-tools on the node, and run `holm check` if that is not enough".to_owned()
            }
        }
    }

    fn passes_under_any_load(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        self.passes(request, host)
    }
}
