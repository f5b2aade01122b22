//! Gives a new VM an installer, and ejects it.

use holm_api::{CreateVm, RebootVm};
use holm_model::image::{ISO, ISO_UEFI, Image};
use holm_model::{Command, State, command};

use super::create_in_cell::{Destination, destination};
use super::{change, power};
use crate::app::{App, Shared};
use crate::ops::admission::Admitted;
use crate::ops::{Failure, Intent, Result, images};

/// Checks the fields of a request that decide the content of the root disk.
pub(super) async fn check(app: &App, intent: &Intent, body: &CreateVm) -> Result<()> {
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
    if destination(&published.state, body)? != Destination::Here {
        return Err(Failure::invalid("iso", "cannot be sent to a cell")
            .hint("run this command on a node of that cell"));
    }
    find(&published.state, intent.project.known(&published.state)?, iso).map(drop)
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
