//! Compares the flavor's extra specs with the capabilities that the node reports, and with amounts that the cluster
//! counts on it; Nova's `ComputeCapabilitiesFilter`. A capability of the scope `capabilities:` must be there and match;
//! a key without a scope is compared where the host has it, and else means something else; other scopes belong to
//! others.

use std::borrow::Cow;

use holm_model::codes;
use holm_model::feasible::Refusal;
use holm_model::{ResourceClass, State};

use crate::rules::extra_specs;
use crate::rules::filter::Filter;
use crate::rules::host::Host;
use crate::rules::request::Request;

const SCOPE: &str = "capabilities";

/// Nova's names of facts that are known of every host.
const COUNTED: [&str; 8] = [
    "host",
    "free_ram_mb",
    "free_disk_mb",
    "vcpus_total",
    "vcpus_used",
    "num_instances",
    "num_io_ops",
    "hypervisor_version",
];

/// The host's capabilities meet the flavor.
#[derive(Clone, Copy, Debug)]
pub struct ComputeCapabilities;

/// A requirement of an extra spec for a capability.
struct RequiredCapability<'a> {
    capability: &'a str,
    requirement: &'a str,
    /// Whether the host must have it.
    is_scoped: bool,
}

impl RequiredCapability<'_> {
    /// `None` if `host` meets the requirement, else the value that it has instead, if any.
    fn unmet(&self, host: &Host<'_>) -> Option<Option<String>> {
        match reported(host, self.capability) {
            None => self.is_scoped.then_some(None),
            Some(has) if extra_specs::matches(&has, self.requirement) => None,
            Some(has) => Some(Some(has.into_owned())),
        }
    }
}

/// Every extra spec that may be about a capability.
fn wanted<'a>(request: &Request<'a>) -> impl Iterator<Item = RequiredCapability<'a>> {
    request.vm.spec.extra_specs.iter().filter_map(|(key, requirement)| {
        let (capability, is_scoped) = match key.split_once(':') {
            None => (key.as_str(), false),
            Some((SCOPE, capability)) => (capability, true),
            Some(_) => return None,
        };
        Some(RequiredCapability { capability, requirement, is_scoped })
    })
}

/// The host's value of a capability: a counted amount under Nova's name, else the value that the host reports. Free
/// amounts are the capacity less the claims; a version is Nova's number, `53.1.2` as 53001002.
fn reported<'h>(host: &'h Host<'_>, capability: &str) -> Option<Cow<'h, str>> {
    let vcpus = ResourceClass::Vcpu;
    let number = match capability {
        "host" => return Some(Cow::Borrowed(&host.node.name)),
        "free_ram_mb" => host.free().memory_mib.to_string(),
        "free_disk_mb" => host.free().disk_gib.saturating_mul(1024).to_string(),
        "vcpus_total" => host.node.inventory.get(&vcpus).map_or(0, |vcpus| vcpus.total).to_string(),
        "vcpus_used" => host.claimed().get(&vcpus).to_string(),
        "num_instances" => host.summary().vms.to_string(),
        "num_io_ops" => host.building.to_string(),
        "hypervisor_version" if host.summary().version > 0 => host.summary().version.to_string(),
        _ => return host.node.report.as_ref()?.capabilities.get(capability).map(|has| has.into()),
    };
    Some(Cow::Owned(number))
}

impl ComputeCapabilities {
    /// Whether a node has a capability of this name.
    pub fn is_known(state: &State, capability: &str) -> bool {
        let mut reports = state.nodes.values().filter_map(|node| node.report.as_ref());
        COUNTED.contains(&capability) || reports.any(|report| report.capabilities.contains_key(capability))
    }
}

impl Filter for ComputeCapabilities {
    fn name(&self) -> &'static str {
        "ComputeCapabilities"
    }

    fn applies(&self, request: &Request<'_>) -> bool {
        wanted(request).next().is_some()
    }

    fn check(&self, request: &Request<'_>, host: &Host<'_>) -> Result<(), Refusal> {
        let unmet = wanted(request).find_map(|wanted| Some((wanted.unmet(host)?, wanted)));
        let Some((has, RequiredCapability { capability, requirement, .. })) = unmet else { return Ok(()) };
        let Some(has) = has else { return Err(codes::capability_absent(&capability, &requirement)) };
        // As a number, an amount that changes with every placement is not recorded again each time.
        let amount = has.parse::<u64>().ok().filter(|_| COUNTED.contains(&capability));
        Err(match amount {
            Some(amount) => codes::capability_differs(&capability, &requirement, &amount),
            None => codes::capability_differs(&capability, &requirement, &has),
        })
    }

    fn fix(&self, _request: &Request<'_>, _host: &Host<'_>) -> String {
        "use a flavor without that extra spec (see `holm flavor list`). To see the node's capabilities, \
         run `holm node show NODE`"
            .to_owned()
    }

    fn passes(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        wanted(request).all(|wanted| wanted.unmet(host).is_none())
    }
}
