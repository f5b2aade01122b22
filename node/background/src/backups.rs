//! Does this node's work on backup repositories, and on the leader begins the runs of schedules.
//!
//! Every step follows from the state, so the work continues after a restart, on another node, and under another leader.

#![allow(clippy::result_large_err, reason = "a turn returns its `TurnEnd` only once")]

mod cache;
mod drill;
mod maintenance;
mod restore;
mod save;
mod scan;
mod schedule;
mod site;
mod snapshot;
mod turn;
mod volume_restore;

use std::time::Duration;

use futures::FutureExt;
use holm_model::backup::Task;
use holm_model::backups::next_turns;
use holm_model::{OperationId, RepositoryId};
use holm_node_agent::images::Images;
use holm_node_base::app::Shared;
use holm_node_base::tasks::{Attempt, Backoff, Supervisor};
use holm_node_ops::backups::calendar;
use holm_raft::cadence;
use tokio_util::sync::CancellationToken;

use self::turn::Turn;

/// The clock can jump, so times are compared regularly instead of being waited for.
const PERIOD: Duration = Duration::from_secs(2);

/// Runs until cancelled.
pub async fn run(app: Shared, images: Images, stop: CancellationToken) {
    let work = futures::future::join5(
        site::run(&app),
        take_turns(&app, &images),
        restore::run(&app),
        schedule::run(&app),
        cache::run(&app),
    );
    stop.run_until_cancelled(work.boxed()).await;
}

/// Takes each turn that is this node's, one at a time for each repository and for its drills.
async fn take_turns(app: &Shared, images: &Images) {
    let mut states = app.raft.watch_part(|before, now| {
        now.vault.repositories.is_empty() || before.operations.ptr_eq(&now.operations)
    });
    let mut tasks = Supervisor::<(RepositoryId, bool)>::new(&app.tasks, Backoff::STANDARD);
    loop {
        let (published, mut wanted) = (app.raft.state(), Vec::new());
        for repository in published.state.vault.repositories.values().filter(|_| app.caught_up()) {
            let is_open = calendar::is_open(
                holm_model::link::of_repository(&published.state, repository).window.as_ref(),
                app.raft.now(),
            );
            for (operation, node) in next_turns(&published.state, repository.id, is_open) {
                let queue = (repository.id, operation.backup_run().is_some_and(|run| run.task.is_drill()));
                if node == app.raft.node_id() {
                    wanted.push(queue);
                    let name = format!("the work on backup repository {}", repository.name);
                    tasks.start(queue, name, take_turn(app.clone(), images.clone(), operation.id).boxed());
                }
            }
        }
        let has_repositories = !published.state.vault.repositories.is_empty();
        drop(published);
        tasks.forget_unless(|queue| wanted.contains(queue));
        tokio::select! {
            Ok(()) = states.changed() => {}
            () = cadence::tick(PERIOD), if has_repositories => {}
            _ = tasks.changed() => {}
        }
    }
}

/// A turn records its own failure, which is a problem of the repository.
async fn take_turn(app: Shared, images: Images, operation: OperationId) -> Attempt {
    let turn = Turn::begin(&app, operation).await?;
    let work = match turn.run.task.clone() {
        Task::Save(save) => save::next(&turn, &images, save).boxed(),
        Task::Check { read_bytes, suspect } => maintenance::check(&turn, read_bytes, suspect).boxed(),
        Task::Prune => maintenance::prune(&turn).boxed(),
        Task::Scan { writer } => scan::run(&turn, writer).boxed(),
        Task::Drill(task) => drill::run(&turn, task).boxed(),
        Task::RestoreVolume(task) => volume_restore::run(&turn, *task).boxed(),
    };
    turn.perform(work).await;
    Ok(())
}
