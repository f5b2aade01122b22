//! `holm vm insert` and `holm vm eject`.

use std::time::Duration;

use holm_api::vm::{InsertCd, Power};
use holm_api::{Code, RebootVm, Vm};
use hyper::Method;

use super::iso;
use super::screen_advice::explain_older_release;
use super::wait::{self, Goal};
use crate::args::vm::Eject;
use crate::args::vm_screen::Insert;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output::record::name_among_all;
use crate::output::warn;

/// Longer than a guest gets to shut down.
const EJECT_LIMIT: Duration = Duration::from_secs(600);

pub async fn insert(cx: &Context, typed: &Insert) -> Result<(), Error> {
    let vm = current(cx, &typed.vm).await?;
    if iso::is_file_or_url(&typed.image) {
        check_before_import(&vm)?;
    }
    let image = Box::pin(iso::imported(cx, typed.image.clone(), false)).await?;
    let mut result = Box::pin(change(cx, &vm, typed.drive, Some(&image), typed.wait.limit())).await;
    if let (Err(Error::Problem(problem)), Some(cell)) = (&mut result, &vm.cell)
        && problem.code == Code::UnknownReference
    {
        problem.hint = Some(format!(
            "the VM can use only the images of its cell. To send one, run `holm image push {image} --cell {cell}`"
        ));
    }
    result
}

/// An import can take hours, so it must not begin if the VM could not use the image.
fn check_before_import(vm: &Vm) -> Result<(), Error> {
    let name = name_among_all(&vm.project, &vm.full_name());
    let (detail, hint) = match (vm.screen, &vm.cell) {
        (true, None) => return Ok(()),
        (true, Some(cell)) => (
            format!("VM `{name}` is in cell `{cell}`, but the ISO would be imported into the top"),
            format!("add `--in-cell {cell}`, or run the command on a node of that cell"),
        ),
        (false, _) => (
            format!("VM `{name}` has no screen, and therefore no CD drives"),
            format!("to add them at its next start, run `holm vm set {name} --screen true`"),
        ),
    };
    Err(Error::Failed { detail, hint: Some(hint) })
}

pub async fn eject(cx: &Context, typed: &Eject) -> Result<(), Error> {
    if typed.hard && typed.drive != 1 {
        let hint = format!("omit --hard, and then run `holm vm reboot {} --hard`", typed.vm);
        return Err(Error::usage("--hard applies only to drive 1", hint));
    }
    let vm = current(cx, &typed.vm).await?;
    // A run keeps the devices with which it began, whatever the setting is now. A guest that may have drives is not restarted.
    let has_drives = vm.run_screen.as_ref().map_or(vm.screen, |run| run.present != Some(false));
    let iso = if typed.drive == 1 { &vm.iso } else { &vm.second_iso };
    if iso.is_none() && !typed.hard && (vm.screen || has_drives) {
        return Box::pin(confirm_empty(cx, vm, typed, has_drives)).await;
    }
    if typed.drive == 1 && (typed.hard || !has_drives) {
        return Box::pin(eject_and_restart(cx, typed)).await;
    }
    Box::pin(change(cx, &vm, typed.drive, None, typed.wait.up_to(EJECT_LIMIT))).await
}

/// An earlier ejection may still be waiting for the VM's node.
async fn confirm_empty(cx: &Context, mut vm: Vm, typed: &Eject, has_drives: bool) -> Result<(), Error> {
    let drive = format!("drive {} of VM {}", typed.drive, name_among_all(&vm.project, &vm.full_name()));
    if has_drives && vm.pending_cd(typed.drive).is_some() {
        let Some(limit) = typed.wait.up_to(EJECT_LIMIT) else {
            return cx.output.done(&vm, &format!("the change of {drive} is accepted"));
        };
        vm = Box::pin(wait::until(cx, vm, Goal::Cd(typed.drive), limit)).await?;
    }
    cx.output.done(&vm, &format!("{drive} is already empty"))
}

/// Refuses the top's summary of a VM, which omits the screen. An ejection would otherwise restart a guest that has one.
async fn current(cx: &Context, name: &str) -> Result<Vm, Error> {
    let vm: Vm = cx.client.get(&path::of("vms", name, "")?).await?;
    if let (Some(cell), Some(false)) = (&vm.cell, vm.cell_up) {
        return Err(Error::Unreachable {
            detail: format!("VM `{name}` is in cell `{cell}`, which is unreachable"),
            hint: Some("try again later, or run the command on a node of that cell".into()),
        });
    }
    Ok(vm)
}

/// Puts `image` into the drive or empties it, and waits for the VM's node.
async fn change(
    cx: &Context,
    vm: &Vm,
    drive: u8,
    image: Option<&str>,
    limit: Option<Duration>,
) -> Result<(), Error> {
    let name = name_among_all(&vm.project, &vm.full_name());
    let (target, look) = (format!("/v1/vms/{}/cds/{drive}", vm.id), format!("holm vm show {name}"));
    let method = if image.is_some() { Method::PUT } else { Method::DELETE };
    let body = image.map(|image| InsertCd { image: image.to_owned() });
    let (vm, ticket) =
        cx.client.begin::<Vm>(method, &target, &body, &look).await.map_err(explain_older_release)?;
    warn(&vm.warnings);
    let Some(limit) = limit else {
        return cx.output.done(&vm, &format!("the change of drive {drive} of VM {name} is accepted"));
    };
    let vm = Box::pin(wait::follow(cx, (vm, ticket), Goal::Cd(drive), limit)).await?;
    let sentence = match image {
        Some(image) => format!("ISO {image} is in drive {drive} of VM {name}"),
        None => format!("the ISO in drive {drive} of VM {name} is ejected"),
    };
    cx.output.done(&vm, &sentence)
}

async fn eject_and_restart(cx: &Context, typed: &Eject) -> Result<(), Error> {
    let (target, look) = (path::of("vms", &typed.vm, "/eject")?, format!("holm vm show {}", typed.vm));
    let body = RebootVm { hard: typed.hard, timeout_s: None };
    let (vm, ticket) = cx.client.begin::<Vm>(Method::POST, &target, &body, &look).await?;
    let ejected = format!("the ISO of VM {} is ejected", vm.full_name());
    let Some(limit) = typed.wait.up_to(EJECT_LIMIT).filter(|_| vm.power == Power::On) else {
        return cx.output.done(&vm, &ejected);
    };
    let vm = Box::pin(wait::follow(cx, (vm, ticket), Goal::Running, limit)).await?;
    cx.output.done(&vm, &format!("{ejected}, and the VM has restarted from its root disk"))
}
