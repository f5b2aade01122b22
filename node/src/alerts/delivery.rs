//! On the leader: sends each target the changes that it has yet to receive. Each target has its own task, so a slow one
//! delays no other.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use holm_model::alert::AlertTarget;
use holm_model::command::{Delivered, ReportDelivery};
use holm_model::{Command, Message, Revision};
use tokio::time::sleep;
use tokio_util::task::AbortOnDropHandle;

use super::{PERIOD, SEND_TIMEOUT, retry_pauses};
use crate::app::{App, Shared};
use crate::notify::{Outgoing, Sent, notice};
use crate::propose::propose;

pub async fn run(app: &Shared) {
    let mut tasks: BTreeMap<(String, Revision), AbortOnDropHandle<()>> = BTreeMap::new();
    loop {
        let mut before = std::mem::take(&mut tasks);
        for target in app.raft.state().state.alerts.targets.values() {
            let key = (target.name.clone(), target.revision);
            let start = || AbortOnDropHandle::new(tokio::spawn(serve(app.clone(), target.name.clone())));
            let task = before.remove(&key).unwrap_or_else(start);
            tasks.insert(key, task);
        }
        drop(before);
        sleep(PERIOD).await;
    }
}

async fn serve(app: Shared, name: String) {
    loop {
        collect(&app, &name).await;
        deliver(&app, &name).await;
    }
}

/// Returns when changes have waited for the policy's grouping time.
async fn collect(app: &App, name: &str) {
    let mut first_seen = None;
    loop {
        let published = app.raft.state();
        let alerts = &published.state.alerts;
        if alerts.targets.get(name).is_some_and(|target| !alerts.awaited_by(target).is_empty())
            && first_seen.get_or_insert_with(Instant::now).elapsed()
                >= Duration::from_secs(alerts.policy.group_s.into())
        {
            return;
        }
        drop(published);
        sleep(PERIOD).await;
    }
}

/// Tries until the target accepts a message. Each attempt includes the changes since the previous one.
async fn deliver(app: &App, name: &str) {
    let mut previous: Option<Outgoing> = None;
    for pause in retry_pauses() {
        let published = app.raft.state();
        let state = &published.state;
        let Some(target) = state.alerts.targets.get(name).cloned() else { return };
        let Some(notice) = notice::of_changes(state, app.raft.node_id(), &target) else { return };
        let delivered = Delivered { through: state.revision, dropped: target.dropped };
        drop(published);
        let outgoing =
            previous.filter(|it| it.notice.id == notice.id).unwrap_or_else(|| Outgoing::new(notice));
        let sent = outgoing.send(&target.channel, SEND_TIMEOUT).await;
        if let Sent::Failed(problem) = &sent {
            report_failure(app, &target, problem).await;
        } else {
            let report = report(&target, Some(delivered), sent.problem());
            while propose(&app.raft, report.clone()).await.is_none() {
                sleep(PERIOD).await;
            }
            return;
        }
        previous = Some(outgoing);
        sleep(pause).await;
    }
}

/// Records a failure, unless the state already has it.
async fn report_failure(app: &App, target: &AlertTarget, problem: &str) {
    let recorded = target.problem.as_ref().map(|problem| Message::from(problem.message.as_str()));
    if recorded.is_some_and(|recorded| recorded.equals_except_numbers(&problem.into())) {
        return;
    }
    tracing::warn!(target = target.name, problem, "cannot deliver alerts. The leader keeps trying");
    propose(&app.raft, report(target, None, Some(problem))).await;
}

fn report(target: &AlertTarget, delivered: Option<Delivered>, problem: Option<&str>) -> Command {
    Command::ReportDelivery(ReportDelivery {
        target: target.name.clone(),
        revision: target.revision,
        delivered,
        problem: problem.map(str::to_owned),
    })
}
