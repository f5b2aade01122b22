//! Shows how a VM's screen and CDs differ from its settings.

use holm_api::vm::{PendingCd, RunScreen};
use holm_model::names::qualified_name;
use holm_model::node::Node;
use holm_model::screen::{self, Drive, ScreenDevices};
use holm_model::vm::Vm;
use holm_model::{Revision, State, codes};
use holm_wording::Worded;

pub fn of_run(vm: &Vm) -> Option<RunScreen> {
    if !screen::has_run(vm) || !vm.spec.has_screen && vm.screen.is_none() {
        return None;
    }
    let present = screen::devices(vm).map(|it| matches!(it, ScreenDevices::Present { .. }));
    let message = match (vm.spec.has_screen, present) {
        (true, _) => screen::absence(vm),
        (false, Some(true)) => Some(codes::screen_until_next_start(&qualified_name(&vm.project, &vm.name))),
        (false, _) => None,
    };
    let pending = |drive: Drive| {
        let failure = match screen::cd_result(vm, drive) {
            Some(result) => Some(result.err()?.worded()),
            None => None,
        };
        let is_used = vm.cd(drive).is_some() || vm.cd_change(drive) != Revision::default();
        is_used.then_some(PendingCd { drive: drive.number(), failure })
    };
    let pending_cds = Drive::ALL.into_iter().filter_map(pending).collect();
    Some(RunScreen { present, message: message.map(|it| it.worded()), pending_cds })
}

/// The warning if the VM's node cannot provide its screen, or if no node that could take the VM can.
pub fn node_warning(state: &State, vm: &Vm) -> Option<String> {
    if !vm.spec.has_screen {
        return None;
    }
    let own = vm.claim.as_ref().map(|claim| claim.node).or(vm.spec.node);
    let is_candidate =
        |node: &&Node| own.map_or(node.up && node.enabled && !node.witness, |id| id == node.id);
    let lack = |node: &Node| Some(codes::screen_unavailable_on(&node.name, &screen::node_fault(node)?));
    let all: Vec<_> = state.nodes.values().filter(is_candidate).map(lack).collect::<Option<_>>()?;
    all.first().map(Worded::worded)
}

/// The warnings after a change of the setting.
pub(super) fn warnings(state: &State, vm: &Vm) -> Vec<String> {
    let name = qualified_name(&vm.project, &vm.name);
    let difference = of_run(vm).and_then(|run| match (run.present, vm.spec.has_screen) {
        (Some(_), _) => run.message,
        (None, true) => Some(codes::screen_at_next_start(&name).worded()),
        (None, false) => Some(codes::screen_until_next_start(&name).worded()),
    });
    node_warning(state, vm).into_iter().chain(difference).collect()
}
