//! A VM that asks for a zone gets a host in it; Nova's `AvailabilityZoneFilter`.

use holm_model::codes;
use holm_model::feasible::Refusal;

use crate::rules::filter::Filter;
use crate::rules::host::Host;
use crate::rules::request::Request;

/// The host is in the zone that was asked for, if one was.
#[derive(Clone, Copy, Debug)]
pub struct AvailabilityZone;

impl Filter for AvailabilityZone {
    fn name(&self) -> &'static str {
        "AvailabilityZone"
    }

    fn applies(&self, request: &Request<'_>) -> bool {
        request.vm.spec.scheduling.availability_zone.is_some()
    }

    fn check(&self, request: &Request<'_>, host: &Host<'_>) -> Result<(), Refusal> {
        match &request.vm.spec.scheduling.availability_zone {
            Some(wanted) if wanted != host.zone() => Err(codes::other_zone(&wanted, &host.zone())),
            _ => Ok(()),
        }
    }

    fn fix(&self, _request: &Request<'_>, host: &Host<'_>) -> String {
        format!(
            "use `--az {}` or omit the zone, or add the node to the requested zone with \
             `holm aggregate add-node AGGREGATE NODE`. To find the zone's aggregates, run `holm az list`",
            host.zone()
        )
    }

    fn passes(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        let wanted = request.vm.spec.scheduling.availability_zone.as_deref();
        wanted.is_none_or(|wanted| wanted == host.zone())
    }

    fn passes_under_any_load(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        self.passes(request, host)
    }
}
