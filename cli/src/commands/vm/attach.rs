//! `holm vm attach` and `holm vm detach`

use holm_api::{DiskKind, Vm, VolumeAttachment};
use hyper::Method;

use super::pending;
use crate::args::volume::Attachment;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output;

pub async fn attach(cx: &Context, typed: &Attachment) -> Result<(), Error> {
    let vm = send(cx, typed, "/attach").await?;
    let mut volumes = vm.disks.iter().filter(|disk| disk.kind == DiskKind::Volume);
    let disk = volumes.find(|disk| disk.owner == typed.volume || disk.id.to_string() == typed.volume);
    let path =
        disk.and_then(|disk| disk.guest_path.as_ref()).map(|path| format!(" as {path}")).unwrap_or_default();
    pending::done(cx, &vm, &format!("volume {} is attached to VM {}{path}", typed.volume, vm.full_name()))
}

pub async fn detach(cx: &Context, typed: &Attachment) -> Result<(), Error> {
    let vm = send(cx, typed, "/detach").await?;
    pending::done(cx, &vm, &format!("volume {} is detached from VM {}", typed.volume, vm.full_name()))
}

/// Sends the request, and waits for the VM's node.
async fn send(cx: &Context, typed: &Attachment, action: &str) -> Result<Vm, Error> {
    let (target, look) = (path::of("vms", &typed.vm, action)?, format!("holm vm show {}", typed.vm));
    let body = VolumeAttachment { volume: typed.volume.clone() };
    let (accepted, ticket) = cx.client.begin::<Vm>(Method::POST, &target, &body, &look).await?;
    output::warn(&accepted.warnings);
    pending::wait(cx, accepted, ticket, typed.wait.limit()).await
}
