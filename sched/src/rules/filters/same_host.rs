//! A VM that names others in `same_host` goes to a host with one of them; Nova's `SameHostFilter`. While none
//! of them has a host, no host passes.

use holm_model::codes;
use holm_model::feasible::Refusal;

use crate::rules::filter::Filter;
use crate::rules::host::Host;
use crate::rules::request::{NamedVm, Request};

/// The host holds one of the VMs of `same_host`.
#[derive(Clone, Copy, Debug)]
pub struct SameHost;

impl Filter for SameHost {
    fn name(&self) -> &'static str {
        "SameHost"
    }

    fn applies(&self, request: &Request<'_>) -> bool {
        !request.same_host.is_empty()
    }

    fn check(&self, request: &Request<'_>, host: &Host<'_>) -> Result<(), Refusal> {
        let wanted = &request.same_host;
        if self.passes(request, host) {
            return Ok(());
        }
        let vms: Vec<_> = wanted.iter().map(NamedVm::described).collect();
        Err(match wanted.iter().all(|mate| mate.node.is_none()) {
            true if wanted.iter().all(|mate| mate.name.is_none()) => codes::same_host_deleted(),
            true => codes::same_host_unplaced(&vms),
            false => codes::same_host_elsewhere(&vms),
        })
    }

    fn fix(&self, request: &Request<'_>, _host: &Host<'_>) -> String {
        let wanted = &request.same_host;
        if wanted.iter().any(|mate| mate.node.is_some()) {
            return "free capacity on the other VM's node, or create the VM without `--same-host`".to_owned();
        }
        match wanted.iter().find_map(|mate| mate.name) {
            Some(name) => format!(
                "the other VM needs a node first (see `holm vm explain {name}`). You can also create this \
                 VM without `--same-host`"
            ),
            None => {
                "the other VM was deleted. Delete this VM, then create it again without `--same-host` or \
                 with an existing VM"
                    .to_owned()
            }
        }
    }

    fn passes(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        let wanted = &request.same_host;
        wanted.is_empty() || wanted.iter().any(|mate| mate.node == Some(host.id()))
    }
}
