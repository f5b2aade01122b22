//! Powers off the guests of this host, the highest start order first. It works without the daemon and the cluster, by asking the shims
//! directly. A [mark](crate::host::guest_hold) keeps the daemon from starting the guests again.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use holm_model::VmId;
use holm_model::vm::StopMode;
use holm_vmm::hypervisor::{Hypervisor, InstanceState, Observation};
use holm_vmm::task::may_block;
use tokio::task::JoinSet;

use crate::diagnostics::error_chain::chain;
use crate::host::guest_hold::{hold_file, record_stopped};
use crate::host::systemd;

/// A start that was under way when the mark was made may end meanwhile, so there are several passes over the guests.
const PASSES: usize = 3;
/// The time for switching off a guest that has ignored the power button, on a busy host.
const POWER_OFF_TIME: Duration = Duration::from_secs(60);

/// The time that guests get to shut down.
#[derive(Clone, Copy, Debug)]
pub enum Patience {
    /// Each guest gets this many seconds, or the usual time for its system.
    Each(Option<u32>),
    /// The start orders share this time.
    Total(Duration),
}

#[derive(Default)]
pub struct Stopped {
    pub vms: BTreeSet<VmId>,
    pub failures: Vec<String>,
}

/// Makes the mark, and stops all guests. Those of one order stop together.
pub async fn hold_and_stop(
    hypervisor: &Arc<dyn Hypervisor>,
    run_dir: &Path,
    patience: Patience,
) -> Result<Stopped> {
    let (hold, began, mut stopped) = (hold_file(run_dir), Instant::now(), Stopped::default());
    let unwritable = || format!("cannot write {}", hold.display());
    std::fs::create_dir_all(run_dir).and_then(|()| record_stopped(&hold, &[])).with_context(unwritable)?;
    for _ in 0..PASSES {
        stopped.failures.clear();
        let groups = in_order(running(hypervisor).await?);
        let count = groups.len() as u64;
        for (groups_left, vms) in (1..=count).rev().zip(groups.into_values()) {
            let timeout_s = |vm: VmId| match patience {
                Patience::Each(timeout_s) => timeout_s.unwrap_or_else(|| hypervisor.stop_timeout_s(vm)),
                Patience::Total(limit) => {
                    (limit.saturating_sub(began.elapsed()).as_secs() / groups_left) as u32
                }
            };
            let longest_s = vms.iter().map(|(vm, _)| timeout_s(*vm)).max().unwrap_or(0);
            systemd::extend_timeout(Duration::from_secs(longest_s.into()) + POWER_OFF_TIME);
            record_stopped(&hold, &vms).with_context(unwritable)?;
            let mut stops = JoinSet::new();
            for (vm, _) in vms {
                let (hypervisor, mode) =
                    (hypervisor.clone(), StopMode::Graceful { timeout_s: timeout_s(vm) });
                stops.spawn(async move { (vm, may_block(hypervisor.stop(vm, mode)).await) });
            }
            while let Some(done) = stops.join_next().await {
                match done? {
                    (vm, Ok(())) => drop(stopped.vms.insert(vm)),
                    (vm, Err(error)) => stopped.failures.push(format!("{vm}: {}", chain(&error))),
                }
            }
        }
        if count == 0 {
            break;
        }
    }
    Ok(stopped)
}

/// A running guest: its start order, the VM and its run.
type Guest = (i32, VmId, u64);

/// The guests that run on this host.
async fn running(hypervisor: &Arc<dyn Hypervisor>) -> Result<Vec<Guest>> {
    let mut looks = JoinSet::new();
    for vm in may_block(hypervisor.vms()).await? {
        let hypervisor = hypervisor.clone();
        looks.spawn(async move {
            let Observation::Known(instance) = may_block(hypervisor.observe(vm)).await else { return None };
            match instance.state {
                InstanceState::Prepared | InstanceState::Ended(_) => None,
                InstanceState::Incoming
                | InstanceState::Running
                | InstanceState::Paused
                | InstanceState::Frozen { .. }
                | InstanceState::Unresponsive { .. } => {
                    Some((may_block(hypervisor.start_order(vm)).await, vm, instance.run))
                }
            }
        });
    }
    Ok(looks.join_all().await.into_iter().flatten().collect())
}

/// Groups guests by start order: the last to start is the first to stop.
fn in_order(guests: Vec<Guest>) -> BTreeMap<Reverse<i32>, Vec<(VmId, u64)>> {
    let mut orders = BTreeMap::<_, Vec<_>>::new();
    for (order, vm, run) in guests {
        orders.entry(Reverse(order)).or_default().push((vm, run));
    }
    orders
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    fn vm(n: u128) -> VmId {
        VmId(Uuid::from_u128(n))
    }

    #[test]
    fn the_last_to_start_is_the_first_to_stop() {
        let orders = in_order(vec![(0, vm(1), 1), (5, vm(2), 1), (-3, vm(3), 2), (5, vm(4), 7)]);
        let order: Vec<_> = orders.into_iter().map(|(Reverse(order), vms)| (order, vms)).collect();
        assert_eq!(order, [(5, vec![(vm(2), 1), (vm(4), 7)]), (0, vec![(vm(1), 1)]), (-3, vec![(vm(3), 2)])]);
    }
}
