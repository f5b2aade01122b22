//! Aggregates kept for some projects: keys of the metadata that begin with `filter_tenant_id` hold their names or ids,
//! separated by commas; Nova's `AggregateMultiTenancyIsolation`. The projects may still use hosts outside.

use holm_model::codes;
use holm_model::feasible::Refusal;

use crate::rules::filter::Filter;
use crate::rules::host::Host;
use crate::rules::request::Request;

/// Several keys, since one value is bounded: `filter_tenant_id`, `filter_tenant_id2` …
const KEYS: &str = "filter_tenant_id";

/// The VM's project may use the host.
#[derive(Clone, Copy, Debug)]
pub struct AggregateMultiTenancyIsolation;

impl Filter for AggregateMultiTenancyIsolation {
    fn name(&self) -> &'static str {
        "AggregateMultiTenancyIsolation"
    }

    fn check(&self, request: &Request<'_>, host: &Host<'_>) -> Result<(), Refusal> {
        if self.passes(request, host) {
            return Ok(());
        }
        // The owner of the VM reads this, and need not know the other projects.
        Err(codes::aggregates_refuse_project(&request.vm.project))
    }

    fn fix(&self, _request: &Request<'_>, _host: &Host<'_>) -> String {
        "allow the project with `holm aggregate set AGGREGATE --property \
         filter_tenant_id=PROJECT,PROJECT`. To find the node's aggregates, run `holm aggregate list`"
            .to_owned()
    }

    fn passes(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        let is_it = |tenant: &str| tenant == request.vm.project || tenant.parse() == Ok(request.project);
        let mut tenants = host.metadata_of_keys(KEYS).peekable();
        tenants.peek().is_none() || tenants.any(is_it)
    }

    fn passes_under_any_load(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        self.passes(request, host)
    }
}
