//! Runs the controllers while this process leads: on every change of the state and periodically; controllers that
//! depend only on time run periodically alone. They run one after another, and each decision waits for the outcome of
//! the one before.

mod succession;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use holm_model::rolling_reboot::RebootStep;
use holm_model::{Command, NodeId, Revision, State};
use holm_node_base::host::time_window::{is_known_zone, is_open};
use holm_raft::{Handle, Published, cadence};
use holm_sched::{Controller, Facts, IdleDecision};
use tokio_util::sync::CancellationToken;

use self::succession::Succession;

/// Decisions that depend on time are made at least this often.
const PERIOD: Duration = Duration::from_millis(500);
/// Shortest time between two passes, unless a change [`is_urgent`]. Other writes of a burst then wake no thread for the controllers.
const BURST: Duration = Duration::from_millis(20);
/// Timed passes follow the updates of the lease ledger closely, so that a fence does not wait for another period.
const SHIFT: Duration = holm_raft::leases::TICK_SHIFT.saturating_add(Duration::from_millis(50));
/// A leader that was not scheduled for this long has not heard its nodes: their silence counts from now.
const STALL_THRESHOLD: Duration = Duration::from_secs(2);
/// How long a node may take to store an entry, and still count as caught up for most of the time.
const MARK_PERIOD: Duration = Duration::from_secs(5);

/// Runs the controllers whenever this process leads, until cancelled.
pub async fn run(raft: Handle, stop: CancellationToken) {
    let controllers = holm_sched::controllers::all();
    let (mut status, mut succession) = (raft.status(), Succession::default());
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            led = status.wait_for(|status| status.leading) => if led.is_err() { return },
        }
        tracing::info!(node = %raft.node_id(), "this node is now the leader");
        tokio::select! {
            () = stop.cancelled() => return,
            () = lead(&raft, &controllers, &mut succession) => tracing::info!(node = %raft.node_id(), "this node is no longer the leader"),
        }
    }
}

/// Runs the controllers for one term of leadership.
async fn lead(raft: &Handle, controllers: &[Box<dyn Controller>], succession: &mut Succession) {
    let mut states = raft.watch();
    let mut urgent = raft.watch_part(|before, now| !is_urgent(before, now));
    let mut status = raft.status();
    let mut began = Instant::now();
    let mut ticked = Instant::now();
    let mut due = Instant::now();
    let mut mark = LogMark::at(&raft.state());
    let mut rests: Vec<Option<IdleDecision>> = controllers.iter().map(|_| None).collect();
    loop {
        let (leading, term) = {
            let status = status.borrow();
            (status.leading, status.term)
        };
        if !leading {
            return;
        }
        if ticked.elapsed() > STALL_THRESHOLD {
            began = Instant::now();
        }
        ticked = Instant::now();
        states.mark_unchanged();
        urgent.mark_unchanged();
        let is_due = ticked >= due;
        if is_due {
            let pause = cadence::shifted_pause(PERIOD, SHIFT);
            due = Instant::now() + pause;
        }
        let asked = controllers.iter().zip(&mut rests).filter(|(of, _)| is_due || !of.is_timed());
        let mut view = None;
        for (controller, rest) in asked {
            let (published, known) = &*view.get_or_insert_with(|| {
                let published = raft.state();
                let known = facts(&published.state, raft, began, mark.follow(&published));
                (published, known)
            });
            let commands = controller.decide_unless_at_rest(rest, &published.state, known);
            for command in commands {
                // The next controller must see the outcome.
                view = None;
                let actor = format!("controller/{}", controller.name());
                let name = command.name();
                let proposed = match command {
                    Command::FenceNode(fence) => raft.propose_fence(fence, &actor).await,
                    command => raft.propose_here(command, &actor).await,
                };
                if let Err(error) = proposed {
                    tracing::debug!(controller = controller.name(), command = name, term, %error, "the command of a controller was not committed");
                    break;
                }
            }
        }
        if is_due {
            succession.hand_over(raft, began.elapsed()).await;
        }
        let gathered = async {
            let _ = states.changed().await;
            tokio::time::sleep_until((ticked + BURST).into()).await;
        };
        tokio::select! {
            _ = urgent.changed() => {}
            () = gathered => {}
            () = tokio::time::sleep_until(due.into()) => {}
            lost = status.wait_for(|status| !status.leading) => {
                let _ = lost;
                return;
            }
        }
    }
}

/// Whether a VM or an operation may be waiting for the controllers' next decision.
fn is_urgent(before: &State, now: &State) -> bool {
    !(before.vms.ptr_eq(&now.vms)
        && before.nodes.ptr_eq(&now.nodes)
        && before.operations.ptr_eq(&now.operations)
        && before.cells.vms().ptr_eq(now.cells.vms()))
}

/// The log index that a node must have stored to count as caught up. The end of a busy log would never be reached, and a fixed
/// distance from the end would accept a node whose disk hangs in a quiet cluster.
struct LogMark {
    index: u64,
    set_at: Instant,
    /// The revision of the rolling reboot at that time.
    reboot: Option<Revision>,
}

impl LogMark {
    fn at(published: &Published) -> Self {
        let reboot =
            published.state.reboot.as_ref().map(|run| {
                latest_step(run.revision, run.turn.as_ref().map(|it| (it.step, it.step_revision)))
            });
        Self { index: published.log_index, set_at: Instant::now(), reboot }
    }

    /// Moves the mark regularly and with each step of a rolling reboot, and returns it.
    fn follow(&mut self, published: &Published) -> u64 {
        let now = Self::at(published);
        if now.reboot != self.reboot || self.set_at.elapsed() >= MARK_PERIOD {
            *self = now;
        }
        self.index
    }
}

/// The entry that begins the time to settle is not a step. A node that stores it last would lag at once, and never settle.
fn latest_step(latest_change: Revision, turn: Option<(RebootStep, Revision)>) -> Revision {
    match turn {
        Some((RebootStep::Recovering | RebootStep::Returning, began)) => began,
        _ => latest_change,
    }
}

/// How long each node has been silent, by its acknowledgements to the replication; never longer than this process has
/// led.
fn facts(state: &State, raft: &Handle, began: Instant, mark: u64) -> Facts {
    let (me, status) = (raft.node_id(), raft.status());
    let status = status.borrow();
    let listened = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
    let silent =
        |node: &NodeId| if *node == me { 0 } else { status.silent_ms.get(node).copied().unwrap_or(u64::MAX) };
    let silent_ms: BTreeMap<NodeId, u64> =
        state.nodes.keys().map(|node| (*node, silent(node).min(listened))).collect();
    let unheard = state.nodes.keys().filter(|node| silent(node) > listened).copied().collect();
    let caught_up = status.matched.iter().filter(|(_, index)| **index >= mark).map(|(node, _)| *node);
    let leases = raft.lease_facts();
    let window = state.running_upgrade().and_then(|run| run.order.window.as_ref());
    Facts {
        now: raft.now_in(state),
        silent_ms,
        unheard,
        fenceable: leases.fenceable,
        longer_leases_ended: leases.longer_leases_ended,
        thawed: leases.thawed,
        voters: status.voters.iter().copied().collect(),
        caught_up: caught_up.chain([me]).collect(),
        is_upgrade_window_closed: window
            .is_some_and(|it| !is_known_zone(&it.time_zone) || !is_open(window, raft.now())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settling_does_not_move_the_mark() {
        let steps = [RebootStep::Rebooting, RebootStep::Recovering, RebootStep::Returning];
        assert_eq!(steps.map(|step| latest_step(Revision(9), Some((step, Revision(7)))).0), [9, 7, 7]);
    }
}
