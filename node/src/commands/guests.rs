//! Powers off the guests of this host when it shuts down, the highest start order first. Works without the daemon, by
//! asking the shims directly. A mark in the run directory, which a boot clears, keeps the daemon from starting the
//! guests again meanwhile; the records still want them on, so they start after the boot, or after `holmd allow-guests`.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use holm_model::VmId;
use holm_model::vm::StopMode;
use holm_vmm::hypervisor::{Hypervisor, InstanceState, Observation};
use tokio::task::JoinSet;

use crate::cli::{AllowGuests, StopGuests};
use crate::config::Config;
use crate::error_chain::chain;
use crate::guest_hold::{self, hold_file, record_stopped};
use crate::{hypervisor, systemd};

/// Number of passes over the guests of the host.
const PASSES: usize = 3;

/// `holmd allow-guests`
///
/// # Errors
/// When the marks cannot be changed.
pub fn allow(args: &AllowGuests) -> Result<()> {
    let run_dir = match &args.run_dir {
        Some(run_dir) => run_dir.clone(),
        None => Config::read(&args.data_dir)?.run_dir,
    };
    guest_hold::release(&run_dir)
}

/// `holmd stop-guests`
///
/// # Errors
/// When the configuration cannot be read, or a guest could not be stopped; all others are stopped.
pub fn stop(args: StopGuests) -> Result<()> {
    let mut config = Config::read(&args.data_dir)?;
    if let Some(run_dir) = args.run_dir {
        config.run_dir = run_dir;
    }
    let hold = hold_file(&config.run_dir);
    std::fs::create_dir_all(&config.run_dir)
        .and_then(|()| std::fs::OpenOptions::new().create(true).append(true).open(&hold).map(drop))
        .with_context(|| format!("cannot write {}", hold.display()))?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let hypervisor = hypervisor::open(&config, &args.data_dir).await?;
        let mode = StopMode::Graceful { timeout_s: args.timeout };
        let (mut stopped, mut failed) = (BTreeSet::new(), Vec::new());
        // Several passes: a start that was under way when the mark was made may end meanwhile.
        for _ in 0..PASSES {
            let (now, not) = stop_all(&hypervisor, mode, &hold).await?;
            failed = not;
            if now.is_empty() && failed.is_empty() {
                break;
            }
            stopped.extend(now);
        }
        let held = "No guest starts until you reboot the host or run `holmd allow-guests`.";
        // Standard output may be closed.
        let _ = writeln!(std::io::stdout(), "{} guests stopped. {held}", stopped.len());
        if !failed.is_empty() {
            bail!("{} guests could not be stopped: {}", failed.len(), failed.join("; "));
        }
        Ok(())
    })
}

/// Stops all running guests once. Returns which were stopped, and the errors of the others. Guests of one order stop
/// together.
async fn stop_all(
    hypervisor: &Arc<dyn Hypervisor>,
    mode: StopMode,
    hold: &Path,
) -> Result<(BTreeSet<VmId>, Vec<String>)> {
    let (mut stopped, mut failed) = (BTreeSet::new(), Vec::new());
    for (_, vms) in in_order(running(hypervisor).await?) {
        systemd::extend_timeout(time_limit(mode));
        record_stopped(hold, &vms).with_context(|| format!("cannot write {}", hold.display()))?;
        let mut stops = JoinSet::new();
        for (vm, _) in vms {
            let hypervisor = hypervisor.clone();
            stops.spawn(async move { (vm, hypervisor.stop(vm, mode).await) });
        }
        while let Some(done) = stops.join_next().await {
            match done? {
                (vm, Ok(())) => {
                    stopped.insert(vm);
                }
                (vm, Err(error)) => failed.push(format!("{vm}: {}", chain(&error))),
            }
        }
    }
    Ok((stopped, failed))
}

/// Time limit for stopping the guests of one start order.
fn time_limit(mode: StopMode) -> Duration {
    let asked = match mode {
        StopMode::Graceful { timeout_s } => Duration::from_secs(timeout_s.into()),
        StopMode::Force => Duration::ZERO,
    };
    // Time for switching off a guest that ignored the power button, on a busy host.
    asked + Duration::from_secs(60)
}

/// A running guest: its start order, the VM and its run.
pub type Guest = (i32, VmId, u64);

/// The guests that run on this host.
pub async fn running(hypervisor: &Arc<dyn Hypervisor>) -> Result<Vec<Guest>> {
    let mut looks = JoinSet::new();
    for vm in hypervisor.vms().await? {
        let hypervisor = hypervisor.clone();
        looks.spawn(async move {
            let Observation::Known(instance) = hypervisor.observe(vm).await else { return None };
            match instance.state {
                InstanceState::Prepared | InstanceState::Ended(_) => None,
                InstanceState::Incoming
                | InstanceState::Running
                | InstanceState::Paused
                | InstanceState::Frozen { .. }
                | InstanceState::Unresponsive { .. } => {
                    Some((hypervisor.start_order(vm).await, vm, instance.run))
                }
            }
        });
    }
    Ok(looks.join_all().await.into_iter().flatten().collect())
}

/// How many guests of this host run or may run: what cannot be asked is not known to be off.
pub async fn may_run(hypervisor: &Arc<dyn Hypervisor>) -> Result<usize> {
    let mut looks = JoinSet::new();
    for vm in hypervisor.vms().await? {
        let hypervisor = hypervisor.clone();
        looks.spawn(async move {
            match hypervisor.observe(vm).await {
                Observation::Absent => false,
                Observation::Unknown { .. } => true,
                Observation::Known(instance) => {
                    !matches!(instance.state, InstanceState::Prepared | InstanceState::Ended(_))
                }
            }
        });
    }
    Ok(looks.join_all().await.into_iter().filter(|may_run| *may_run).count())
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
