//! Plans migrations for a better balance, and begins them. The scheduler plans, and apply checks each move again.

use std::collections::{BTreeMap, BTreeSet};

use holm_api::{PlannedMove, Rebalance, RebalanceQuery, RefusedMove, StartRebalance, UnmovableVms};
use holm_model::access::AccessRole;
use holm_model::command::{MoveVms, Relocation};
use holm_model::guests::{longest_stop_timeout_s, stop_timeout_s};
use holm_model::migration::is_live;
use holm_model::operation::{DEFAULT_MAX_PAUSE_MS, MAX_PAUSE_MS_MAX, MigrationCause, MigrationRequest};
use holm_model::reply::{Moved, Outcome};
use holm_model::version::Feature;
use holm_model::vm::StopMode;
use holm_model::workflow::MoveStage;
use holm_model::{Command, Reason, State as Model, VmId};
use holm_node_base::app::App;
use holm_sched::Policy;
use holm_sched::rebalance::{Bounds, Move, Plan, Scope, rebalance, under_way};
use holm_wording::Worded;

use super::downtime;
use crate::admission::TRIES;
use crate::vms::migrate::check_version;
use crate::{Accepted, Basis, Failure, Intent, Result, Snapshot, attempt, node_name, run_blocking, vm_name};

/// Greatest number of moves in a plan.
const MOVES_MAX: u32 = 100;
/// Number of unmovable VMs that are named for each reason.
const NAMES_MAX: usize = 10;

/// The result of [`start`].
pub enum Started {
    Moves(Accepted, Rebalance),
    /// No move can begin now, so the state is unchanged.
    NoMoves(Snapshot, Rebalance),
}

/// Plans moves without changing anything.
pub async fn plan(app: &App, query: &RebalanceQuery) -> Result<(Snapshot, Rebalance)> {
    let bounds = bounds(query.max_moves, query.min_gain)?;
    let scope = scope(query.migrate);
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    check_version(snapshot.state())?;
    let published = snapshot.published();
    let rebalance =
        run_blocking(move || shown(&published.state, &planned(&published.state, bounds, scope))).await?;
    Ok((snapshot, rebalance))
}

/// Begins the moves of a new plan that can begin now.
pub async fn start(app: &App, intent: &Intent, body: &StartRebalance) -> Result<Started> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    let bounds = bounds(body.max_moves, body.min_gain)?;
    let (scope, migration) = (scope(body.migrate), migration(body)?);
    let mut tries = TRIES;
    loop {
        let snapshot = Snapshot::take(&app.raft, holm_api::Consistency::Linearizable).await?;
        check_version(snapshot.state())?;
        let has_workflows = snapshot.state().supports(Feature::Workflows);
        if body.whole_plan && !has_workflows {
            return Err(Failure::invalid(
                "whole_plan",
                "needs cluster version 8 (see `holm cluster upgrade`)",
            ));
        }
        let whole_plan = has_workflows && (body.whole_plan || !body.migrate);
        if let Some(done) = intent.answered(snapshot.state())? {
            return begun(Accepted { done, duplicate: true, published: snapshot.published() }, bounds, scope)
                .await;
        }
        let published = snapshot.published();
        let (command, shown) = run_blocking(move || {
            let plan = planned(&published.state, bounds, scope);
            (command(&published.state, &plan, migration, whole_plan), shown(&published.state, &plan))
        })
        .await?;
        let Some(command) = command else {
            let applied = !shown.moves.is_empty();
            return Ok(Started::NoMoves(snapshot, Rebalance { applied, moves: Vec::new(), ..shown }));
        };
        tries -= 1;
        match attempt(&app.raft, intent, Basis::Local, &|_| Ok(command.clone())).await? {
            Ok(accepted) => return begun(accepted, bounds, scope).await,
            // Another write took room meanwhile: plan again.
            Err(Reason::Unadmitted { .. }) if tries > 0 => {}
            Err(reason) => return Err(reason.into()),
        }
    }
}

/// Describes the moves that this call began, or an earlier one with the same key.
async fn begun(accepted: Accepted, bounds: Bounds, scope: Scope) -> Result<Started> {
    let (begun, of, refused) = match accepted.done.outcome.clone() {
        Outcome::Moved { begun, planned, refused } => (begun, planned, refused),
        // Answers of older versions have only the refused moves.
        Outcome::Placed { refused } => (Vec::new(), 0, refused),
        _ => return Err(Failure::unexpected(&accepted)),
    };
    let (published, revision) = (accepted.published.clone(), accepted.done.revision);
    let now = run_blocking(move || {
        let state = &published.state;
        let workflow = state.workflows.all().find(|it| it.began == revision);
        let moves = begun.iter().map(|moved| {
            let operation =
                state.operations.values().find(|of| of.began == revision && of.vm() == Some(moved.vm));
            let later = workflow.into_iter().flat_map(|it| &it.vms).find_map(|it| match it.stage {
                MoveStage::Planned { options, .. } if it.vm == moved.vm => Some(options),
                _ => None,
            });
            let request = operation.and_then(|it| Some(it.migration()?.request)).or(later);
            PlannedMove {
                operation: operation.map(|operation| operation.id.0),
                ..shown_move(state, moved, request)
            }
        });
        let refused = refused
            .iter()
            .map(|(vm, reason)| RefusedMove { vm: vm_name(state, *vm), detail: reason.worded() });
        let now = shown(state, &planned(state, bounds, scope));
        // Some of these moves may still be under way too; the balance counts their VMs on the new node.
        let these: BTreeSet<VmId> = begun.iter().map(|moved| moved.vm).collect();
        let under_way = moving(state).filter(|vm| !these.contains(vm)).count() as u64;
        let (moves, refused) = (moves.collect(), refused.chain(now.refused.clone()).collect());
        let operation = workflow.map(|it| it.id.0);
        Rebalance { moves, planned: of.into(), under_way, applied: true, refused, operation, ..now }
    });
    let rebalance = Rebalance { revision: accepted.done.revision.0, ..now.await? };
    Ok(Started::Moves(accepted, rebalance))
}

fn bounds(max_moves: Option<u32>, min_gain: Option<f64>) -> Result<Bounds> {
    let usual = Bounds::default();
    let max_moves = max_moves.unwrap_or(usual.max_moves as u32);
    if max_moves == 0 || max_moves > MOVES_MAX {
        return Err(Failure::invalid(
            "max_moves",
            format!("must be between 1 and {MOVES_MAX}, not {max_moves}"),
        ));
    }
    let min_gain = min_gain.unwrap_or(usual.min_gain as f64 / 1e4);
    if !(0.01..=100.0).contains(&min_gain) {
        return Err(Failure::invalid(
            "min_gain",
            format!("must be between 0.01 and 100 percentage points, not {min_gain}"),
        ));
    }
    Ok(Bounds { max_moves: max_moves as usize, min_gain: (min_gain * 1e4).round() as u64 })
}

fn scope(migrate: bool) -> Scope {
    if migrate { Scope::All } else { Scope::Failover }
}

/// The options of the migrations.
fn migration(body: &StartRebalance) -> Result<MigrationRequest> {
    let max_pause_ms = body.max_pause_ms.unwrap_or(DEFAULT_MAX_PAUSE_MS);
    if !(1..=MAX_PAUSE_MS_MAX).contains(&max_pause_ms) {
        let [most, given] =
            [MAX_PAUSE_MS_MAX, max_pause_ms].map(|it| holm_wording::amount("max_pause_ms", it));
        let detail = format!("must be between 1 millisecond and {most}, not {given}");
        return Err(Failure::invalid("max_pause_ms", detail));
    }
    Ok(MigrationRequest { max_pause_ms, cause: MigrationCause::Rebalance, ..Default::default() })
}

fn planned(state: &Model, bounds: Bounds, scope: Scope) -> Plan {
    rebalance(state, &Policy::of(&state.scheduler), bounds, scope)
}

/// The VMs of earlier moves that have not arrived.
fn moving(state: &Model) -> impl Iterator<Item = VmId> {
    let migrations =
        state.migrations().into_iter().filter(|(_, of)| of.request.cause == MigrationCause::Rebalance);
    under_way(state).map(|(vm, _)| vm.id).chain(migrations.filter_map(|(operation, _)| operation.vm()))
}

/// The command for the moves that may begin now; none if there are none.
fn command(state: &Model, plan: &Plan, migration: MigrationRequest, whole_plan: bool) -> Option<Command> {
    let due = holm_sched::rebalance::due(state, &Policy::of(&state.scheduler), plan);
    let one = |moved: &Move| {
        let epoch = state.vms.get(&moved.vm)?.claim.as_ref()?.epoch;
        Some(Relocation { vm: moved.vm, epoch, to: moved.to, gain: moved.gain, cold: moved.cold })
    };
    let later = plan.moves.iter().filter(|it| whole_plan && !due.contains(it)).filter_map(one).collect();
    let moves: Vec<Relocation> = due.into_iter().filter_map(one).collect();
    let moved = plan.moves.iter().filter_map(|moved| state.vms.get(&moved.vm));
    let stop = StopMode::Graceful { timeout_s: longest_stop_timeout_s(state, moved) };
    let planned = u32::try_from(plan.moves.len()).ok();
    (!moves.is_empty()).then_some(Command::MoveVms(MoveVms {
        moves,
        stop,
        planned,
        admitted: Some(state.revision),
        migration: Some(migration),
        later,
    }))
}

fn shown_move(state: &Model, moved: &Moved, request: Option<MigrationRequest>) -> PlannedMove {
    let downtime =
        state.vms.get(&moved.vm).zip(request).map(|(vm, request)| match is_live(vm, request.cold) {
            true => downtime::live(request.max_pause_ms),
            false => downtime::cold(state, vm, stop_timeout_s(state, vm)),
        });
    PlannedMove {
        vm: vm_name(state, moved.vm),
        vm_id: moved.vm.0,
        from: node_name(state, moved.from),
        to: node_name(state, moved.to),
        gain: moved.gain as f64 / 1e4,
        downtime,
        operation: None,
    }
}

fn shown(state: &Model, plan: &Plan) -> Rebalance {
    let percent = |millionths: i64| millionths as f64 / 1e4;
    let moves = plan.moves.iter().map(|&Move { vm, from, to, gain, cold, .. }| {
        shown_move(
            state,
            &Moved { vm, from, to, gain },
            Some(MigrationRequest { cold, ..Default::default() }),
        )
    });
    let mut staying: BTreeMap<&str, UnmovableVms> = BTreeMap::new();
    for fixed in &plan.fixed {
        let of = staying.entry(&fixed.why).or_insert_with(|| UnmovableVms {
            why: fixed.why.clone(),
            count: 0,
            vms: Vec::new(),
        });
        of.count += 1;
        if of.vms.len() < NAMES_MAX {
            of.vms.push(vm_name(state, fixed.vm));
        }
    }
    let blocked = plan.fixed.iter().filter(|fixed| fixed.is_blocked);
    let refused =
        blocked.map(|fixed| RefusedMove { vm: vm_name(state, fixed.vm), detail: fixed.why.clone() });
    Rebalance {
        imbalance: percent(plan.before),
        imbalance_after: percent(plan.after),
        moves: moves.collect(),
        planned: plan.moves.len() as u64,
        under_way: moving(state).count() as u64,
        staying: staying.into_values().collect(),
        applied: false,
        refused: refused.collect(),
        supports_whole_plan: state.supports(Feature::Workflows),
        operation: None,
        revision: state.revision.0,
    }
}
