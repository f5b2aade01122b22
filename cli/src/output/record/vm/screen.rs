//! The lines about a VM's screen and its ISOs.

use holm_api::Vm;
use holm_api::vm::RunScreen;

/// The setting, and how the running guest differs from it.
pub fn summary(vm: &Vm) -> Option<String> {
    let setting = if vm.screen { "on" } else { "off" };
    match &vm.run_screen {
        Some(RunScreen { message: Some(message), .. }) => Some(format!("{setting}, but {message}")),
        Some(RunScreen { present: None, .. }) => Some(format!("{setting} (not yet confirmed by its node)")),
        _ => vm.screen.then(|| setting.to_owned()),
    }
}

pub fn drive(vm: &Vm, number: u8) -> Option<String> {
    let iso = if number == 1 { &vm.iso } else { &vm.second_iso };
    let name = iso.as_ref().map(|iso| iso.name.as_str());
    // The summary already explains why a guest has no drives.
    let run = vm.run_screen.as_ref().filter(|run| run.present == Some(true));
    match run.and_then(|run| run.pending_cds.iter().find(|it| it.drive == number)) {
        Some(pending) => {
            let why = pending.failure.as_deref().unwrap_or("its node has not changed the drive yet");
            Some(format!("{}, but {why}", name.unwrap_or("none")))
        }
        None if vm.screen => name.map(str::to_owned),
        None => Some(format!("{}. After the installation, run `holm vm eject {}`", name?, vm.name)),
    }
}
