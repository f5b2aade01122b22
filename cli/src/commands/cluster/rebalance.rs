//! `holm cluster rebalance`: shows the plan, and begins it with `--apply`. Migrations are followed to their end.
//! A cluster before version 8 makes only the moves that can begin at once, so the command then requests the rest.

use std::time::Duration;

use holm_api::{OperationState, PlannedMove, Rebalance, RebalanceQuery, StartRebalance};
use hyper::Method;

use crate::args::rebalance;
use crate::client::path;
use crate::commands::{Context, operation};
use crate::error::Error;
use crate::output::{text, warn};

const TARGET: &str = "/v1/rebalance";

pub async fn run(cx: &Context, typed: &rebalance::Rebalance) -> Result<(), Error> {
    if !typed.apply {
        return cx.output.one(&plan(cx, typed).await?);
    }
    let whole_plan = plan(cx, typed).await?.supports_whole_plan;
    if !whole_plan && !typed.migrate {
        let detail =
            "this cluster may move VMs without their disks, because it has an earlier release or version";
        let hint = "upgrade the cluster first, or run `holm cluster rebalance --apply --migrate`";
        return Err(Error::Failed { detail: detail.into(), hint: Some(hint.into()) });
    }
    if !typed.no_wait {
        return migrate(cx, typed, whole_plan).await;
    }
    let begun = start(cx, typed, typed.max_moves, whole_plan).await?;
    cx.output.one(&begun)?;
    warn(continuation(&begun).as_slice());
    check_none_refused(&begun)
}

/// The threshold applies to a whole plan, so its remaining moves may not reach it by themselves.
fn continuation(begun: &Rebalance) -> Option<String> {
    let left = begun.planned.saturating_sub(begun.moves.len() as u64);
    (left > 0 && !begun.moves.is_empty()).then(|| {
        format!(
            "the rest of this plan may gain less than --min-gain. To complete it, run `holm cluster rebalance \
             --apply --migrate --max-moves {left} --min-gain 0.01`"
        )
    })
}

async fn plan(cx: &Context, typed: &rebalance::Rebalance) -> Result<Rebalance, Error> {
    let (max_moves, min_gain, migrate) = (Some(typed.max_moves), Some(typed.min_gain), typed.migrate);
    let query = RebalanceQuery { max_moves, min_gain, migrate, ..RebalanceQuery::default() };
    cx.client.get(&path::with_query(TARGET, &query, &[])).await
}

async fn start(
    cx: &Context,
    typed: &rebalance::Rebalance,
    max_moves: u32,
    whole_plan: bool,
) -> Result<Rebalance, Error> {
    let body = StartRebalance {
        max_moves: Some(max_moves),
        min_gain: Some(typed.min_gain),
        migrate: typed.migrate,
        max_pause_ms: typed.max_pause,
        whole_plan,
    };
    cx.client.write(Method::POST, TARGET, &body, "holm vm list").await
}

/// Makes the migrations, and names those that succeeded even if another one fails.
async fn migrate(cx: &Context, typed: &rebalance::Rebalance, whole_plan: bool) -> Result<(), Error> {
    let mut moves = Vec::new();
    let outcome = if whole_plan {
        follow_whole_plan(cx, typed, &mut moves).await
    } else {
        make_moves(cx, typed, &mut moves).await
    };
    let outcome = outcome.and_then(|last| check_none_refused(&last).map(|()| last));
    let made = moves.iter().map(|moved| format!("\n  {}: from {} to {}", moved.vm, moved.from, moved.to));
    let made: String = made.collect();
    if outcome.is_err() && !moves.is_empty() {
        let count = text::count(moves.len(), "VM");
        warn(&[format!("the rebalance is incomplete. It has migrated {count}{made}")]);
    }
    let last = outcome?;
    let mut sentence = match moves.len() {
        0 => "no move would improve the balance enough".to_owned(),
        count => format!(
            "migrated {}. The imbalance is now {:.2} points{made}",
            text::count(count, "VM"),
            last.imbalance
        ),
    };
    for of in &last.staying {
        let count = text::count(of.count as usize, "VM");
        sentence += &format!("\n{count} stayed ({}): {}", of.vms.join(", "), of.why);
    }
    let (planned, imbalance_after) = (moves.len() as u64, last.imbalance);
    cx.output.done(&Rebalance { moves, planned, imbalance_after, applied: true, ..last }, &sentence)
}

/// Lets the cluster make all moves, adds the finished ones to `moves`, and returns the balance afterwards.
async fn follow_whole_plan(
    cx: &Context,
    typed: &rebalance::Rebalance,
    moves: &mut Vec<PlannedMove>,
) -> Result<Rebalance, Error> {
    let mut begun = start(cx, typed, typed.max_moves, true).await?;
    let Some(id) = begun.operation.map(|id| id.to_string()) else {
        return if begun.planned == 0 { Ok(begun) } else { Err(cannot_begin(&begun)) };
    };
    let running = operation::read(cx, &id, None).await?;
    let outcome = operation::wait::until_succeeded(cx, running, Duration::MAX).await;
    // The result of the operation counts, even if its migrations can no longer be read.
    let _ = link_successful_migrations(cx, &id, &mut begun.moves).await;
    moves.extend(begun.moves.iter().filter(|it| outcome.is_ok() || it.operation.is_some()).cloned());
    outcome?;
    Ok(Rebalance { operation: begun.operation, ..plan(cx, typed).await? })
}

/// Leaves an `operation` in only those moves whose migration has succeeded.
async fn link_successful_migrations(cx: &Context, id: &str, moves: &mut [PlannedMove]) -> Result<(), Error> {
    for moved in &mut *moves {
        moved.operation = None;
    }
    let whole = operation::read(cx, id, None).await?;
    let Some(ids) = whole.details.get("migrations") else { return Ok(()) };
    for id in ids.split(' ') {
        let migration = operation::read(cx, id, None).await?;
        let moved = moves.iter_mut().find(|it| it.vm_id == migration.target.id);
        if let Some(moved) = moved.filter(|_| migration.state == OperationState::Succeeded) {
            moved.operation = Some(migration.id);
        }
    }
    Ok(())
}

/// Adds up to `--max-moves` finished migrations to `moves`, and returns the last plan. After a failure it only waits for the
/// migrations that have begun, because the next plan would repeat the failed one.
async fn make_moves(
    cx: &Context,
    typed: &rebalance::Rebalance,
    moves: &mut Vec<PlannedMove>,
) -> Result<Rebalance, Error> {
    let mut left = typed.max_moves;
    loop {
        let begun = start(cx, typed, left, false).await?;
        let mut failure: Option<Error> = None;
        for moved in &begun.moves {
            let Err(error) = wait_for(cx, moved).await else {
                moves.push(moved.clone());
                continue;
            };
            // The last error ends the command, and the earlier ones are warnings.
            warn(failure.take().as_ref().map(Error::to_string).as_slice());
            match error {
                Error::Failed { .. } => failure = Some(error),
                _ => return Err(error),
            }
        }
        failure.map_or_else(|| check_none_refused(&begun), Err)?;
        if begun.moves.is_empty() && begun.planned > 0 {
            return Err(cannot_begin(&begun));
        }
        left = left.saturating_sub(begun.moves.len() as u32);
        if left == 0 || begun.moves.is_empty() {
            return Ok(begun);
        }
    }
}

async fn wait_for(cx: &Context, moved: &PlannedMove) -> Result<(), Error> {
    let Some(id) = moved.operation else { return Ok(()) };
    let migration = operation::read(cx, &id.to_string(), None).await?;
    operation::wait::until_succeeded(cx, migration, Duration::MAX).await.map(drop)
}

fn cannot_begin(last: &Rebalance) -> Error {
    let why = match last.under_way {
        0 => "waiting VMs or failover need the free capacity",
        _ => "moves of an earlier command have not finished",
    };
    let planned = text::count(last.planned as usize, "planned move");
    Error::Failed {
        detail: format!("{planned} cannot begin now, because {why}"),
        hint: Some("check `holm operation list` and `holm vm list`, and then run the command again".into()),
    }
}

fn check_none_refused(begun: &Rebalance) -> Result<(), Error> {
    if begun.refused.is_empty() {
        return Ok(());
    }
    let mut detail = format!("could not start {}:", text::count(begun.refused.len(), "move"));
    for refused in &begun.refused {
        detail += &format!("\n  {}: {}", refused.vm, refused.detail);
    }
    Err(Error::Failed { detail, hint: Some("run `holm cluster rebalance` to make a new plan".into()) })
}
