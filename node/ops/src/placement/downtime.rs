//! The time for which a planned move keeps a guest from running, as the plans of drains and rebalances state it.

use holm_model::State;
use holm_model::switch_off::may_run;
use holm_model::vm::Vm;
use holm_wording::amount;

/// A live migration.
pub fn live(max_pause_ms: u64) -> String {
    format!("a pause of up to {}", amount("max_pause_ms", max_pause_ms))
}

/// A move that stops the guest. Only its node knows how much data the disks contain, so this names their size.
pub fn cold(state: &State, vm: &Vm, stop_timeout_s: u32) -> String {
    if !may_run(vm) && !state.starts_again(vm) {
        return "none, because the VM is off".to_owned();
    }
    let copy = match vm.spec.size.disk_gib + state.stored_gib_of(vm) {
        gib if gib == 0 || vm.mirror.is_some() => String::new(),
        gib => format!(", a copy of up to {}", amount("disk_gib", gib)),
    };
    format!("a shutdown of up to {}{copy} and a boot", amount("timeout_s", stop_timeout_s.into()))
}
