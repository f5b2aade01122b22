//! `holm snapshot schedule`: lists, shows, sets or removes schedules.

use holm_api::vm::{split_cell, with_cell};
use holm_api::{Deleted, ProjectListQuery, SetSnapshotSchedule, SnapshotSchedule, Vm};
use hyper::Method;

use super::note_cells;
use crate::args::snapshot::Schedule;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output::record::snapshot::seconds;

pub async fn run(cx: &Context, typed: &Schedule) -> Result<(), Error> {
    let Some(vm) = &typed.vm else {
        let query = ProjectListQuery::default();
        cx.output.list(&cx.client.list::<SnapshotSchedule>("/v1/snapshot-schedules", &query).await?)?;
        note_cells(cx, "holm snapshot schedule VM").await;
        return Ok(());
    };
    let (path, look) = (path::of("vms", vm, "/snapshot-schedule")?, format!("holm snapshot schedule {vm}"));
    if let Some((every_s, keep)) = typed.every.zip(typed.keep) {
        let body = SetSnapshotSchedule { every_s, keep, max_pause_s: typed.max_pause };
        let schedule: SnapshotSchedule = cx.client.write(Method::PUT, &path, &body, &look).await?;
        crate::output::warn(&schedule.warnings);
        let sentence = format!(
            "VM {} gets a snapshot every {}, and keeps the latest {keep}. The next one is due at {}",
            with_cell(&schedule.vm, split_cell(vm).1),
            seconds(every_s),
            schedule.next_at
        );
        return cx.output.done(&schedule, &sentence);
    }
    let record: Vm = cx.client.get(&path::of("vms", vm, "")?).await?;
    match &record.snapshot_schedule {
        None => cx.output.nothing(&format!("VM {} has no snapshot schedule", record.full_name())),
        Some(_) if typed.remove => {
            let deleted: Deleted = cx.client.write(Method::DELETE, &path, &(), &look).await?;
            let sentence = format!(
                "the snapshot schedule of VM {} was removed. Its snapshots were kept",
                record.full_name()
            );
            cx.output.done(&deleted, &sentence)
        }
        Some(schedule) => cx.output.one(schedule),
    }
}
