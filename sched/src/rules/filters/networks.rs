//! A VM runs only on a node that can enforce its security groups and encrypt its networks. The policy cannot remove this filter.
//!
//! The node must also have those networks. `Batch::place` drops that part for a VM that would otherwise stay off.

use holm_model::feasible::Refusal;
use holm_model::scheduling::NetworkNeeds;
use holm_model::{firewall, fitness};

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
        request.network_needs != NetworkNeeds::default() || !request.networks.is_empty()
    }

    fn check(&self, request: &Request<'_>, host: &Host<'_>) -> Result<(), Refusal> {
        firewall::check_node(request.network_needs, host.node)?;
        fitness::network_fault(request.networks.iter().copied(), host.node).map_or(Ok(()), Err)
    }

    fn fix(&self, request: &Request<'_>, host: &Host<'_>) -> String {
        if firewall::check_node(request.network_needs, host.node).is_ok() {
            return "check the network's device and its cable on the node. To see the device, run `holm network list`".to_owned();
        }
        match request.network_needs.security_groups && !firewall::can_filter(host.node) {
            true => "install a kernel with the modules nf_tables and nft_ct on the node".to_owned(),
            false => {
                "install wireguard-tools and a kernel with WireGuard on the node, or run `holm network set NAME --encryption off`".to_owned()
            }
        }
    }

    fn passes_under_any_load(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        self.passes(request, host)
    }
}
