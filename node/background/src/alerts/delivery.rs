//! On the leader: sends each target the changes that it has yet to receive. Each target has its own task, so a slow one
//! delays no other.

use std::time::{Duration, Instant};

use futures::FutureExt;
use holm_model::alert::{AlertTarget, Channel};
use holm_model::alerts::is_urgent;
use holm_model::command::{Delivered, ReportDelivery};
use holm_model::{Command, Message, Revision, State};
use holm_node_base::app::{App, Shared};
use holm_node_base::consensus::propose::{propose, propose_until_answered};
use holm_node_base::notify::{Outgoing, Sent, notice};
use holm_node_base::tasks::{Attempt, Supervisor};
use holm_raft::cadence;

use super::timing::{BACKOFF, PERIOD, SEND_TIMEOUT};

/// How long one deferred recipient of an email can delay the next message to the others.
const RECIPIENT_PATIENCE: Duration = Duration::from_secs(600);

pub async fn run(app: &Shared) {
    let mut tasks = Supervisor::<(String, Revision)>::new(&app.tasks, BACKOFF);
    loop {
        let published = app.raft.state();
        let targets = &published.state.alerts.targets;
        tasks.cancel_unless(|(name, revision)| targets.get(name).is_some_and(|it| it.revision == *revision));
        for AlertTarget { name, revision, .. } in targets.values() {
            let work = serve(app.clone(), name.clone()).boxed();
            tasks.start((name.clone(), *revision), format!("the delivery to alert target {name}"), work);
        }
        let has_targets = !targets.is_empty();
        drop(published);
        if has_targets {
            tasks.run_for(cadence::pause(PERIOD)).await;
        } else {
            app.raft.until_state(|state| state.alerts.is_enabled()).await;
        }
    }
}

/// Never returns. A failed delivery is a problem of the target.
async fn serve(app: Shared, name: String) -> Attempt {
    loop {
        collect(&app, &name).await;
        deliver(&app, &name).await;
    }
}

/// Returns when changes have waited for the policy's grouping time, or one of them is urgent.
async fn collect(app: &App, name: &str) {
    let mut first_seen = None;
    loop {
        let published = app.raft.state();
        let alerts = &published.state.alerts;
        let awaited = alerts.targets.get(name).map(|target| alerts.awaited_by(target)).unwrap_or_default();
        let group = Duration::from_secs(alerts.policy.group_s.into());
        if awaited.iter().any(|alert| is_urgent(&published.state, alert.kind))
            || !awaited.is_empty() && first_seen.get_or_insert_with(Instant::now).elapsed() >= group
        {
            return;
        }
        drop(published);
        cadence::tick(PERIOD).await;
    }
}

/// The messages that bring a target up to one revision.
struct Batch {
    messages: Vec<Outgoing>,
    accepted: usize,
    delivered: Delivered,
    began: Instant,
}

impl Batch {
    fn of(app: &App, target: &AlertTarget, state: &State) -> Self {
        let messages =
            notice::of_changes(state, app.raft.node_id(), target).into_iter().map(Outgoing::new).collect();
        let delivered = Delivered { through: state.revision, dropped: target.dropped };
        Self { messages, accepted: 0, delivered, began: Instant::now() }
    }

    /// Whether somebody would get a part of it twice if it were composed again.
    fn has_begun(&self) -> bool {
        self.accepted > 0 || self.messages.iter().any(Outgoing::has_reached_some)
    }

    async fn send(&mut self, channel: &Channel) -> Sent {
        let mut sent = Sent::Accepted;
        while let Some(message) = self.messages.get(self.accepted) {
            sent = match message.send(channel, SEND_TIMEOUT).await {
                Sent::Failed(problem)
                    if message.has_reached_some() && self.began.elapsed() >= RECIPIENT_PATIENCE =>
                {
                    Sent::Partly(problem)
                }
                failed @ Sent::Failed(_) => return failed,
                sent => sent,
            };
            self.accepted += 1;
        }
        sent
    }
}

/// Tries until the target accepts the changes. Until it has a part of them, each attempt adds the latest ones.
async fn deliver(app: &App, name: &str) {
    let mut begun: Option<Batch> = None;
    let mut backoff = BACKOFF;
    loop {
        let published = app.raft.state();
        let Some(target) = published.state.alerts.targets.get(name).cloned() else { return };
        let mut batch = begun.take().unwrap_or_else(|| Batch::of(app, &target, &published.state));
        drop(published);
        if batch.messages.is_empty() {
            return;
        }
        let sent = batch.send(&target.channel).await;
        if let Sent::Failed(problem) = &sent {
            report_failure(app, &target, problem).await;
        } else {
            let report = report(&target, Some(batch.delivered), sent.problem());
            propose_until_answered(&app.raft, report).await;
            return;
        }
        begun = Some(batch).filter(Batch::has_begun);
        backoff.wait().await;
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
