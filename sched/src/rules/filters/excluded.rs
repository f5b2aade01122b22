//! A VM is not tried again where building it failed, nor elsewhere once it failed on three hosts (Nova's
//! `max_attempts`), until it is started by hand or, if it lost its node, a pause has passed; Nova's `RetryFilter` kept
//! beyond one request.

use holm_model::feasible::{self, Refusal};

use crate::rules::filter::Filter;
use crate::rules::host::Host;
use crate::rules::request::Request;

/// The VM did not fail to build here since it was last tried everywhere, and the host can read the backup that it awaits.
#[derive(Clone, Copy, Debug)]
pub struct Excluded;

impl Filter for Excluded {
    fn name(&self) -> &'static str {
        "Excluded"
    }

    fn applies(&self, request: &Request<'_>) -> bool {
        !request.vm.excluded.is_empty() || request.avoided.is_some()
    }

    fn check(&self, request: &Request<'_>, host: &Host<'_>) -> Result<(), Refusal> {
        if let Some(cause) = request.avoided.and_then(|nodes| nodes.get(&host.id())) {
            return Err(cause.clone());
        }
        feasible::not_excluded(host.node, request.vm)?;
        feasible::has_tries_left(request.vm)
    }

    fn fix(&self, request: &Request<'_>, host: &Host<'_>) -> String {
        if request.avoided.is_some_and(|nodes| nodes.contains_key(&host.id())) {
            return "give the node access to the backup repository, and repeat the restore".to_owned();
        }
        "fix the failure on the node, then run `holm vm start NAME`. Holm automatically retries a VM that \
         lost its node"
            .to_owned()
    }

    fn passes_under_any_load(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        self.passes(request, host)
    }
}
