//! Keeps a guest away from a replicated VM's disks until DRBD is ready for it (FENCING.md, rule 38).

use std::time::{Duration, Instant};

use holm_model::mirror::record::{CopyState, Ticket};
use holm_model::replication::waiting_reason;
use holm_model::{State, VmId};
use holm_node_base::app::App;
use holm_node_base::app::mirrors::Turn;
use holm_node_base::host::clock;
use holm_wording::Worded;

use super::decide::{Local, View};

/// The use that a guest is about to make of the devices.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Use {
    /// It boots, or resumes after a migration.
    Run,
    /// Its receiver opens them.
    Receive,
    /// It gets another disk or a larger one.
    Change,
}

/// Waits up to `patience` until the disks of `vm` allow `purpose`. Keep the turn until the VMM exists. A VM without a
/// mirror passes at once.
///
/// # Errors
/// The reason for the wait.
pub async fn enter(app: &App, vm: VmId, purpose: Use, patience: Duration) -> Result<Turn, String> {
    let (gate, began) = (app.mirrors.gate(vm), Instant::now());
    loop {
        let (turn, local) = (gate.turn().await, local(app, vm));
        let published = app.raft.state();
        let state = &published.state;
        let Some(record) = state.vms.get(&vm).filter(|record| record.mirror.is_some()) else {
            return Ok(turn);
        };
        let observed = app.mirrors.observe(vm).await?;
        let view = View { id: vm, state, vm: Some(record), observed: &observed, local };
        let is_ready = match purpose {
            Use::Run => view.may_start(),
            Use::Receive => view.may_receive(),
            Use::Change => view.has_devices(),
        };
        if is_ready {
            return Ok(turn);
        }
        if began.elapsed() >= patience {
            return Err(reason(app, state, vm));
        }
        drop((turn, published));
        gate.next_pass().await;
    }
}

/// The facts that need no memory. Call it before reading the state, because `caught_up` speaks of later states.
pub(super) fn local(app: &App, vm: VmId) -> Local {
    let (me, caught_up) =
        (app.raft.node_id(), app.caught_up() && !app.removed() && app.storage_problem().is_none());
    let (published, guest) = (app.raft.state(), app.hypervisor.may_have_vmm(vm));
    let record = published.state.vms.get(&vm);
    // A VM that has returned to one copy is pinned, and has no peer that could take over.
    let is_pinned = record.filter(|it| !it.spec.policies.is_replicated).and_then(|it| it.mirror.as_deref());
    let is_pinned =
        is_pinned.and_then(|it| it.record.pair(me)).is_some_and(|(_, peer)| peer.state == CopyState::Dropped);
    // Until this process has read the lease file, the shim of a running guest enforces the lease.
    let is_unknown = app.lease.watch().borrow().is_none();
    let has_lease = app.lease.live().is_some() && !app.is_fenced(&published.state);
    Local {
        me,
        now: clock::now(),
        caught_up,
        leased: is_pinned || has_lease || is_unknown && guest,
        guest,
        ticket: Ticket(0),
        attach_refused: false,
        peer_overdue: false,
        peer_keeps_role: false,
        is_link_outdated: false,
        is_rejected: false,
    }
}

fn reason(app: &App, state: &State, vm: VmId) -> String {
    let record = &state.vms[&vm];
    let problem = record.mirror.as_ref().and_then(|mirror| mirror.problems.get(&app.raft.node_id()));
    match (waiting_reason(state, record), problem) {
        (Some(reason), _) => reason.worded(),
        (None, Some(problem)) => format!("the node cannot use its copy of the disks: {problem}"),
        (None, None) => format!(
            "waiting for the copies of its disks. `holm vm copies show {}` shows their state",
            record.name
        ),
    }
}
