//! One turn of this node: its view of the state, its reports, and its end when the log gives the turn to another.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use holm_model::backup::{Repository, Run, Task};
use holm_model::backups::volumes;
use holm_model::command::{BackupChange, BackupReport, BackupRequest, TurnEnd};
use holm_model::operation::{Progress, Step};
use holm_model::secret::Digest;
use holm_model::version::Feature;
use holm_model::{OperationId, Reason, Reply, State, codes};
use holm_node_base::app::Shared;
use holm_node_base::consensus::propose::{propose, propose_until_answered};
use holm_node_base::tasks::Setback;
use holm_node_ops::backups::store::{Connection, on_thread};
use holm_node_ops::backups::{calendar, command};
use holm_node_ops::{Failure, READ_TIMEOUT, node_name};
use holm_raft::{ProgressTracker, Published};
use holm_restic::{Error, Id, Log, Records, Survey};
use holm_wording::Worded;
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

const WINDOW_POLL: Duration = Duration::from_millis(250);
/// Reports stay below the size limit of the log with lists of this length.
pub const IDS_MAX: usize = 10_000;

/// The end of a turn. The error ends it early.
pub type Ending = Result<TurnEnd, TurnEnd>;

#[derive(Clone)]
pub struct Turn {
    pub app: Shared,
    pub operation: OperationId,
    pub sequence: u64,
    pub run: Arc<Run>,
    pub connection: Connection,
    published: Arc<Published>,
    tracker: Arc<ProgressTracker>,
    /// Cancelled when the turn is over, or the daemon stops.
    ended: CancellationToken,
    runtime: Handle,
}

impl Turn {
    /// Requests the turn from the cluster.
    pub async fn begin(app: &Shared, operation: OperationId) -> Result<Self, Setback> {
        let node = app.raft.node_id();
        let not_given = || Setback::Waiting("the cluster has not given this node the turn".to_owned());
        match propose(&app.raft, command(BackupChange::BeginTurn { operation, node })).await {
            Some(Reply::Done(_)) => {}
            Some(Reply::Rejected(reason)) => return Err(Setback::Failed(reason.worded())),
            Some(Reply::Duplicate(_)) | None => return Err(not_given()),
        }
        let published = app.raft.read(READ_TIMEOUT).await.map_err(|_| not_given())?;
        let run = published
            .state
            .operations
            .get(&operation)
            .and_then(|it| it.backup_run())
            .ok_or_else(not_given)?
            .clone();
        Ok(Self {
            app: app.clone(),
            operation,
            sequence: run.turn.filter(|turn| turn.node == node).ok_or_else(not_given)?.sequence,
            connection: Connection::of(app, &published.state, run.repository, true)?,
            run: Arc::new(run),
            published,
            tracker: Arc::new(app.raft.track_progress(operation, Progress::at(Step::ReadingIndex))),
            ended: CancellationToken::new(),
            runtime: Handle::current(),
        })
    }

    /// Does `work` and reports its end, unless the turn is over first.
    pub async fn perform(&self, work: BoxFuture<'_, Ending>) {
        let _guards = (self.ended.clone().drop_guard(), self.connection.cancel_on_drop());
        let mut states = self.app.raft.watch();
        let is_over = |now: &Arc<Published>| {
            let turn = now.state.operations.get(&self.operation).and_then(|it| it.backup_run()?.turn);
            turn.is_none_or(|turn| turn.sequence != self.sequence)
        };
        let report = async {
            let (Ok(end) | Err(end)) = work.await;
            if let TurnEnd::Failed(cause)
            | TurnEnd::StoreFailed(cause)
            | TurnEnd::StoreFull(cause)
            | TurnEnd::DoesNotFit(cause) = &end
            {
                tracing::warn!(operation = %self.operation, cause, "the work on a backup repository failed");
            }
            if let Err(reason) = self.report(BackupReport::End(end)).await {
                let _ = self.report(BackupReport::End(TurnEnd::Failed(reason.worded()))).await;
            }
            // The next turn must not begin before this node has applied the end.
            std::future::pending::<()>().await;
        };
        tokio::select! {
            () = async { drop(states.wait_for(is_over).await) } => {}
            () = report => {}
        }
    }

    /// The state at the beginning of the turn, from a linearizable read.
    pub fn state(&self) -> &State {
        &self.published.state
    }

    pub fn repository(&self) -> &Repository {
        &self.state().vault.repositories[&self.run.repository]
    }

    pub fn records(&self) -> Records {
        fn ids<'a>(digests: impl IntoIterator<Item = &'a Digest>) -> BTreeSet<Id> {
            digests.into_iter().map(|digest| Id(digest.0)).collect()
        }
        let (state, it) = (self.state(), self.repository());
        let exists = |item| state.vms.contains_key(&item) || volumes::of_item(state, item).is_some();
        let unfinished = it.indexes.iter().filter(|(_, item)| item.is_some_and(exists));
        Records {
            writer: it.writer.map(|writer| writer.to_string()).unwrap_or_default(),
            indexes: ids(it.indexes.keys()),
            unfinished: ids(unfinished.map(|(id, _)| id)),
            backups: ids(state.vault.in_repository(it.id).map(|backup| &backup.id)),
            removed: ids(state.vault.removed_from(it.id).map(|removed| &removed.backup.id)),
            forgotten: ids(&it.forgotten),
            unlisted: ids(&it.unlisted),
            open_turns: it.open_turns.iter().map(|(sequence, at)| (*sequence, at.0)).collect(),
            is_ahead: it.problems.is_ahead,
            unchecked: ids(&it.unchecked),
            damaged: ids(&it.damaged_packs),
        }
    }

    /// Whether reports may have series, surveys and damage. A node must never raise the version.
    pub fn has_backup_series(&self) -> bool {
        self.state().supports(Feature::BackupSeries)
    }

    /// Has the log record a survey that differs from its records.
    pub fn record_survey(&self, survey: &Survey) -> Result<(), Error> {
        let (it, unlisted) = (self.repository(), digests(survey.unlisted.iter().take(IDS_MAX)));
        let Survey { last_sequence, is_ahead, .. } = *survey;
        let is_known = it.unlisted.iter().eq(&unlisted)
            && last_sequence <= it.last_sequence
            && is_ahead == it.problems.is_ahead;
        if is_known || !self.has_backup_series() {
            return Ok(());
        }
        self.block_on(self.report(BackupReport::Surveyed { unlisted, last_sequence, is_ahead }))?
            .map_err(|_| Error::Stopped)
    }

    /// Requests a check of every backup's list of chunks. Returns whether it was accepted.
    pub fn request_check(&self, suspect: Option<Digest>) -> Result<bool, Error> {
        let request = BackupRequest::Check { read_bytes: 0, suspect };
        let check = command(BackupChange::BeginRun { repository: self.run.repository, request });
        Ok(matches!(self.block_on(propose(&self.app.raft, check))?, Some(Reply::Done(_))))
    }

    /// The explanation of a store that is ahead of the log.
    pub fn ahead_problem(&self) -> String {
        codes::alert_store_ahead(&self.repository().name).worded()
    }

    pub fn cluster_name(&self) -> String {
        self.state().cluster.as_ref().map(|cluster| cluster.name.clone()).unwrap_or_default()
    }

    /// Proposes a report until the cluster responds.
    pub async fn report(&self, report: BackupReport) -> Result<(), Reason> {
        let change = BackupChange::ReportTurn { operation: self.operation, sequence: self.sequence, report };
        match propose_until_answered(&self.app.raft, command(change)).await {
            Reply::Rejected(reason) => Err(reason),
            Reply::Done(_) | Reply::Duplicate(_) => Ok(()),
        }
    }

    /// Runs blocking work on the repository.
    pub async fn on_thread<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Self, &holm_restic::Repository) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, TurnEnd> {
        let this = self.clone();
        let done = on_thread(move || work(&this, &this.connection.open()?)).await.map_err(failed)?;
        done.map_err(|error| {
            let on_node = format!("on node {}, {error}", node_name(self.state(), self.app.raft.node_id()));
            match error {
                Error::Stopped => TurnEnd::Yielded,
                Error::Ahead => TurnEnd::Failed(self.ahead_problem()),
                Error::Full { .. } if self.has_backup_series() && matches!(self.run.task, Task::Save(_)) => {
                    TurnEnd::StoreFull(on_node)
                }
                Error::Source(_) | Error::TooLarge | Error::UnknownNeeds { .. } => {
                    TurnEnd::Failed(error.to_string())
                }
                _ => TurnEnd::StoreFailed(on_node),
            }
        })
    }

    /// Waits for a future on a thread of [`Turn::on_thread`].
    pub fn block_on<T>(&self, future: impl Future<Output = T>) -> Result<T, Error> {
        self.runtime.block_on(self.ended.run_until_cancelled(Box::pin(future))).ok_or(Error::Stopped)
    }

    pub fn show_progress(&self, step: Step, done_bytes: u64, total_bytes: u64) {
        self.tracker.update(|shown| {
            *shown = Progress { step, done_bytes, total_bytes: Some(total_bytes).filter(|total| *total > 0) }
        });
    }

    /// Blocks the thread until the window is open, for work that would lose its progress if it ended its turn.
    pub fn wait_for_window(&self) {
        while self.is_outside_window() && !self.ended.is_cancelled() {
            self.show_progress(Step::WaitingForRepository, 0, 0);
            std::thread::sleep(WINDOW_POLL);
        }
    }

    /// Whether scheduled work must stop, by the window that the repository has now.
    pub fn is_outside_window(&self) -> bool {
        let published = self.app.raft.state();
        let window = published
            .state
            .vault
            .repositories
            .get(&self.run.repository)
            .and_then(|it| holm_model::link::of_repository(&published.state, it).window);
        !self.run.is_requested && !calendar::is_open(window.as_ref(), self.app.raft.now())
    }
}

impl Log for Turn {
    fn accept(&self, added: &[Id], removed: &[Id]) -> Result<(), Error> {
        let send = |report| self.block_on(self.report(report))?.map_err(|_| Error::Stopped);
        if let (Task::Save(_), [index]) = (&self.run.task, added) {
            return send(BackupReport::Index(Digest(index.0)));
        }
        // The new files come first, so every prefix of these reports leaves a complete index.
        send(BackupReport::ReplaceIndexes { added: digests(added), removed: Vec::new() })?;
        removed.chunks(IDS_MAX).try_for_each(|part| {
            send(BackupReport::ReplaceIndexes { added: Vec::new(), removed: digests(part) })
        })
    }

    fn progress(&self, step: holm_restic::Step, done_bytes: u64, total_bytes: u64) -> Result<(), Error> {
        let shown = match step {
            holm_restic::Step::ReadingIndex => Step::ReadingIndex,
            holm_restic::Step::Saving => Step::Uploading,
            holm_restic::Step::Checking => Step::CheckingData,
            holm_restic::Step::Pruning => Step::Pruning,
        };
        self.show_progress(shown, done_bytes, total_bytes);
        // Only a backup keeps its progress. Other work has a budget, and would never finish in a short window otherwise.
        let yields = shown == Step::Uploading && self.is_outside_window();
        if self.ended.is_cancelled() || yields { Err(Error::Stopped) } else { Ok(()) }
    }
}

pub fn digests<'a>(ids: impl IntoIterator<Item = &'a Id>) -> Vec<Digest> {
    ids.into_iter().map(|id| Digest(id.0)).collect()
}

pub fn failed(failure: Failure) -> TurnEnd {
    TurnEnd::Failed(failure.with_hint())
}
