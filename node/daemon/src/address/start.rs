//! Decides whether a daemon whose address is missing may start, before it votes or starts a VM.

use std::path::Path;
use std::time::Instant;

use anyhow::{Context, Result, bail};
use holm_model::State;
use holm_model::access::AccessMode;
use holm_model::version::Feature;
use holm_node_base::config::Config;
use holm_node_base::health::host_addresses;

use super::hardware::Hardware;
use super::record::Record;
use super::{Options, PERIOD, settings};

pub(super) const ADVICE: &str = "Restore the address, or run `holmd set-address --peer-listen IP:PORT \
     --api-listen IP:PORT` and restart holmd";

/// The text before it describes a missing address.
#[derive(Debug, thiserror::Error)]
#[error(
    "{0}the hardware is not recognised, so this disk may be a copy. If no other host uses this node's data, start it \
     once with `holmd run --moved`"
)]
pub struct Unrecognised(String);

/// Why nodes must keep their addresses. Earlier versions cannot store the policy, and their nodes respond to no search.
pub(super) fn why_fixed(state: &State) -> Option<&'static str> {
    if !state.supports(Feature::NewAddresses) {
        return Some("Nodes follow new addresses only from cluster version 9");
    }
    state.policy.fixed_addresses.then_some("The cluster's policy has fixed addresses")
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    Ordinary,
    WithoutAddress,
    /// The settings have a new address.
    Again,
}

/// # Errors
/// If the address stays away, and the node must not start without it. Also on other hardware.
pub async fn decide(config: &Config, data_dir: &Path, options: &Options) -> Result<Start> {
    let (mut record, began) = (Record::read(data_dir), Instant::now());
    let mut missing = settings::missing(config, &record);
    if !missing.is_empty() {
        tracing::warn!(wait_s = options.wait.as_secs(), "{}. Waiting for it", settings::describe(&missing));
    }
    while !missing.is_empty() && began.elapsed() < options.wait {
        tokio::time::sleep(PERIOD).await;
        missing = settings::missing(config, &record);
    }
    let hardware = Hardware::read(&options.hardware_dir);
    if missing.is_empty() {
        // The original may have lost the address to this host, and run without it.
        if !options.moved && record.hardware.is_other_than(&hardware) && !settings::own(config).is_empty() {
            bail!(Unrecognised(String::new()));
        }
        return Ok(Start::Ordinary);
    }
    let problem = settings::describe(&missing);
    if !missing.iter().all(|address| record.interfaces.contains_key(address)) {
        bail!("{problem}. The node has no record of a start with that address. {ADVICE}");
    }
    if !options.moved && !record.hardware.is_same_as(&hardware) {
        bail!(Unrecognised(format!("{problem}, and ")));
    }
    let (_, state) = holm_raft::stored_state(data_dir).context("cannot read the cluster's policy")?;
    if let Some(why) = why_fixed(&state) {
        bail!("{problem}. {why}. {ADVICE}");
    }
    let here = host_addresses()?;
    if options.moved
        && let Some(interface) = default_interface()
    {
        record.follow_card(&missing, &here, &interface);
    }
    let moves = record.replacements(&missing, &here);
    // The running daemon repeats a change that fails, and reports the error.
    let has_moved = state.access.mode == AccessMode::Closed
        && !moves.is_empty()
        && settings::change(data_dir, &record, &moves).is_ok();
    Ok(if has_moved { Start::Again } else { Start::WithoutAddress })
}

fn default_interface() -> Option<String> {
    let defaults = procfs::net::route().ok()?.into_iter().filter(|it| it.mask.is_unspecified());
    defaults.min_by_key(|it| it.metrics).map(|it| it.iface)
}
