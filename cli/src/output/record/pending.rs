//! The texts for a change of hardware that a VM's node has not completed.

use holm_api::{PendingHardware, Vm};

/// The mark after the VM's status.
pub fn mark(pending: &PendingHardware) -> &'static str {
    match (pending.needs_restart, pending.has_failed()) {
        (true, _) => " (restart needed)",
        (false, true) => " (change failed)",
        (false, false) => " (change pending)",
    }
}

/// The missing changes on one line.
pub fn changes(pending: &PendingHardware) -> String {
    if pending.changes.is_empty() { "a change of hardware".to_owned() } else { pending.changes.join(", ") }
}

/// The missing changes, the reason and the next step, for `holm vm show`.
pub fn detail(vm: &Vm) -> Option<String> {
    let pending = vm.pending.as_ref()?;
    let state = match (&pending.reason, pending.needs_restart) {
        (Some(reason), true) => {
            format!("needs a restart, because {reason}\nrun `{}` to apply it", reboot(vm))
        }
        (Some(reason), false) if pending.has_failed() => format!("failed: {reason}\nthe node keeps trying"),
        (Some(reason), false) => format!("waiting, because {reason}"),
        (None, _) => "waiting for the VM's node".to_owned(),
    };
    Some(format!("{}\n{state}", changes(pending)))
}

/// The same in sentences that name the VM.
pub fn notice(vm: &Vm) -> Option<String> {
    let pending = vm.pending.as_ref()?;
    let (name, changes) = (vm.full_name(), changes(pending));
    Some(match (&pending.reason, pending.needs_restart) {
        (Some(reason), true) => format!(
            "VM {name} needs a restart, because {reason}. Pending: {changes}. To apply this, run `{}`",
            reboot(vm)
        ),
        (Some(reason), false) if pending.has_failed() => {
            format!("The change of VM {name} failed: {reason}. Pending: {changes}. The node keeps trying")
        }
        (Some(reason), false) => {
            format!(
                "VM {name} cannot be changed while {reason}. Pending: {changes}. Holm applies this afterwards"
            )
        }
        (None, _) => format!("VM {name} is waiting for its node. Pending: {changes}"),
    })
}

fn reboot(vm: &Vm) -> String {
    match vm.project.as_str() {
        "default" => format!("holm vm reboot {}", vm.full_name()),
        project => format!("holm vm reboot {} --project {project}", vm.full_name()),
    }
}
