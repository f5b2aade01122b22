//! Limits the last pass over the memory, which the VMM sends after it has paused the guest.

use std::path::Path;
use std::time::Duration;

use crate::host;
use crate::hypervisor::Error;
use crate::migration::channel::failure;
use crate::shim::client::{self, TIMEOUT};
use crate::shim::protocol::Op;

/// The pause may exceed its limit by this much, or by the limit itself if that is longer. Giving up wastes the pause.
const OVERRUN: Duration = Duration::from_secs(10);

/// Returns when the pass that has just begun has paused the guest for too long, and never if the guest runs.
///
/// A shim of an earlier release does not report the pause. A pass therefore also counts as the last one if its
/// `estimate` is within the limit.
pub async fn overrun(shim_socket: &Path, limit: Duration, estimate: Option<Duration>) -> Error {
    let status = client::call(shim_socket, Op::Watch, TIMEOUT).await.ok();
    let paused_for = match status.and_then(|status| status.migration.paused_at_ns) {
        Some(at_ns) => Duration::from_nanos(host::boottime_ns().saturating_sub(at_ns)),
        None if estimate.is_some_and(|estimate| estimate <= limit) => Duration::ZERO,
        None => std::future::pending().await,
    };
    let deadline = limit + limit.max(OVERRUN);
    tokio::time::sleep(deadline.saturating_sub(paused_for)).await;
    failure(format!(
        "the rest of the guest's memory did not arrive within {} s. Check the link between the nodes, or raise \
         --max-pause",
        deadline.as_secs()
    ))
}
