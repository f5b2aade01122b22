//! The downtimes and the risks of a rolling reboot that is about to begin.

use holm_api::reboot::Downtime;
use holm_api::text::count;
use holm_model::guests::stop_timeout_s;
use holm_model::names::qualified_name;
use holm_model::rolling_reboot::RollingReboot;
use holm_model::vm::Vm;
use holm_model::{State, readiness};
use holm_sched::decide::reboot::interruptions;

/// Assumed times, which the manual names.
const BOOT_S: u32 = 180;
const INSTALLATION_S: u32 = 120;
const PACKAGE_S: u32 = 2;

pub const ONLY_THE_KERNEL: &str = "only a new kernel can be rolled back. The other updates stay installed, and a guest that cannot \
    leave a failed kernel is restarted";

pub fn downtimes(state: &State, run: &RollingReboot) -> Vec<Downtime> {
    let all = interruptions(state, run).into_iter().map(|it| {
        let (vm, node) = (&state.vms[&it.vm], &state.nodes[&it.node]);
        let packages = node.software().and_then(|host| host.pending).map_or(0, |it| it.all);
        let host_s = BOOT_S
            + run.options.settle_s
            + if run.update.is_some() { INSTALLATION_S + packages * PACKAGE_S } else { 0 };
        let off_s = it.stops.then(|| stop_timeout_s(state, vm) + host_s + vm.spec.policies.start_delay_s);
        let message = match off_s {
            Some(off_s) => format!("off for an estimated {}", count(off_s.div_ceil(60) as usize, "minute")),
            None if run.options.allows_restart => format!(
                "migrates with a pause of up to {} ms, or stops if that fails",
                run.options.max_pause_ms
            ),
            None => format!("migrates with a pause of up to {} ms", run.options.max_pause_ms),
        };
        Downtime { vm: qualified_name(&vm.project, &vm.name), node: node.name.clone(), off_s, message }
    });
    all.collect()
}

pub fn risks(state: &State, run: &RollingReboot) -> Vec<String> {
    let mut all = Vec::new();
    for (name, host) in
        state.reboot_order(run).into_iter().filter_map(|node| Some((&node.name, node.software()?)))
    {
        match (&run.update, &host.default_kernel) {
            (Some(_), _) => all.extend(host.risks.iter().map(|risk| format!("on node `{name}`, {risk}"))),
            (None, Some(kernel)) if host.default_kernel != host.installed_kernel => {
                all.push(format!(
                    "node `{name}` will boot kernel {kernel}, because a newer one needs the trial of --update"
                ));
            }
            (None, _) => {}
        }
    }
    let is_affected =
        |vm: &&Vm| vm.is_on() && vm.claim.as_ref().is_some_and(|it| run.pending.contains(&it.node));
    for vm in state.vms.values().filter(is_affected) {
        let name = qualified_name(&vm.project, &vm.name);
        if run.update.is_some() && readiness::failure(vm).is_some() {
            all.push(format!("VM {name} already fails its readiness check, so it proves no update"));
        }
        if run.options.allows_restart
            && vm.is_failover_in_force()
            && vm.mirror.is_none()
            && vm.spec.size.disk_gib > 0
        {
            all.push(format!("if VM {name} is stopped and its host stays away beyond --node-timeout, it fails over without its root disk"));
        }
    }
    if run.update.is_some() && !run.options.return_vms {
        all.push("the VMs that migrate do not return, so they prove no kernel".to_owned());
    }
    all
}
