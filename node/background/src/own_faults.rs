//! On every node: detects the faults that it cannot record. It needs no disk and no quorum.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use holm_model::State;
use holm_model::lines::{Fault, FaultKind};
use holm_model::names::qualified_name;
use holm_model::vm::Vm;
use holm_node_base::app::own_faults::OwnFaults;
use holm_node_base::app::{App, Shared};
use holm_node_ops::node_name;
use holm_raft::{RaftStatus, ReadError, cadence};

const PERIOD: Duration = Duration::from_secs(1);
/// Elections and slow syncs take less.
const PATIENCE: Duration = Duration::from_secs(10);

/// Since when a condition has held without a break.
#[derive(Default)]
struct Since(Option<Instant>);

impl Since {
    fn has_lasted(&mut self, holds: bool) -> bool {
        self.0 = holds.then(|| self.0.unwrap_or_else(Instant::now));
        self.0.is_some_and(|at| at.elapsed() >= PATIENCE)
    }
}

/// Runs until the daemon stops.
pub async fn run(app: Shared, data_dir: PathBuf) {
    app.stopping.run_until_cancelled(watch(&app, &data_dir)).await;
}

async fn watch(app: &App, data_dir: &Path) {
    let (mut silent, mut stuck, mut applied) = (Since::default(), Since::default(), 0);
    loop {
        cadence::tick(PERIOD).await;
        let is_silent = !app.raft.hears_leader()
            && matches!(app.raft.read(PERIOD).await, Err(ReadError { lags: false, removed: false, .. }));
        let status = app.raft.status().borrow().clone();
        let is_waiting = !is_silent && status.applied_index == applied && status.last_log_index > applied;
        applied = status.applied_index;
        let (lacks_quorum, is_stuck) = (silent.has_lasted(is_silent), stuck.has_lasted(is_waiting));
        let found = match status.removed {
            true => OwnFaults::default(),
            false => describe(app, data_dir, &status, lacks_quorum, is_stuck),
        };
        app.own_faults.send_if_modified(|known| std::mem::replace(known, found) != *known);
    }
}

fn describe(
    app: &App,
    data_dir: &Path,
    status: &RaftStatus,
    lacks_quorum: bool,
    is_stuck: bool,
) -> OwnFaults {
    let is_hung = Duration::from_millis(status.disk_stalled_ms) >= PATIENCE;
    if !(is_hung || lacks_quorum || is_stuck) {
        return OwnFaults::default();
    }
    let (state, me) = (&app.raft.state().state, app.raft.node_id());
    let disks = match is_hung {
        true => {
            vec![format!("the disk under {} hangs. Repair the disk, or reboot the host", data_dir.display())]
        }
        false => app.disk_faults.lock().clone(),
    };
    let mut faults =
        Vec::from_iter(disks.iter().map(|it| Fault { kind: FaultKind::Disk, cause: it.clone() }));
    let voters = Vec::from_iter(status.voters.iter().map(|it| node_name(state, *it))).join(", ");
    if lacks_quorum {
        let mut cause =
            format!("the node has no quorum, because it cannot reach a majority of the voters ({voters})");
        cause.extend(app.address_conditions.borrow().values().map(|it| format!(". Possible cause: {it}")));
        faults.push(Fault { kind: FaultKind::NoQuorum, cause });
    } else if !is_hung {
        let cause = format!(
            "a majority of the voters ({voters}) has not stored the latest changes. Check their disks"
        );
        faults.push(Fault { kind: FaultKind::WritesStalled, cause });
    }
    let is_affected = |vm: &Vm| match vm.claim.as_ref().is_some_and(|it| it.node == me) {
        true => !disks.is_empty() || lacks_quorum && vm.yields_to_fence(),
        false => lacks_quorum,
    };
    OwnFaults {
        faults,
        vms: names(state, is_affected),
        is_stalled: is_hung || is_stuck,
        is_covered: status.voters.len() > 2 && !lacks_quorum && status.leader != Some(me),
    }
}

fn names(state: &State, is_affected: impl Fn(&Vm) -> bool) -> Vec<String> {
    let affected = state.vms.values().filter(|vm| vm.is_on() && is_affected(vm));
    let mut names = Vec::from_iter(affected.map(|vm| qualified_name(&vm.project, &vm.name)));
    names.sort();
    names
}
