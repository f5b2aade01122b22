//! `holm vm migrate`: shows the plan, begins the operation, and waits until the VM is on its new node.

use std::time::Instant;

use holm_api::{MigrateVm, MigrationPlan, Operation};
use hyper::Method;
use serde::Deserialize;

use super::wait;
use crate::args::vm_migrate::Migrate;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output::record::migration::{data, migrated, simulated_mark};
use crate::output::record::operation::{accepted, short_id};
use crate::output::warn;

#[derive(Deserialize)]
#[serde(untagged)]
enum Response {
    Begun(Box<Operation>),
    AlreadyThere(Box<MigrationPlan>),
}

pub async fn run(cx: &Context, typed: &Migrate) -> Result<(), Error> {
    let start = Instant::now();
    let body = MigrateVm {
        node: typed.node.clone(),
        cold: typed.cold,
        max_pause_ms: typed.max_pause,
        bandwidth_bytes_per_s: typed.bandwidth,
    };
    let (target, look) =
        (path::of("vms", &typed.vm, "/migrate")?, format!("holm operation list --vm {}", typed.vm));
    let plan: MigrationPlan = cx.client.dry_run(&target, &body, &look, !typed.dry_run).await?;
    if typed.dry_run {
        cx.output.one(&plan)?;
        return plan
            .to
            .map(drop)
            .ok_or_else(|| Error::failed(format!("VM {} cannot migrate as requested", plan.vm)));
    }
    let begun = match cx.client.write(Method::POST, &target, &body, &look).await? {
        Response::Begun(begun) => *begun,
        Response::AlreadyThere(plan) => return cx.output.done(&*plan, &plan.summary),
    };
    warn(&plan.warnings);
    let Some(limit) = typed.wait.limit() else {
        return cx.output.done(&begun, &format!("{}{}", accepted(&begun), simulated_mark(plan.simulated)));
    };
    cx.output.tell(&introduction(&begun, &plan));
    let (done, vm) =
        Box::pin(wait::job(cx, &begun, limit, &format!("VM {} was migrated", begun.target.name))).await?;
    cx.output.done(&done, &migrated(&done, &vm, start.elapsed()))
}

fn introduction(begun: &Operation, plan: &MigrationPlan) -> String {
    let id = short_id(begun);
    let data =
        plan.cost.as_ref().and_then(data).map(|data| format!(", which copies {data}")).unwrap_or_default();
    format!(
        "{} is operation {id}{data}.\nCtrl-C ends only the wait. To cancel the migration, run `holm operation cancel {id}`.",
        begun.description
    )
}
