//! The settings that a new VM gets after its disks, and the warnings about differences between a backup and its VM.

use holm_api::settings::{Difference, Setting, Settings};
use holm_api::{Flavor, Image, PatchVm, SnapshotSchedule, Vm, VmBackup};
use hyper::Method;

use super::{reread, warn};
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;

/// Gives a VM that the restore created its snapshot schedule and its protection.
pub async fn complete(cx: &Context, backup: &VmBackup, mut vm: Vm) -> Result<Vm, Error> {
    let (id, look) = (vm.id.to_string(), format!("holm vm show {}", vm.name));
    if let Some(schedule) = backup.snapshot_schedule.filter(|_| vm.snapshot_schedule.is_none()) {
        let target = path::of("vms", &id, "/snapshot-schedule")?;
        match cx.client.write::<SnapshotSchedule>(Method::PUT, &target, &schedule, &look).await {
            Ok(_) => vm = reread(cx, &vm).await?,
            Err(Error::Problem(problem)) if problem.status < 500 => warn(&format!(
                "VM {0} is restored without its snapshot schedule ({1}). To set it later, run `holm snapshot schedule {0} \
                 --every {2}s --keep {3}`",
                vm.name, problem.detail, schedule.every_s, schedule.keep
            )),
            Err(error) => return Err(error),
        }
    }
    // An unfinished restore must be able to delete its VM, and a copy is as unprotected as a clone.
    if backup.protected && vm.name == backup.vm.name && vm.restore.is_some() {
        let body = PatchVm { protected: Some(true), ..PatchVm::default() };
        vm = cx.client.write(Method::PATCH, &path::of("vms", &id, "")?, &body, &look).await?;
    }
    Ok(vm)
}

/// Names the settings of `backup` that an interrupted command left out when it created `vm`.
pub fn warn_if_lacking(backup: &VmBackup, vm: &Vm) {
    let mut differences = Settings::of_backup(backup).differences(&Settings::of_vm(vm));
    // The user chooses the name, images can have other names, and `complete` adds the others.
    differences.retain(|difference| {
        use Setting::{Image, Kernel, Name, Protection, SnapshotSchedule};
        !matches!(difference.setting, Name | Image | Kernel | Protection | SnapshotSchedule)
    });
    let lacking: Vec<String> = differences.iter().flat_map(Difference::missing).collect();
    if !lacking.is_empty() {
        warn(&format!(
            "VM {} was created without these settings of the backup: {}",
            vm.name,
            lacking.join(", ")
        ));
    }
}

/// A new VM gets the extra specs that its flavor has now, in this cluster.
pub async fn warn_if_flavor_differs(cx: &Context, backup: &VmBackup, vm: &Vm) -> Result<(), Error> {
    let name = &vm.flavor.name;
    if backup.extra_specs.is_empty() || name.is_empty() {
        return Ok(());
    }
    let Some(flavor) = cx.client.find::<Flavor>(&path::of("flavors", name, "")?).await? else {
        return Ok(());
    };
    let now = Settings::default().with_extra_specs(&flavor.extra_specs);
    for item in Settings::of_backup(backup).differences(&now).iter().flat_map(Difference::missing) {
        warn(&format!("VM {} is restored without {item}, because flavor {name} does not have it", vm.name));
    }
    Ok(())
}

/// The VM keeps its image when it gets the root disk of a backup from before a rebuild.
pub async fn warn_if_image_differs(cx: &Context, backup: &VmBackup, vm: &Vm) -> Result<(), Error> {
    let Some(saved) = backup.images.first() else { return Ok(()) };
    let (name, present) = (&vm.name, &vm.image.name);
    // The top of a cell may not have the cell's image.
    let image = cx.client.find::<Image>(&path::of("images", &vm.image.id.to_string(), "")?).await?;
    if image.map_or(*present != saved.name, |image| image.sha256 != saved.sha256) {
        let saved = &saved.name;
        warn(&format!(
            "the disk in the backup was made from image {saved}, but VM {name} keeps its current image {present}. Holm uses that \
             image when it creates a new disk for the VM. To return to the earlier image, run `holm vm rebuild {name} --image \
             {saved}`, stop the VM, and repeat this command"
        ));
    }
    Ok(())
}
