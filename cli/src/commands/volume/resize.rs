//! `holm volume resize`

use holm_api::volume::status;
use holm_api::{ResizeVolume, Vm, Volume};
use hyper::Method;

use super::wait;
use crate::args::Format;
use crate::args::volume::Resize;
use crate::client::path;
use crate::commands::Context;
use crate::commands::vm::pending;
use crate::error::Error;
use crate::output::record::pending::notice;
use crate::output::{self, text};

pub async fn run(cx: &Context, typed: &Resize) -> Result<(), Error> {
    let (target, look) =
        (path::of("volumes", &typed.volume, "/resize")?, format!("holm volume show {}", typed.volume));
    let body = ResizeVolume { size_gib: typed.size_gib };
    let mut volume: Volume = cx.client.write(Method::POST, &target, &body, &look).await?;
    let (name, size) = (volume.name.clone(), text::exact_bytes(typed.size_gib << 30));
    let Some(limit) = typed.wait.limit() else {
        return cx.output.done(&volume, &format!("volume {name}: resize to {size} accepted"));
    };
    let mut incomplete = None;
    if !volume.vms.is_empty() {
        if let Some(vm) = user(cx, &volume).await? {
            incomplete = pending::wait_unless_deleted(cx, vm, limit).await?.as_ref().and_then(notice);
        }
        let target = path::of("volumes", &volume.id.to_string(), "")?;
        volume = cx.client.find(&target).await?.ok_or_else(|| deleted(&name))?;
    }
    // Without a VM, the node confirms the size for the volume itself.
    if volume.vms.is_empty() {
        volume =
            wait::while_status(cx, volume, status::GROWING, limit).await?.ok_or_else(|| deleted(&name))?;
    }
    if let Some(problem) = volume.problem.take() {
        return Err(Error::failed(problem));
    }
    match incomplete.filter(|_| volume.status != status::IN_USE) {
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
