//! The tickets that this machine has issued for recoveries. They prove that an unused grant was its own (FENCING.md, rule 42b).

use std::path::Path;

use anyhow::{Context, Result};
use holm_vmm::durable::{self, Sync};
use uuid::Uuid;

use crate::line::files::TICKETS;

/// The top may still be granting one of the latest tickets.
const LATEST: usize = 8;

/// Stores `ticket`, and returns it with the earlier ones that can still matter.
pub fn add(data_dir: &Path, ticket: Uuid, granted: &[Uuid]) -> Result<Vec<Uuid>> {
    let path = data_dir.join(TICKETS);
    let earlier: Vec<Uuid> = durable::read_json(&path)
        .with_context(|| format!("cannot read {}", path.display()))?
        .unwrap_or_default();
    let kept = [ticket]
        .into_iter()
        .chain(earlier)
        .enumerate()
        .filter(|(age, it)| *age < LATEST || granted.contains(it));
    let tickets = Vec::from_iter(kept.map(|(_, it)| it));
    durable::write_json(&path, &tickets, Sync::Yes).context("a recovery needs a working disk")?;
    Ok(tickets)
}
