//! The lines about a VM's screen and its ISOs.

use holm_api::Vm;
use holm_api::vm::{RunScreen, ScreenStatus};
use serde::Serialize;

use crate::output::record::{Record, field, optional};
use crate::output::table;
use crate::output::text::Now;

/// A VM with the state that only its node has.
#[derive(Serialize)]
pub struct WithScreen {
    #[serde(flatten)]
    pub vm: Vm,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub screen_status: Option<ScreenStatus>,
}

impl Record for WithScreen {
    const COLUMNS: &'static [&'static str] = Vm::COLUMNS;

    fn name(&self) -> String {
        self.vm.name()
    }

    fn row(&self, now: Now) -> Vec<String> {
        self.vm.row(now)
    }

    fn detail(&self, now: Now) -> String {
        let record = self.vm.detail(now);
        let Some(status) = &self.screen_status else { return record };
        let mut fields = vec![
            field("Screen now", status.reason.as_deref().unwrap_or("available")),
            optional("Keyboard", status.warning.as_ref()),
            optional("Screen restarts", (status.restarts > 0).then_some(status.restarts)),
        ];
        for drive in &status.ejected_by_guest {
            fields.push(field(&format!("Drive {drive}"), "empty, because the guest has ejected its CD"));
        }
        format!("{record}\n{}", table::fields(&fields))
    }
}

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
        None => Some(format!("{}. After the installation, run `holm vm eject {}`", name?, vm.full_name())),
    }
}
