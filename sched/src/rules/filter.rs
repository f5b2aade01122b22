//! A filter: a hard yes or no for one VM on one host. The filters of `holm_model::policy::REQUIRED` only call
//! `holm_model::feasible`, since apply asks the same; the other filters are policy at decision time and live here.

use holm_model::feasible::Refusal;

use crate::rules::host::Host;
use crate::rules::request::Request;

/// A hard test of a host.
pub trait Filter: Send + Sync {
    /// Shown to users with every refusal; the operator's word for the rule.
    fn name(&self) -> &'static str;

    /// Whether the filter could refuse any host at all; asked once a request, so that a rule that the VM does not use
    /// costs nothing per host.
    fn applies(&self, _request: &Request<'_>) -> bool {
        true
    }

    /// Why `host` will not do. Pass amounts that change with every placement as numbers, so that the refusal is not recorded
    /// again for each change.
    ///
    /// # Errors
    /// The refusal, as a code with the values that led to it.
    fn check(&self, request: &Request<'_>, host: &Host<'_>) -> Result<(), Refusal>;

    /// The next step about `host`, which the filter refuses: a clause with the commands of `holm`, or the options of
    /// `holm vm create`, in backquotes. In these, `NODE` is the host and other capitals are for the reader to fill in.
    /// Hosts with the same clause are reported together ([`crate::questions::advice`]).
    fn fix(&self, request: &Request<'_>, host: &Host<'_>) -> String;

    /// Whether `host` will do; the same answer as [`Filter::check`], for filters that refuse often and
    /// whose words cost more than their test.
    fn passes(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        self.check(request, host).is_ok()
    }

    /// Whether `host` passes, and goes on passing whichever other VMs are placed there, unless they are of the same server
    /// group. Only the units of amounts count: N+1 counts the room itself. A filter that cannot tell says no.
    fn passes_under_any_load(&self, _request: &Request<'_>, _host: &Host<'_>) -> bool {
        false
    }

    /// Removes from `left`, indices of `hosts`, the hosts that do not pass: called through a pointer once a filter, not
    /// once a host.
    fn sieve(&self, request: &Request<'_>, hosts: &[Host<'_>], left: &mut Vec<usize>) {
        left.retain(|at| self.passes(request, &hosts[*at]));
    }
}
