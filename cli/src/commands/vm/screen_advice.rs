//! The advice about screens and installers that several commands give.

use std::time::Duration;

use holm_api::vm::ScreenStatus;
use holm_api::{Code, CreateVm, Image, Vm};

use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output::record::name_among_all;
use crate::output::{note, warn};

/// Longest time by which a suggestion delays a command.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(1);

/// Suggests a screen to a guest that usually needs it.
pub async fn after_creation(cx: &Context, request: &CreateVm, vm: &Vm) {
    let (guest, option) = if request.screen {
        return;
    } else if request.iso.is_some() {
        ("a graphical installer", " --hard")
    } else if vm.flavor.disk_gib > 0 && is_windows(cx, &request.image).await {
        ("the desktop of Windows", "")
    } else {
        return;
    };
    let name = name_among_all(&vm.project, &vm.full_name());
    let reboot = if request.off { String::new() } else { format!(" and `holm vm reboot {name}{option}`") };
    note(&format!(
        "note: to see {guest}, the VM needs --screen. To add it, run \
         `holm vm set {name} --screen true`{reboot}"
    ));
}

/// The VM already exists, so a failed lookup must cost only the suggestion.
async fn is_windows(cx: &Context, image: &str) -> bool {
    let target = path::stale(&format!("/v1/images/{}", path::encode(image)));
    let found = tokio::time::timeout(LOOKUP_TIMEOUT, cx.client.get::<Image>(&target)).await;
    matches!(found, Ok(Ok(image)) if image.is_windows())
}

/// Warns if the guest runs without its screen. The record shows that only a moment after the start, so the node may be asked.
pub async fn after_start(cx: &Context, vm: &Vm) {
    let Some(run) = vm.run_screen.as_ref().filter(|_| vm.screen) else { return };
    if run.present.is_some() {
        return warn(run.message.as_slice());
    }
    let target = format!("/v1/vms/{}/screen/status", vm.id);
    if let Ok(Ok(status)) = tokio::time::timeout(LOOKUP_TIMEOUT, cx.client.get::<ScreenStatus>(&target)).await
    {
        warn(status.reason.as_slice());
    }
}

/// The lines that follow the result of a creation.
pub fn next_steps(vm: &Vm) -> String {
    let name = name_among_all(&vm.project, &vm.full_name());
    let eject = format!("When the installation is complete, run `holm vm eject {name}`.");
    match (vm.screen, vm.iso.is_some()) {
        (true, true) => format!("\nRun `holm vm screen {name}` to install the system.\n{eject}"),
        (true, false) => format!("\nRun `holm vm screen {name}` to open its screen."),
        (false, true) => format!(
            "\nRun `holm vm console {name}` to install the system. A Linux installer usually needs `console=ttyS0` in its \
             boot entry.\n{eject}"
        ),
        (false, false) => String::new(),
    }
}

/// Rewords the refusal of a node, a top or a cell that has no routes for screens.
pub fn explain_older_release(error: Error) -> Error {
    match error {
        Error::Problem(problem) if problem.code == Code::NoSuchRoute => Error::Failed {
            detail: format!("screens and CD drives need Holm 0.6.0 or later: {}", problem.detail),
            hint: Some(
                "upgrade the VM's cluster, and its top if you connect through one. `holm check` compares the versions".into(),
            ),
        },
        error => error,
    }
}
