//! Kills a random node with SIGKILL, the leader in every third round, waits until the others have continued without it,
//! and starts it again.

use std::time::Duration;

use anyhow::Result;
use rand::RngExt;
use rand::rngs::StdRng;

use super::Progress;
use crate::harness::Cluster;
use crate::history::{Fault, FaultKind, Journal};

/// Time limit for a majority to acknowledge writes again after a kill.
pub const UNAVAILABLE_LIMIT: Duration = Duration::from_secs(30);

/// Makes `rounds` kills. Returns the faults, and the daemons that ended by themselves.
///
/// # Errors
/// When the cluster does not recover.
pub async fn run(
    cluster: &mut Cluster,
    rounds: u64,
    journal: &Journal,
    mut progress: Progress,
    rng: &mut StdRng,
    faults: &mut Vec<Fault>,
) -> Result<Vec<String>> {
    let mut unasked = Vec::new();
    let offset = rng.random_range(0..3);
    for round in 0..rounds {
        progress.more(rng.random_range(5..20), UNAVAILABLE_LIMIT).await?;
        unasked.extend(cluster.revive()?);
        let leader = cluster.leader().await?;
        // Every three rounds surely include one kill of the leader; a single round is one.
        let wanted = rounds < 3 || (round + offset) % 3 == 0;
        let victim = if wanted { leader } else { rng.random_range(0..cluster.daemons.len()) };
        let mut fault = Fault::new(
            FaultKind::Kill,
            cluster.daemons[victim].name.clone(),
            victim == leader,
            journal.now_ns(),
        );
        cluster.daemons[victim].kill()?;
        fault.took_hold = true;
        journal.write(&serde_json::json!({"type": "fault", "fault": fault}));
        progress.more(rng.random_range(3..20), UNAVAILABLE_LIMIT).await?;
        cluster.daemons[victim].start()?;
        cluster.wait_ready(victim).await?;
        fault.healed_ns = Some(journal.now_ns());
        journal.write(&serde_json::json!({"type": "healed", "fault": fault}));
        faults.push(fault);
    }
    unasked.extend(cluster.revive()?);
    Ok(unasked)
}
