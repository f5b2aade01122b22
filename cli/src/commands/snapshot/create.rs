//! `holm snapshot create`: shows the cost of a copy, begins the operation and waits for it.

use std::time::{Duration, Instant};

use holm_api::snapshot::DEFAULT_MAX_PAUSE_S;
use holm_api::vm::with_cell;
use holm_api::{CreateSnapshot, Operation, Snapshot, SnapshotCost};
use hyper::Method;

use super::target;
use crate::args::snapshot::Create;
use crate::client::path;
use crate::commands::{Context, operation};
use crate::error::Error;
use crate::output::record::operation::accepted;
use crate::output::record::snapshot::{cost_sentences, seconds};
use crate::output::{text, warn};

pub async fn run(cx: &Context, typed: &Create) -> Result<(), Error> {
    let start = Instant::now();
    let body = CreateSnapshot { name: typed.name.clone(), max_pause_s: typed.max_pause };
    let (path, look) =
        (path::of("vms", &typed.vm, "/snapshots")?, format!("holm snapshot list {}", typed.vm));
    let cost: SnapshotCost = cx.client.dry_run(&path, &body, &look, !typed.dry_run).await?;
    let max_pause_s = typed.max_pause.unwrap_or(DEFAULT_MAX_PAUSE_S);
    if cost.expected_pause_ms > u64::from(max_pause_s) * 1_000 {
        warn(&[format!(
            "the expected pause exceeds the limit of {}, so the snapshot may fail. Raise --max-pause, or stop the VM first",
            seconds(max_pause_s)
        )]);
    }
    if typed.dry_run {
        return cx.output.one(&cost);
    }
    if !cost.instant && cost.copy_bytes > 0 {
        cx.output.tell(&cost_sentences(&cost));
    }
    let begun: Operation = cx.client.write(Method::POST, &path, &body, &look).await?;
    let Some(limit) = typed.wait.limit() else {
        return cx.output.done(&begun, &accepted(&begun));
    };
    let done = operation::wait::until_succeeded(cx, begun, limit).await?;
    let id = done.details.get("snapshot_id").map_or("", String::as_str);
    let snapshot: Snapshot = cx.client.get(&target(&done.target.id.to_string(), id, "")?).await?;
    let omitted = |volume| format!("the shared volume {volume} is not in the snapshot");
    warn(&snapshot.shared_volumes.iter().map(omitted).collect::<Vec<_>>());
    let mut sentence = format!(
        "snapshot {} of VM {} created after {}. It has {}, and counts as {} GiB",
        snapshot.name,
        with_cell(&snapshot.vm, done.cell.as_deref()),
        text::short(start.elapsed()),
        text::count(snapshot.disks.len(), "disk"),
        snapshot.space_gib
    );
    if snapshot.paused_ms > 0 {
        sentence +=
            &format!(". The guest was paused for {}", text::short(Duration::from_millis(snapshot.paused_ms)));
    }
    cx.output.done(&snapshot, &sentence)
}
