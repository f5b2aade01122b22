//! `holm snapshot …`

mod create;
mod delete;
mod restore;
mod schedule;

use holm_api::sentences::schedule_failure;
use holm_api::{ListQuery, ProjectListQuery, Snapshot, SnapshotSchedule, Vm};

use super::{Context, operation};
use crate::args::Format;
use crate::args::snapshot::{List, Verb};
use crate::client::path;
use crate::error::Error;
use crate::output::{note, warn};

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    match verb {
        Verb::Create(typed) => create::run(cx, &typed).await,
        Verb::List(typed) => list(cx, &typed).await,
        Verb::Show(typed) => {
            cx.output.one(&cx.client.get::<Snapshot>(&target(&typed.vm, &typed.snapshot, "")?).await?)
        }
        Verb::Restore(typed) => Box::pin(restore::run(cx, &typed)).await,
        Verb::Delete(typed) => delete::run(cx, &typed).await,
        Verb::Schedule(typed) => schedule::run(cx, &typed).await,
    }
}

/// The path of one snapshot, followed by `rest`.
fn target(vm: &str, snapshot: &str, rest: &str) -> Result<String, Error> {
    let below = path::of("snapshots", snapshot, rest)?;
    path::of("vms", vm, below.trim_start_matches("/v1"))
}

async fn list(cx: &Context, typed: &List) -> Result<(), Error> {
    let (mut snapshots, mut schedules): (Vec<Snapshot>, Vec<SnapshotSchedule>) = match &typed.vm {
        Some(vm) => (
            cx.client.list(&path::of("vms", vm, "/snapshots")?, &ListQuery::default()).await?,
            cx.client.get::<Vm>(&path::of("vms", vm, "")?).await?.snapshot_schedule.into_iter().collect(),
        ),
        None => {
            let query = ProjectListQuery { all_projects: typed.all_projects, ..ProjectListQuery::default() };
            (
                cx.client.list("/v1/snapshots", &query).await?,
                cx.client.list("/v1/snapshot-schedules", &query).await?,
            )
        }
    };
    cx.qualify_names(typed.all_projects, &mut snapshots, |snapshot| (&snapshot.project, &mut snapshot.vm));
    cx.qualify_names(typed.all_projects, &mut schedules, |schedule| (&schedule.project, &mut schedule.vm));
    cx.output.list(&snapshots)?;
    warn(
        &schedules.iter().filter_map(|schedule| schedule_failure(&schedule.vm, schedule)).collect::<Vec<_>>(),
    );
    if typed.vm.is_none() {
        note_cells(cx, "holm snapshot list VM").await;
    }
    Ok(())
}

/// A top stores no snapshots of its cells' VMs.
async fn note_cells(cx: &Context, command: &str) {
    if cx.output.format == Format::Table && operation::has_cells(cx).await {
        note(&format!("this list does not include the VMs of cells. For such a VM, run `{command}`"));
    }
}
