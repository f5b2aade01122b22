//! A VM whose flavor says `hw:cpu_policy=dedicated` gets CPUs of its own, of one NUMA node if they fit one (always,
//! with `hw:numa_nodes=1`), as in Nova by `PCPU` and its `NUMATopologyFilter`. Apply asks the same rule.

use holm_model::feasible::{self, Refusal};

use crate::rules::filter::Filter;
use crate::rules::host::Host;
use crate::rules::request::Request;

/// The host has enough dedicated CPUs that no VM holds.
#[derive(Clone, Copy, Debug)]
pub struct DedicatedCpu;

impl Filter for DedicatedCpu {
    fn name(&self) -> &'static str {
        "DedicatedCpu"
    }

    fn applies(&self, request: &Request<'_>) -> bool {
        request.parts.is_some()
    }

    fn check(&self, request: &Request<'_>, host: &Host<'_>) -> Result<(), Refusal> {
        match feasible::devices_for(host.node, host.parts(), request.vm) {
            Err((by, refusal)) if by == self.name() => Err(refusal),
            _ => Ok(()),
        }
    }

    fn fix(&self, _request: &Request<'_>, _host: &Host<'_>) -> String {
        "use a flavor with fewer vCPUs or without `hw:numa_nodes` (see `holm flavor create`), or reserve \
         more CPUs with `[cpu] dedicated` in the node's holmd.toml"
            .to_owned()
    }

    fn passes(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        match &request.parts {
            Some(Ok(wanted)) => host.summary().parts.has_cpus(wanted),
            Some(Err(_)) => false,
            None => true,
        }
    }
}
