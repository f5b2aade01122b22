//! Gives a new VM an installer, and inserts and ejects ISOs.

use holm_api::{CreateVm, RebootVm};
use holm_model::access::AccessRole;
use holm_model::image::{ISO, ISO_UEFI, Image};
use holm_model::names::qualified_name;
use holm_model::screen::Drive;
use holm_model::version::Feature;
use holm_model::{Command, ImageId, Reason, State, codes, command};
use holm_node_base::app::{App, Shared};

use super::create_in_cell::{Destination, destination};
use super::{change, power};
use crate::admission::{Admitted, perform_admitted};
use crate::{Basis, Failure, Intent, Result, images};

/// Checks the fields of a request that decide the content of the root disk and of the CD drives.
pub(super) async fn check(app: &App, intent: &Intent, body: &CreateVm) -> Result<()> {
    if body.second_iso.is_some() {
        if !body.screen {
            return Err(
                Reason::Invalid { field: "second_iso".into(), message: codes::cd_needs_screen() }.into()
            );
        }
        check_stays_here(&intent.read(&app.raft).await?.state, body, "second_iso")?;
    }
    let Some(iso) = &body.iso else {
        return if body.image.is_empty() { Err(Failure::missing("image", "is required")) } else { Ok(()) };
    };
    let others = [
        ("image", !body.image.is_empty()),
        ("kernel", body.kernel.is_some()),
        ("initramfs", body.initramfs.is_some()),
        ("restore", body.restore.is_some()),
    ];
    if let Some((field, _)) = others.into_iter().find(|(_, is_given)| *is_given) {
        return Err(Failure::invalid(field, "cannot be combined with an ISO"));
    }
    if body.disk_gib.is_none() && body.flavor.is_empty() {
        return Err(Failure::missing("disk_gib", "is required for a VM with an ISO")
            .hint("add `--disk 20G`, for example"));
    }
    let published = intent.read(&app.raft).await?;
    check_stays_here(&published.state, body, "iso")?;
    find(&published.state, intent.project.known(&published.state)?, iso).map(drop)
}

fn check_stays_here(state: &State, body: &CreateVm, field: &str) -> Result<()> {
    if destination(state, body)? == Destination::Here {
        return Ok(());
    }
    Err(Failure::invalid(field, "cannot be sent to a cell").hint("run this command on a node of that cell"))
}

/// Finds an ISO for a CD drive. It need not be bootable.
pub(super) fn find_cd(state: &State, project: &str, field: &str, name: &str) -> Result<ImageId> {
    let image = images::find_for_vm(state, project, field, name)?;
    if !image.properties.contains_key(ISO) {
        return Err(
            Reason::Invalid { field: field.into(), message: codes::image_not_an_iso(&image.name) }.into()
        );
    }
    Ok(image.id)
}

/// Finds an installer that a VM can boot.
pub(super) fn find<'a>(state: &'a State, project: &str, name: &str) -> Result<&'a Image> {
    let image = images::find_for_vm(state, project, "iso", name)?;
    match image.properties.get(ISO).map(String::as_str) {
        Some(ISO_UEFI) => Ok(image),
        Some(_) => {
            Err(Failure::invalid("iso", format!("`{name}` cannot boot with UEFI, and VMs have no BIOS"))
                .hint("use the publisher's ISO for UEFI"))
        }
        None => Err(Failure::invalid("iso", format!("image `{name}` is not known to be an ISO"))
            .own_sentence()
            .hint(
                "use --image for a disk image. If an earlier release has imported the ISO, import it again",
            )),
    }
}

/// Removes the VM's installer, and restarts the VM if it is on.
pub async fn eject(app: &Shared, intent: &Intent, name: &str, body: &RebootVm) -> Result<Admitted> {
    let usual_s = power::usual_timeout_s(app, intent, name);
    let (stop, expected) =
        (power::stop_mode("a hard reboot", body.hard, body.timeout_s, usual_s)?, intent.expected);
    change(app, intent, name, &|vm| Command::EjectIso(command::EjectIso { vm, stop, expected })).await
}

/// Inserts `image`, or ejects the CD. The VM's `run_screen` shows when its node has done that.
pub async fn set_cd(
    app: &Shared,
    intent: &Intent,
    name: &str,
    drive: Drive,
    image: Option<&str>,
) -> Result<Admitted> {
    intent.require(AccessRole::Operator)?;
    let build = |state: &State| -> Result<Command> {
        let vm = intent.project.find_vm(state, name)?;
        // A request that is refused only by apply would already have finished an upgrade.
        if !state.supports(Feature::Screen) {
            let message = codes::vm_has_no_screen(&qualified_name(&vm.project, &vm.name));
            return Err(Reason::WrongState { message }.into());
        }
        let image = image.map(|image| find_cd(state, &vm.project, "image", image)).transpose()?;
        Ok(Command::SetCd(command::SetCd { vm: vm.id, drive, image, expected: intent.expected }))
    };
    perform_admitted(app, intent, Basis::Fresh, &build).await
}
