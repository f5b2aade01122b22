//! Sends the audit records of all nodes and cells to the journal and to a log server, each at least once.
//!
//! One node sends, because it has copies of all streams. It records its progress in the state, so a successor repeats only the
//! records since then. Without new records there is no timer and no traffic.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use holm_model::access::AuditExport;
use holm_model::command::AuditExportChange;
use holm_model::web_service::AUDIT_EXPORT_ERROR;
use holm_model::{NodeId, State, shared};
use holm_node_base::app::{App, Shared};
use holm_node_base::audit::export::syslog::Syslog;
use holm_node_base::audit::export::{Message, journal, sender};
use holm_node_base::audit::{BATCH_BYTES, Position};
use holm_node_base::consensus::propose::propose;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

/// Pause after a round, so that the records of a busy cluster share a connection.
const GATHER: Duration = Duration::from_secs(1);
const RETRY: Duration = Duration::from_secs(5);
const SEND_TIMEOUT: Duration = Duration::from_secs(60);
/// The failures in a row that raise the warning. The restart of a log server causes fewer.
const FAILURES_MAX: u32 = 3;
/// The least time between two records of the progress.
const CHECKPOINT: Duration = Duration::from_secs(10);
const MESSAGES_PER_BATCH: usize = 500;

/// Exports while this node is the sender.
pub async fn run(app: Shared) {
    let mut states = app.raft.watch_part(|before, now| duty(before) == duty(now));
    loop {
        let duty = duty(&states.borrow_and_update().state);
        let export = duty.filter(|(node, _)| *node == app.raft.node_id()).map(|(_, export)| export);
        let failures = Failures { app: &app, causes: Mutex::default() };
        failures.publish();
        let work = async {
            if let Some(export) = &export {
                // An outdated state has outdated progress.
                while !app.caught_up() {
                    sleep(GATHER).await;
                }
                futures::future::join_all(
                    export.receivers().into_iter().map(|it| serve(&app, export, it, &failures)),
                )
                .await;
            }
            std::future::pending::<()>().await;
        };
        tokio::select! {
            () = app.stopping.cancelled() => return,
            changed = states.changed() => if changed.is_err() { return },
            () = work => {}
        }
    }
}

/// The sender and its settings.
fn duty(state: &State) -> Option<(NodeId, shared::Shared<AuditExport>)> {
    Some((sender(state)?.id, state.access.audit_export.clone()?))
}

/// The causes that the node reports, by receiver.
struct Failures<'a> {
    app: &'a App,
    causes: Mutex<BTreeMap<String, String>>,
}

impl Failures<'_> {
    fn set(&self, receiver: &str, cause: Option<String>) {
        match cause {
            Some(cause) => self.causes.lock().insert(receiver.to_owned(), cause),
            None => self.causes.lock().remove(receiver),
        };
        self.publish();
    }

    fn publish(&self) {
        let all = Vec::from_iter(self.causes.lock().values().cloned()).join(", and ");
        self.app.web.report(AUDIT_EXPORT_ERROR, (!all.is_empty()).then_some(all));
    }
}

async fn serve(app: &App, export: &AuditExport, receiver: String, failures: &Failures<'_>) {
    let mut changes = app.audit.store().changes.subscribe();
    let mut feed = Feed { app, export, receiver, syslog: None, unrecorded: BTreeMap::new() };
    let (mut failed, mut checkpoint) = (0, Instant::now());
    loop {
        changes.mark_unchanged();
        let result = feed.send_batch().await;
        if Instant::now() >= checkpoint && !feed.unrecorded.is_empty() {
            feed.record_progress().await;
            checkpoint = Instant::now() + CHECKPOINT;
        }
        let is_complete = match result {
            Ok(is_complete) => is_complete,
            Err(cause) => {
                failed += 1;
                if failed == FAILURES_MAX {
                    tracing::warn!(cause, "cannot export the audit log");
                    failures.set(&feed.receiver, Some(cause));
                }
                sleep(RETRY).await;
                continue;
            }
        };
        failed = 0;
        failures.set(&feed.receiver, None);
        if is_complete {
            sleep(GATHER).await;
            tokio::select! {
                _ = changes.changed() => {}
                () = tokio::time::sleep_until(checkpoint), if !feed.unrecorded.is_empty() => {}
            }
        }
    }
}

/// The records for one receiver.
struct Feed<'a> {
    app: &'a App,
    export: &'a AuditExport,
    receiver: String,
    syslog: Option<Syslog>,
    /// The positions that the receiver has, and the state does not.
    unrecorded: BTreeMap<String, (u64, u64)>,
}

impl Feed<'_> {
    /// Returns whether the receiver now has all records.
    async fn send_batch(&mut self) -> Result<bool, String> {
        let published = self.app.raft.state();
        let recorded = published.state.access.exported.get(&self.receiver);
        let cluster = published.state.cluster.as_ref().map_or("", |it| &it.name);
        let (mut messages, mut reached, mut is_complete) = (Vec::new(), Vec::new(), true);
        let mut failure =
            self.app.audit.store().copy_failure().map(|(source, cause)| {
                format!("it cannot store the records of {}: {cause}", source.full_name())
            });
        for (stream, newest) in self.app.audit.store().positions() {
            let key = stream.key();
            let known = self.unrecorded.get(&key).max(recorded.and_then(|it| it.get(&key)));
            let after = known.map(|&(run, number)| Position { run, number }).unwrap_or_default();
            if after >= newest {
                continue;
            }
            if messages.len() >= MESSAGES_PER_BATCH {
                is_complete = false;
                break;
            }
            let read = stream.clone();
            let lines =
                match self.app.audit.on_disk(move |it| it.lines_after(&read, after, BATCH_BYTES)).await {
                    Ok(lines) => lines,
                    // One damaged file must not hold back the others.
                    Err(error) => {
                        failure = Some(format!(
                            "it cannot read the records of {}: {error}",
                            stream.source.full_name()
                        ));
                        continue;
                    }
                };
            let (new, last) = Message::of_lines(&lines, (&stream, after), cluster, &self.app.routes);
            is_complete &= last >= newest || last == after;
            messages.extend(new);
            reached.extend((last > after).then_some((key, (last.run, last.number))));
        }
        if !messages.is_empty() {
            self.send(&messages).await?;
        }
        self.unrecorded.extend(reached);
        failure.filter(|_| is_complete).map_or(Ok(is_complete), Err)
    }

    async fn send(&mut self, messages: &[Message]) -> Result<(), String> {
        let Some(server) = self.export.server.clone().filter(|_| self.receiver != AuditExport::JOURNAL)
        else {
            return journal::send(Path::new(journal::SOCKET), messages).await;
        };
        let syslog = match self.syslog.take() {
            Some(syslog) => syslog,
            None => {
                let prepared = holm_vmm::task::spawn_blocking(move || Syslog::new(&server)).await;
                prepared.map_err(|error| error.to_string())??
            }
        };
        // After a failure, the authorities of the host are read again.
        syslog.send(messages, SEND_TIMEOUT).await?;
        self.syslog = Some(syslog);
        Ok(())
    }

    async fn record_progress(&mut self) {
        let change =
            AuditExportChange::Advance { receiver: self.receiver.clone(), streams: self.unrecorded.clone() };
        propose(&self.app.raft, change.into()).await;
        let published = self.app.raft.state();
        let recorded = published.state.access.exported.get(&self.receiver);
        self.unrecorded.retain(|key, own| recorded.and_then(|it| it.get(key)).is_none_or(|it| it < own));
    }
}
