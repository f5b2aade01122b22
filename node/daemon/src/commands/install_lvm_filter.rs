//! `holmd install-lvm-filter`: keeps the host's LVM away from the disks of guests.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, ensure};
use holm_node_base::config::Config;
use holm_node_base::host::lvm::{self, Error, Lvm};
use holm_release::Installation;
use hyper::Request;

use super::output::print;
use super::watchdog::enable::send;
use crate::cli::InstallLvmFilter;

const REPORT_TIMEOUT: Duration = Duration::from_secs(30);

pub fn run(args: &InstallLvmFilter) -> Result<()> {
    print(&format!("LVM filter: {}.", install(Installation::any().root(), &args.devices)?));
    // A host can get the filter before it has a node.
    let Ok(config) = Config::read(&args.data_dir) else { return Ok(()) };
    let begun = Instant::now();
    while is_reported_missing(&config) {
        ensure!(
            begun.elapsed() < REPORT_TIMEOUT,
            "the node has not reported the filter to its cluster yet. Run `holm check` to find the reason"
        );
        std::thread::sleep(Duration::from_millis(100));
    }
    Ok(())
}

/// Describes the result.
pub fn install(root: &Path, devices: &[String]) -> Result<&'static str> {
    let Some(lvm) = Lvm::find(root) else { return Ok("not needed, because LVM is not installed") };
    let mut is_added = lvm.hide_guest_disks().map_err(with_next_step)?;
    for device in devices {
        is_added |= lvm.hide_device(device).map_err(with_next_step)?;
    }
    Ok(if is_added { "added to /etc/lvm/lvm.conf" } else { "the disks of guests are already hidden" })
}

fn with_next_step(error: Error) -> anyhow::Error {
    match error {
        Error::InUse(_) | Error::NoDevice(_) => error.into(),
        Error::OwnFilter | Error::OwnDevice(_) | Error::NotAccepted | Error::Setting(_) => {
            anyhow!(
                "{error}. Write the filter yourself, as described under \"Hide guest disks from LVM\" in the manual"
            )
        }
        Error::Program { .. } | Error::Io(_) => {
            anyhow!("{error}. Fix that, and run `holmd install-lvm-filter` as root")
        }
    }
}

/// False without a daemon, which reports the filter when it starts.
fn is_reported_missing(config: &Config) -> bool {
    let request = Request::get(format!("/v1/nodes/{}", config.name));
    let Ok((_, body)) = send(&config.run_dir.join("api.sock"), request, Vec::new()) else { return false };
    serde_json::from_slice::<holm_api::Node>(&body)
        .is_ok_and(|node| node.capabilities.get(lvm::CAPABILITY).is_some_and(|it| it != lvm::PRESENT))
}
