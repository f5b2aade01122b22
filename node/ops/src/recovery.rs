//! Requests that arrive after the cluster was recovered or restored.

use std::time::Duration;

use holm_api::Code;
use holm_model::command::PeopleChange;
use holm_model::condition::RIVAL_RECOVERY;
use holm_model::vm::{VmStatus, WantPower};
use holm_model::{Command, Reason, State};
use holm_node_base::app::App;
use holm_raft::Handle;
use holm_raft::generation::rivals;

use super::{Caller, Failure, Result};

/// Longest wait for this node's first report. `holm` waits five seconds for an answer.
const REPORT_WAIT: Duration = Duration::from_secs(2);

/// Waits briefly until the cluster has recorded this node as up and has its report. The steps that follow a recovery depend on
/// both, and scripts run them as soon as the daemon has started.
pub async fn await_own_report(app: &App) {
    let me = app.raft.node_id();
    let is_recorded = |state: &State| {
        state.generations.is_empty()
            || state.nodes.get(&me).is_none_or(|node| node.up) && !state.awaits_report_of(me)
    };
    if !is_recorded(&app.raft.state().state) {
        let mut states = app.raft.watch();
        let _ = tokio::time::timeout(REPORT_WAIT, states.wait_for(|now| is_recorded(&now.state))).await;
    }
}

/// Refuses a start or an evacuation of a VM that may run on another node. Apply checks this too, but a cluster that has lost
/// nodes may be unable to raise its version, and the refusals of earlier versions cannot change.
///
/// # Errors
/// `wrong_state`, with the next step.
pub fn refuse_second_run(state: &State, command: &Command) -> Result<()> {
    let risk = match command {
        Command::SetVmPower(power) if power.want == WantPower::On && !power.reboot => {
            let vm = state.vms.get(&power.vm).filter(|vm| vm.claim.is_none() && vm.status != VmStatus::Build);
            vm.and_then(|vm| state.second_run_risk(vm, None))
        }
        Command::EvacuateVm(evacuate) if evacuate.confirm_node_off => {
            let vm = state.vms.get(&evacuate.vm).filter(|vm| vm.should_run());
            vm.and_then(|vm| {
                let node = state.nodes.get(&vm.claim.as_ref()?.node).filter(|node| !node.up)?;
                state.second_run_risk(vm, Some(node.id))
            })
        }
        _ => None,
    };
    risk.map_or(Ok(()), |risk| Err(Reason::WrongState { message: risk }.into()))
}

/// Refuses a user's change while the cluster has a rival, because the changes of one side will be lost.
pub(crate) fn refuse_beside_rival(
    raft: &Handle,
    state: &State,
    caller: &Caller,
    command: &Command,
) -> Result<()> {
    // People must be able to look at the cluster.
    let is_sign_in = matches!(command, Command::ChangePeople(it) if matches!(**it, PeopleChange::SignIn(_) | PeopleChange::EndSignIn { .. }));
    if state.generations.is_empty() || is_sign_in || caller.is_node() || caller.cell().is_some() {
        return Ok(());
    }
    // The reports from before a choice still have the condition.
    let mut current = state.nodes.values().filter(|node| node.up && !state.awaits_report_of(node.id));
    let reported = || {
        current.find_map(|node| Some(node.report.as_ref()?.conditions.get(RIVAL_RECOVERY)?.message.clone()))
    };
    let cause = raft.rival().map(|rival| rivals::describe(&rival)).or_else(reported);
    cause.map_or(Ok(()), |cause| Err(Failure::new(Code::WrongState, cause)))
}
