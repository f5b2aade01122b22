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
/// The shim can learn of the pause after the last pass has begun, and can be too busy to respond.
const POLL: Duration = Duration::from_secs(1);

/// How long the VMM has kept its guest paused for the migration. `None` if the guest runs, or if that is unknown.
pub async fn paused_for(shim_socket: &Path) -> Option<Duration> {
    let at_ns = client::call(shim_socket, Op::Watch, TIMEOUT).await.ok()?.migration.paused_at_ns?;
    Some(Duration::from_nanos(host::boottime_ns().saturating_sub(at_ns)))
}

/// Returns when the guest has been paused for too long, and never while it runs.
pub async fn overrun(shim_socket: &Path, limit: Duration) -> Error {
    let paused_for = loop {
        match paused_for(shim_socket).await {
            Some(duration) => break duration,
            None => tokio::time::sleep(POLL).await,
        }
    };
    let deadline = limit + limit.max(OVERRUN);
    tokio::time::sleep(deadline.saturating_sub(paused_for)).await;
    failure(format!(
        "the rest of the guest's memory did not arrive within {} s. Check the link between the nodes, or raise \
         --max-pause",
        deadline.as_secs()
    ))
}
