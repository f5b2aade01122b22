//! Limits the number of VMs on a host: `max_instances_per_host` of the policy, or the least of its aggregates; Nova's
//! `NumInstancesFilter` and `AggregateNumInstancesFilter`.

use holm_model::codes;
use holm_model::feasible::Refusal;
use holm_model::policy::{MAX_INSTANCES, SchedulerPolicy};

use crate::rules::filter::Filter;
use crate::rules::host::Host;
use crate::rules::request::Request;

/// The host has fewer VMs than are allowed.
#[derive(Clone, Copy, Debug)]
pub struct NumInstances {
    max: u32,
}

impl NumInstances {
    pub fn new(policy: &SchedulerPolicy) -> Self {
        Self { max: policy.max_instances_per_host }
    }

    /// The limit of the host's aggregates, else the policy's.
    fn max(&self, host: &Host<'_>) -> u32 {
        host.least(MAX_INSTANCES).unwrap_or(self.max)
    }
}

impl Filter for NumInstances {
    fn name(&self) -> &'static str {
        "NumInstances"
    }

    fn check(&self, request: &Request<'_>, host: &Host<'_>) -> Result<(), Refusal> {
        if self.passes(request, host) {
            return Ok(());
        }
        Err(codes::too_many_instances(&self.max(host)))
    }

    fn fix(&self, _request: &Request<'_>, host: &Host<'_>) -> String {
        let more = match host.least(MAX_INSTANCES) {
            Some(_) => "`holm aggregate set AGGREGATE --property max_instances_per_host=N`",
            None => "`holm scheduler set --max-instances-per-host N`",
        };
        format!("move or delete VMs (see `holm vm list --node NODE`), or raise the limit with {more}")
    }

    fn passes(&self, _request: &Request<'_>, host: &Host<'_>) -> bool {
        host.summary().vms < self.max(host)
    }
}
