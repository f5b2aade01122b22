//! `holm volume resize`

use holm_api::wait::{VmGoal, step};
use holm_api::{ResizeVolume, Vm, Volume};
use hyper::Method;

use super::wait;
use crate::args::Format;
use crate::args::volume::Resize;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output::record::pending::notice;
use crate::output::{self, text};
use crate::work::Work;

pub async fn run(cx: &Context, typed: &Resize) -> Result<(), Error> {
    let (target, look) =
        (path::of("volumes", &typed.volume, "/resize")?, format!("holm volume show {}", typed.volume));
    let body = ResizeVolume { size_gib: typed.size_gib };
    let (volume, ticket) = cx.client.begin::<Volume>(Method::POST, &target, &body, &look).await?;
    let (name, size) = (volume.name.clone(), text::exact_bytes(typed.size_gib << 30));
    let Some(limit) = typed.wait.limit() else {
        return cx.output.done(&volume, &format!("volume {name}: resize to {size} accepted"));
    };
    let record = path::of("volumes", &volume.id.to_string(), "")?;
    let attached = if volume.vms.is_empty() { None } else { user(cx, &volume).await? };
    let work = attached.as_ref().map_or(Work::Volume(&record), |user| Work::Vm(user, VmGoal::Reconfigured));
    let mut wait = wait::of(cx, &name, ticket, work).limit(limit);
    let needs_restart = wait.succeed().await?.step() == step::NEEDS_RESTART;
    let volume: Volume = cx.client.find(&record).await?.ok_or_else(|| deleted(&name))?;
    let attached = wait.record::<Vm>().inspect(|user| output::warn(&user.warnings));
    match attached.as_ref().filter(|_| needs_restart).and_then(notice) {
        Some(notice) => {
            if cx.output.format != Format::Table {
                output::warn(std::slice::from_ref(&notice));
            }
            cx.output.done(&volume, &notice)
        }
        None if volume.node.is_none() => cx.output.done(&volume, &format!("volume {name} has {size}")),
        None => cx.output.done(
            &volume,
            &format!("volume {name} has {size}\nTo use the new space, grow the file system in the guest"),
        ),
    }
}

/// The VM that uses a local volume.
async fn user(cx: &Context, volume: &Volume) -> Result<Option<Vm>, Error> {
    let query = holm_api::VmListQuery {
        name: volume.vms.first().cloned(),
        all_projects: volume.project != cx.project,
        ..holm_api::VmListQuery::default()
    };
    let vms: Vec<Vm> = cx.client.list("/v1/vms", &query).await?;
    Ok(vms.into_iter().find(|vm| vm.project == volume.project))
}

fn deleted(name: &str) -> Error {
    Error::failed(format!("volume `{name}` was deleted while this command waited for it"))
}
