//! The commands that power off the guests of this host when it shuts down. The records still want them on, so they start after the
//! boot, or after `holmd allow-guests`.

use std::io::Write;
use std::sync::Arc;

use anyhow::{Result, bail};
use holm_node_base::config::Config;
use holm_node_base::host::guest_stop::{Patience, Stopped, hold_and_stop};
use holm_node_base::host::{guest_hold, hypervisor};
use holm_vmm::hypervisor::{Hypervisor, InstanceState, Observation};
use tokio::task::JoinSet;

use crate::cli::{AllowGuests, StopGuests};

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
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let hypervisor = hypervisor::open(&config, &args.data_dir).await?;
        let Stopped { vms, failures } =
            hold_and_stop(&hypervisor, &config.run_dir, Patience::Each(args.timeout)).await?;
        let held = "No guest starts until you reboot the host or run `holmd allow-guests`.";
        // Standard output may be closed.
        let _ = writeln!(std::io::stdout(), "{} guests stopped. {held}", vms.len());
        if !failures.is_empty() {
            bail!("{} guests could not be stopped: {}", failures.len(), failures.join("; "));
        }
        Ok(())
    })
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
