//! The requests that a restore from files needs in a cluster whose upgrade is unfinished. The node still makes the plan.

use holm_api::restores::{CreateRestore, RestorePlan};
use holm_api::vm::Power;
use holm_api::{CreateVm, PatchVm, Vm, VmBackup};
use hyper::Method;
use serde::de::IgnoredAny;

use super::disk;
use super::source::Source;
use crate::args::vm_backup::Restore;
use crate::client::path;
use crate::commands::Context;
use crate::commands::vm::backup::catalog::Entry;
use crate::commands::vm::wait::{self, Goal};
use crate::error::Error;
use crate::output;

const LOOK: &str = "holm vm list";
const UNTRACKED: &str =
    "the cluster cannot track this restore, because a node runs an older release or does not respond";

/// Before cluster version 8, an operation has no record of the steps that follow the upload.
pub async fn complete(cx: &Context, typed: &Restore, record: &VmBackup, vm: Vm) -> Result<(), Error> {
    let (client, of_vm) = (&cx.client, |rest: &str| format!("/v1/vms/{}{rest}", vm.id));
    let is_new = vm.restore.as_ref().is_some_and(|restore| restore.created_vm);
    if let Some(schedule) = record.snapshot_schedule.filter(|_| is_new) {
        match client.write::<IgnoredAny>(Method::PUT, &of_vm("/snapshot-schedule"), &schedule, LOOK).await {
            Ok(_) => {}
            Err(error) if error.exit_code() != 1 => return Err(error),
            Err(error) => {
                output::warn(&[format!("the VM is restored without its snapshot schedule ({error})")])
            }
        }
    }
    let is_successor = vm.origin.as_ref().is_some_and(|origin| !origin.predecessors.is_empty());
    if is_new && record.protected && (is_successor || vm.name == record.vm.name) {
        let body = PatchVm { protected: Some(true), ..PatchVm::default() };
        client.write::<IgnoredAny>(Method::PATCH, &of_vm(""), &body, LOOK).await?;
    }
    if record.was_on && !typed.off && vm.power == Power::Off {
        output::warn(&client.write::<Vm>(Method::POST, &of_vm("/start"), &(), LOOK).await?.warnings);
    }
    if vm.restore.is_some() {
        client.write::<IgnoredAny>(Method::DELETE, &of_vm("/restore"), &(), LOOK).await?;
    }
    Ok(())
}

/// Before cluster version 6, there are no operations. That is also the state of a site restored from a backup of 0.2.0.
pub async fn restore_untracked(
    cx: &Context,
    typed: &Restore,
    source: &Source,
    entry: &Entry,
    body: &CreateRestore,
) -> Result<Vm, Error> {
    let (record, limit) = (&entry.kept.backup, typed.wait.limit());
    if !record.volumes.is_empty() {
        let detail = format!("{UNTRACKED}. The local volumes in the backup need cluster version 6");
        let hint =
            "run `holm cluster upgrade` to see that node. Upgrade or remove it, and repeat this command";
        return Err(Error::Failed { detail, hint: Some(hint.to_owned()) });
    }
    let name = body.options.name.as_ref().unwrap_or(&record.vm.name);
    let target = path::of("vms", name, "")?;
    let plan: Box<RestorePlan> = cx.client.dry_run("/v1/restores", body, LOOK, true).await?;
    output::warn(&plan.warnings);
    output::warn(&[format!(
        "{UNTRACKED} (see `holm cluster upgrade`). cloud-init may treat the guest as a new machine"
    )]);
    let mut vm: Vm = match plan.vm {
        Some(new) => cx.client.write(Method::POST, "/v1/vms", &for_version_5(new, record), LOOK).await?,
        None if typed.replace_disk => cx.client.get(&target).await?,
        None => return Err(Error::failed(format!("an earlier VM `{name}` is still being deleted"))),
    };
    if !typed.replace_disk {
        vm = Box::pin(wait::until(cx, vm, Goal::Off, limit.unwrap_or(wait::PLACING))).await?;
    }
    if entry.kept.disk.is_some() {
        Box::pin(disk::send(cx, source, entry, &body.options, &vm, None)).await?;
    }
    Box::pin(complete(cx, typed, record, vm)).await?;
    let vm: Vm = cx.client.get(&target).await?;
    match limit.filter(|_| vm.power == Power::On) {
        Some(limit) => Box::pin(wait::until(cx, vm, Goal::Running, limit)).await,
        None => Ok(vm),
    }
}

fn for_version_5(mut vm: CreateVm, record: &VmBackup) -> CreateVm {
    output::warn(&[format!(
        "VM {0} gets the virtual hardware of the earlier release, and no description, tags, metadata, protection, snapshot \
         schedule, screen, USB devices, SMBIOS identity, limits, readiness check or second copy. \
         If this command fails or is interrupted, run `holm vm delete {0}` and restore again",
        vm.name
    )]);
    (vm.description, vm.tags, vm.metadata, vm.readiness, vm.screen, vm.usb, vm.smbios) = Default::default();
    (vm.limits, vm.one_socket) = (None, None);
    if vm.copies.take().is_some() {
        vm.availability = None;
    }
    // With its new instance id, the guest would run the user data again.
    vm.user_data.take_if(|_| record.disk_bytes.is_some() || record.was_on);
    vm
}
