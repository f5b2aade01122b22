//! Runs on the leader of a top. For each cell, it polls for updates and runs the pending tasks. It records the results in the log,
//! so a new leader continues where this one stopped.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::FutureExt;
use holm_model::cell_vm::MovePhase;
use holm_model::command::{MoveStep, ReportCellMove};
use holm_model::{ClusterId, Command, Revision, State, VmId};
use holm_node_base::app::Shared;
use holm_node_base::tasks::{Attempt, Backoff, Setback, Supervisor};
use holm_sched::cells::{CellTask, pending_tasks};
use tokio_util::sync::CancellationToken;

use super::client::CellClient;
use super::outcome::TaskOutcome;
use super::poll;
use super::top_actor::propose;

/// Pause before a task is tried again.
const PAUSE: Duration = Duration::from_secs(1);
const BACKOFF: Backoff = Backoff::new(PAUSE, Duration::from_secs(5));
/// Time between two reports of progress: each is an entry of the log.
const PROGRESS: Duration = Duration::from_secs(2);
const PROGRESS_CHECK: Duration = Duration::from_secs(5);
/// Most tasks at the same time in one cell.
const TASKS_AT_ONCE: usize = 16;
/// Most VMs that leave one cell at the same time.
const MOVES_AT_ONCE: usize = 2;

/// The VM of a task, and whether the task is its move.
type Key = (Option<VmId>, bool);

/// Supervises the cells while this process leads their top, until cancelled.
pub async fn run(app: Shared, stop: CancellationToken) {
    let mut states = app.raft.watch_part(|before, now| before.cells.cells.ptr_eq(&now.cells.cells));
    let mut status = app.raft.status();
    let mut tasks = Supervisor::<ClusterId>::new(&app.tasks, BACKOFF);
    loop {
        let leads = status.borrow_and_update().leading;
        let cells = states.borrow_and_update().state.cells.cells.clone();
        tasks.cancel_unless(|cell| leads && cells.contains_key(cell));
        for cell in cells.values() {
            if leads && tasks.is_due(&cell.id) {
                let name = format!("the supervision of cell {}", cell.name);
                tasks.start(cell.id, name, supervise(app.clone(), cell.id).map(Ok).boxed());
            }
        }
        tokio::select! {
            () = stop.cancelled() => break,
            changed = states.changed() => if changed.is_err() { break },
            changed = status.changed() => if changed.is_err() { break },
            _ = tasks.changed() => {}
        }
    }
}

/// Supervises one cell for as long as this process leads.
async fn supervise(app: Shared, cell: ClusterId) {
    let client = CellClient::new(&app, cell);
    tokio::join!(poll::run(&app, &client), run_tasks(&app, &client));
}

/// Runs the tasks in the cell.
async fn run_tasks(app: &Shared, client: &CellClient) {
    let mut states = app.raft.watch();
    let mut tasks = Supervisor::<Key>::new(&app.tasks, BACKOFF);
    loop {
        let state = states.borrow_and_update().state.clone();
        let moves = tasks.running().filter(|(_, is_move)| *is_move).count();
        // A copy of a disk takes long, and delays no other task.
        let (mut free_moves, mut free_others) =
            (MOVES_AT_ONCE - moves, TASKS_AT_ONCE + moves - tasks.running().count());
        let mut wanted = BTreeSet::new();
        for task in pending_tasks(&state, client.cell) {
            let is_move = matches!(task, CellTask::Move(_));
            let (key, free) =
                ((task.vm(), is_move), if is_move { &mut free_moves } else { &mut free_others });
            wanted.insert(key);
            if *free > 0 && tasks.is_due(&key) {
                *free -= 1;
                let work = run_task(app.clone(), client.to(client.cell), state.clone(), task);
                tasks.start(key, task_name(&state, client.cell, task), work.boxed());
            }
        }
        tasks.forget_unless(|key| wanted.contains(key));
        tokio::select! {
            changed = states.changed() => if changed.is_err() { return },
            _ = tasks.changed() => {}
        }
    }
}

fn task_name(state: &State, cell: ClusterId, task: CellTask) -> String {
    let cell = state.cells.cells.get(&cell).map_or_else(|| cell.to_string(), |it| it.name.clone());
    let vm = task.vm().and_then(|vm| state.cells.vms().get(&vm)).map(|vm| vm.name()).unwrap_or_default();
    match task {
        CellTask::Share => format!("the copying of shared records to cell {cell}"),
        CellTask::HandOver(_) => format!("the creation of VM {vm} in cell {cell}"),
        CellTask::TakeBack(_) | CellTask::Delete(_) => format!("the removal of VM {vm} from cell {cell}"),
        CellTask::Move(_) => format!("the move of VM {vm} between cells"),
    }
}

/// Records how far the disk of a moving VM is copied, if that has changed.
async fn report_copy_progress(
    app: &Shared,
    client: &CellClient,
    leadership: Revision,
    task: CellTask,
    told: &mut u64,
) {
    let done_bytes = client.copied.done.load(Ordering::Relaxed);
    if done_bytes == *told {
        return;
    }
    *told = done_bytes;
    let total_bytes = client.copied.total.load(Ordering::Relaxed);
    let state = &app.raft.state().state;
    let vm = task.vm().and_then(|vm| state.cells.vms().get(&vm));
    let Some((vm, moving)) = vm.and_then(|vm| Some((vm.id, vm.move_under_way()?))) else { return };
    let step = MoveStep::Phase(MovePhase::Copying { done_bytes, total_bytes });
    let report = ReportCellMove { leadership, vm, began: moving.began, step };
    propose(app, Command::ReportCellMove(report)).await;
}

/// Whether the task is the copy phase of a move that is still wanted.
fn is_copying(state: &State, task: CellTask) -> bool {
    let vm = task.vm().and_then(|vm| state.cells.vms().get(&vm)).filter(|vm| !vm.delete_asked);
    vm.and_then(|vm| vm.move_under_way())
        .is_some_and(|moving| matches!(moving.phase, MovePhase::Copying { .. }))
}

async fn run_task(app: Shared, client: CellClient, state: State, task: CellTask) -> Attempt {
    let leadership = state.leadership.map(|leadership| leadership.revision).unwrap_or_default();
    let ended = {
        let (mut performed, mut told) = (std::pin::pin!(client.perform(&state, task)), 0);
        loop {
            tokio::select! {
                ended = &mut performed => break ended,
                () = tokio::time::sleep(PROGRESS_CHECK) => {
                    if is_copying(&state, task) && !is_copying(&app.raft.state().state, task) {
                        break TaskOutcome::Again("the copy is no longer needed".to_owned());
                    }
                    report_copy_progress(&app, &client, leadership, task, &mut told).await;
                }
            }
        }
    };
    let command = ended.to_command(&app.raft.state().state, leadership, client.cell, task);
    let is_recorded = match command {
        Some(command) => propose(&app, command).await,
        // The cell's next report may settle it.
        None => false,
    };
    match ended {
        TaskOutcome::Progress(_) => Err(Setback::Unfinished(PROGRESS)),
        _ if is_recorded => Ok(()),
        TaskOutcome::Again(why) => Err(Setback::Waiting(why)),
        TaskOutcome::Failed(why) => Err(Setback::Failed(why)),
        _ => Err(Setback::Unfinished(PAUSE)),
    }
}
