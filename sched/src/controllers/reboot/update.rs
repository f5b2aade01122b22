//! The waits that an [update](holm_model::host_update) adds to a rolling reboot.

use holm_model::command::RebootDecision;
use holm_model::host_update::UpdateStage;
use holm_model::node::Node;
use holm_model::rebootable::check_updatable;
use holm_model::rolling_reboot::RollingReboot;
use holm_model::{State, codes};

use super::verdict::Delay;
use crate::controllers::controller::Facts;

/// A download has no time limit, because it can need several windows of a slow link.
pub fn before_turns(state: &State, facts: &Facts, run: &RollingReboot) -> Option<RebootDecision> {
    let downloading = Vec::from_iter(run.downloading().filter_map(|id| state.nodes.get(&id)));
    let obstacle = downloading.iter().find_map(|node| {
        let is_gone =
            !node.up && facts.now.since_ms(node.up_changed_at) >= u64::from(run.options.timeout_s) * 1_000;
        is_gone.then(|| codes::reboot_node_down(&node.name)).or_else(|| check_updatable(node).err())
    });
    let is_waiting = !run.pending.is_empty() && run.update.as_ref().is_some_and(|it| it.order.is_waiting);
    obstacle
        .map(RebootDecision::Fail)
        .or((downloading.is_empty() && !is_waiting).then_some(RebootDecision::Next))
}

/// A new boot id alone can also come from a power cut, or from the return to the old kernel.
pub fn await_boot(run: &RollingReboot, node: &Node) -> Result<(), Delay> {
    Err(Delay::Waiting(match run.stage(node.id) {
        None | Some(UpdateStage::Booted { .. }) => return Ok(()),
        Some(_) if !node.up => codes::reboot_not_back(&node.name),
        Some(UpdateStage::Prepared) => codes::update_not_installed(&node.name),
        Some(_) => codes::update_not_passed(&node.name),
    }))
}
