//! Reports the load of this host to the leader, outside the log. Only while the scheduler weighs hosts by load is it
//! also a part of the replicated report ([`is_replicated`]): such a decision then depends on the state alone, and can
//! be repeated.

use std::time::Duration;

use holm_model::policy::multiplier_key;
use holm_model::version::Feature;
use holm_model::{NodeId, State};
use holm_node_base::app::Shared;
use holm_raft::{RaftStatus, cadence};
use holm_vmm::host;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// How often the load is measured.
const PERIOD: Duration = Duration::from_secs(10);
/// Longest wait for the leader's answer.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The weigher that uses the load.
const WEIGHER: &str = "Load";

/// Measures and reports the load, until cancelled.
pub async fn run(app: Shared, stop: CancellationToken) {
    let mut leader = app.raft.status();
    loop {
        let load = thousandths(host::online_cpus().map_or(1, |cpus| cpus.len() as u64));
        app.raft.exchange_loads(u32::try_from(load).unwrap_or(u32::MAX), TIMEOUT).await;
        let reported_to = leader.borrow().leader;
        tokio::select! {
            () = stop.cancelled() => return,
            () = cadence::tick(PERIOD) => {}
            // A new leader knows no load yet.
            () = another_leader(&mut leader, reported_to) => {}
        }
    }
}

async fn another_leader(status: &mut watch::Receiver<RaftStatus>, known: Option<NodeId>) {
    let is_another = |status: &RaftStatus| status.leader.is_some() && status.leader != known;
    if status.wait_for(is_another).await.is_err() {
        // Raft has stopped, and this process is about to end.
        std::future::pending().await
    }
}

/// One-minute load average per CPU in thousandths.
pub fn thousandths(cpus: u64) -> u64 {
    let loadavg = std::fs::read_to_string("/proc/loadavg").unwrap_or_default();
    let load = loadavg.split(' ').next().and_then(|first| first.parse::<f64>().ok()).unwrap_or(0.0);
    (load * 1000.0) as u64 / cpus.max(1)
}

/// Whether the report in the log contains the load: while the scheduler weighs hosts by it, and while nodes of the
/// first release, which read it only there, may be members.
pub fn is_replicated(state: &State) -> bool {
    let key = multiplier_key(WEIGHER);
    !state.supports(Feature::PeerCalls)
        || state.scheduler.multiplier(WEIGHER) != 0
        || state.aggregates.values().any(|aggregate| aggregate.metadata.contains_key(&key))
}

#[cfg(test)]
mod tests {
    use holm_model::policy::SchedulerPolicy;
    use holm_model::state::Cluster;
    use holm_model::{ClusterId, Timestamp};

    use super::*;

    #[test]
    fn the_load_is_in_the_log_only_while_hosts_are_weighed_by_it() {
        let mut state = State::default();
        assert!(is_replicated(&state), "a cluster of the first version");
        state.cluster = Some(Cluster {
            id: ClusterId::default(),
            name: "shop".into(),
            created_at: Timestamp(0),
            version: 2,
        });
        assert!(!is_replicated(&state));
        let weighers = [(WEIGHER.to_owned(), 1000)].into();
        state.scheduler = SchedulerPolicy { weighers, ..SchedulerPolicy::default() }.into();
        assert!(is_replicated(&state));
    }
}
