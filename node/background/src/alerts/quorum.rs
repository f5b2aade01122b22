//! On every node: reports its own loss of the quorum to the targets in its copy of the state. When the quorum is back, the
//! node records the loss in the cluster, and the leader delivers the notice of recovery. A file keeps the time of the loss
//! across restarts until then.

use std::path::Path;
use std::time::{Duration, Instant};

use holm_model::command::ReportQuorumLoss;
use holm_model::{Command, Timestamp, lines};
use holm_node_base::app::App;
use holm_node_base::consensus::propose::propose;
use holm_node_base::notify::notice;
use holm_raft::{ReadError, cadence};
use holm_vmm::durable;
use holm_wording::Worded;
use tokio_util::task::AbortOnDropHandle;

use super::direct;
use super::timing::PERIOD;

/// The file in the data directory.
const FILE: &str = "quorum-lost.json";
const READ_TIMEOUT: Duration = Duration::from_secs(3);
/// An election is not a loss of the quorum, even if the policy has no delay.
const ELECTION_ALLOWANCE: Duration = Duration::from_secs(5);

pub async fn run(app: &App, data_dir: &Path) {
    let file = data_dir.join(FILE);
    let mut lost_at: Option<Timestamp> = durable::read_json(&file).unwrap_or_default();
    let mut silent_since: Option<(Instant, Timestamp)> = None;
    let mut senders: Vec<AbortOnDropHandle<()>> = Vec::new();
    loop {
        cadence::tick(PERIOD).await;
        if app.removed() || !app.raft.state().state.alerts.is_enabled() {
            silent_since = None;
            senders.clear();
            app.raft.until_state(|state| state.alerts.is_enabled()).await;
            continue;
        }
        // After a restart without a quorum, the log's clock is still that of the last entry.
        let asked = (Instant::now(), app.raft.now().max(holm_node_base::host::clock::now()));
        if !matches!(app.raft.read(READ_TIMEOUT).await, Err(ReadError { lags: false, removed: false, .. })) {
            silent_since = None;
            senders.clear();
            if let Some(since) = lost_at
                && record(app, since).await
            {
                lost_at = None;
                direct::remember(file.clone(), None::<()>).await;
            }
            continue;
        }
        let (silent, since) = *silent_since.get_or_insert(asked);
        let published = app.raft.state();
        let alerts = &published.state.alerts;
        let delay = ELECTION_ALLOWANCE + Duration::from_secs(alerts.policy.delay_s.into());
        if senders.is_empty() && silent.elapsed() >= delay {
            let since = *lost_at.get_or_insert(since);
            // Without this record, a restart would leave the alert firing at its targets permanently.
            direct::remember(file.clone(), Some(since)).await;
            tracing::warn!("this node has no quorum, and reports that to the alert targets");
            let mut notice = notice::of_quorum_loss(&published.state, app.raft.node_id(), since);
            for cause in app.address_conditions.borrow().values() {
                notice
                    .alerts
                    .iter_mut()
                    .for_each(|alert| alert.message += &format!(". Possible cause: {cause}"));
            }
            let vms = app.own_faults.borrow().vms.clone();
            for alert in &mut notice.alerts {
                alert.message = lines::with_vms(alert.message.as_str().into(), &vms).worded();
            }
            senders = direct::start(&published.state, &notice);
        }
    }
}

/// Whether the cluster has recorded the loss.
async fn record(app: &App, since: Timestamp) -> bool {
    let report = ReportQuorumLoss { node: app.raft.node_id(), since };
    propose(&app.raft, Command::ReportQuorumLoss(report)).await.is_some()
}
