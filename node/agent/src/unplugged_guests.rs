//! Finds running guests whose VMM does not have their tap open. A tap that was deleted on the host is created again, but a VMM
//! opens it only when the guest boots.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use holm_model::names::qualified_name;
use holm_model::vm::{Vm, VmStatus};
use holm_model::{NodeId, State, VmId};
use holm_net::{Problem, Scope, tap_name};

/// The reboot of a guest closes its taps for a moment.
const PATIENCE: Duration = Duration::from_secs(5);

#[derive(Default)]
pub struct UnpluggedGuests {
    since: BTreeMap<VmId, Instant>,
}

impl UnpluggedGuests {
    pub fn problems(
        &mut self,
        state: &State,
        me: NodeId,
        scope: Scope,
        closed_taps: &BTreeSet<String>,
    ) -> Vec<Problem> {
        let boot = state.nodes.get(&me).and_then(|node| Some(node.report.as_ref()?.boot_id));
        let runs = |vm: &&Vm| {
            vm.status == VmStatus::Active
                && vm.task_state.is_none()
                && vm.pending.is_none()
                && vm.operation.is_none()
                && vm.observed.as_ref().map(|it| it.boot_id) == boot
        };
        let is_unplugged = |vm: &&Vm| {
            let mut ports = (0..).zip(state.ports_of(vm.id));
            ports.any(|(position, port)| {
                closed_taps.contains(&tap_name(scope, vm.id, port.tap_index(position)))
            })
        };
        let (before, mut problems) = (std::mem::take(&mut self.since), Vec::new());
        for vm in state.vms_on(me).filter(runs).filter(is_unplugged) {
            let since = before.get(&vm.id).copied().unwrap_or_else(Instant::now);
            self.since.insert(vm.id, since);
            if since.elapsed() >= PATIENCE {
                let name = qualified_name(&vm.project, &vm.name);
                let message = format!(
                    "VM {name} has lost a network interface. To connect it again, run `holm vm reboot {name}`"
                );
                problems.push(Problem::Other { message });
            }
        }
        problems
    }
}
