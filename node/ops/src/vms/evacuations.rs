//! The evacuation of several VMs with one request. It uses no new command, because a cluster with a dead node cannot be upgraded.

use holm_api::EvacuateVm;
use holm_api::evacuation::EvacuateVms;
use holm_model::access::AccessRole;
use holm_model::limits::BATCH_MAX;
use holm_node_base::app::Shared;

use super::settings;
use crate::admission::Admitted;
use crate::{Failure, Intent, Result, run_detached};

/// Returns the result of each VM, in order. The work continues if the client disconnects.
///
/// # Errors
/// When the cluster is unavailable. A repetition with the same key continues with the remaining VMs.
pub async fn evacuate(app: Shared, intent: Intent, body: EvacuateVms) -> Result<Vec<Result<Admitted>>> {
    intent.require(AccessRole::Operator)?;
    intent.refuse_if_match()?;
    if !(1..=BATCH_MAX).contains(&body.vms.len()) {
        return Err(Failure::invalid("vms", format!("must list between 1 and {BATCH_MAX} VMs")));
    }
    let work = async move {
        let (one, mut results) = (EvacuateVm { confirm_node_off: body.confirm_node_off }, Vec::new());
        for vm in body.vms {
            let vm = vm.to_string();
            match settings::evacuate(&app, &intent.once_more(&vm), &vm, &one).await {
                Err(failure) if failure.code.status() >= 500 => return Err(failure),
                result => results.push(result),
            }
        }
        Ok(results)
    };
    run_detached(Box::pin(work)).await
}
