//! No VM is placed on a host that is down, cordoned or has not reported yet; Nova's `ComputeFilter`.

use holm_model::feasible::{self, Refusal};

use crate::rules::filter::Filter;
use crate::rules::host::Host;
use crate::rules::request::Request;

/// The host is up, enabled, has reported, and its hypervisor can work.
#[derive(Clone, Copy, Debug)]
pub struct ComputeStatus;

impl Filter for ComputeStatus {
    fn name(&self) -> &'static str {
        "ComputeStatus"
    }

    fn check(&self, _request: &Request<'_>, host: &Host<'_>) -> Result<(), Refusal> {
        feasible::compute_status(host.node)
    }

    fn fix(&self, _request: &Request<'_>, host: &Host<'_>) -> String {
        let node = host.node;
        if !node.up {
            return match node.report {
                Some(_) => {
                    "bring the node back online (`holm node show NODE` shows when it went down). If it is \
                     permanently lost, `holm node replace NODE` lists the affected VMs"
                }
                None => "start holmd on the node. The node accepts VMs after its first report",
            }
            .to_owned();
        }
        let fix = if node.fence.is_some() {
            "wait until the node has cleaned up after its fence. To see the remaining VMs, run \
             `holm node show NODE`"
        } else if node.maintenance.is_some() {
            "when the work is done, end the maintenance with `holm node maintenance NODE off`"
        } else if !node.enabled {
            "allow new VMs on the node with `holm node uncordon NODE`"
        } else {
            "fix the condition that `holm node show NODE` reports. The node then accepts VMs again"
        };
        fix.to_owned()
    }

    #[inline]
    fn passes(&self, _request: &Request<'_>, host: &Host<'_>) -> bool {
        host.summary().has_status
    }

    fn passes_under_any_load(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        self.passes(request, host)
    }
}
