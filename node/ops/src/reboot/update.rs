//! The proof and the progress of a rolling reboot that updates its hosts.

use std::collections::BTreeSet;

use holm_api::Code;
use holm_api::text::count;
use holm_model::host_update::{HostUpdate, UpdateStage, UpdateWork};
use holm_model::node::Node;
use holm_model::rolling_reboot::{RebootStep, RollingReboot, Turn};
use holm_model::vm::VmStatus;
use holm_model::{State, Timestamp, reboot_guests};
use holm_node_cells::exchange::Evidence;
use holm_wording::Worded;

use crate::proof::{self, Guest};
use crate::{Failure, node_name};

/// The last check of a node. `guests` and `conditions` can be from before an earlier attempt, whose damage the turn takes for granted.
pub fn check(
    state: &State,
    turn: &Turn,
    guests: &BTreeSet<String>,
    conditions: &BTreeSet<String>,
) -> Result<Option<String>, String> {
    let is_damage = |name: &str| {
        turn.before.conditions.contains(name) && !conditions.contains(name) && name != "ClockJump"
    };
    if let Some((name, it)) =
        state.nodes.get(&turn.node).and_then(|node| node.conditions().find(|(name, _)| is_damage(name)))
    {
        return Err(format!(
            "the node has had the problem {name} since an earlier attempt: {}",
            it.message.worded()
        ));
    }
    let (mut turn, earlier) =
        (turn.clone(), state.vms.values().filter(|vm| guests.contains(&vm.id.to_string())));
    turn.guests
        .extend(earlier.filter(|vm| vm.status == VmStatus::Error || vm.is_on()).map(|vm| (vm.id, true)));
    check_guests(state, &turn)
}

/// A shutdown would interrupt dpkg. Only a low battery may do that.
pub fn refuse_during_installation(state: &State, now: Timestamp) -> crate::Result<()> {
    let installs = |node: &&Node| {
        node.up
            && state.reboot.as_deref().is_some_and(|run| run.stage(node.id) == Some(UpdateStage::Prepared))
    };
    let Some(node) = state.node_about_to_reboot(now).filter(installs) else { return Ok(()) };
    Err(Failure::new(Code::WrongState, format!("node `{}` is installing updates", node.name))
        .hint("try again when `holm cluster reboot --status` shows that the installation has ended"))
}

/// Applies the rule that proves a release to the guests of the turn. Returns a reason to wait.
fn check_guests(state: &State, turn: &Turn) -> Result<Option<String>, String> {
    let awaited = reboot_guests::awaited(state, turn).map_err(|failure| failure.worded())?;
    let vms =
        turn.guests.iter().filter(|(_, was_healthy)| **was_healthy).filter_map(|(id, _)| state.vms.get(id));
    let vms = vms.filter(|vm| {
        !matches!(vm.status, VmStatus::Deleting | VmStatus::Paused) && proof::is_meant_to_run(state, vm)
    });
    let guests =
        Vec::from_iter(vms.map(|vm| Guest { vm, has_restarted: proof::has_crashed(state, vm, turn.since) }));
    Ok(match proof::of_guests(state, &guests, Some(turn.since))? {
        Some(Evidence::Pending(reason)) => Some(reason),
        _ => awaited.map(|it| it.worded()),
    })
}

/// Why the cluster has not approved the node yet.
pub fn awaited(state: &State, turn: &Turn) -> String {
    let mut conditions = state.nodes.get(&turn.node).into_iter().flat_map(|node| node.conditions());
    match (
        conditions.find(|(name, _)| !turn.before.conditions.contains(*name)),
        reboot_guests::awaited(state, turn),
    ) {
        (Some((name, condition)), _) => {
            format!("the node has the new problem {name}: {}", condition.message.worded())
        }
        (None, Ok(Some(guest)) | Err(guest)) => guest.worded(),
        (None, Ok(None)) => {
            "its guests or their copies have not returned. If they need longer, raise --node-timeout"
                .to_owned()
        }
    }
}

pub fn describe(work: &UpdateWork) -> String {
    let packages = match work.packages {
        _ if !work.needs_turn => return "nothing to install".to_owned(),
        Some(packages) => count(packages as usize, "package"),
        None => "its own update command".to_owned(),
    };
    work.kernel.iter().fold(packages, |text, kernel| format!("{text} and kernel {kernel}"))
}

pub fn omissions(state: &State, update: &HostUpdate) -> Vec<String> {
    let nodes = update.nodes.iter();
    nodes
        .flat_map(|(id, it)| {
            it.work.omissions.iter().map(|text| format!("on node `{}`, {text}", node_name(state, *id)))
        })
        .collect()
}

pub fn result(state: &State, update: &HostUpdate) -> String {
    let nodes = update.nodes.iter().map(|(id, it)| match it.work.needs_turn {
        true => format!("updated {} with {}", node_name(state, *id), describe(&it.work)),
        false => format!("{} had nothing to install", node_name(state, *id)),
    });
    let has_omissions = update.nodes.values().any(|it| !it.work.omissions.is_empty());
    Vec::from_iter(nodes).join(", ") + if has_omissions { ", but some updates were left out" } else { "" }
}

/// None if the step is that of a plain reboot.
pub fn activity(state: &State, run: &RollingReboot) -> Option<String> {
    let update = run.update.as_ref()?;
    let Some(turn) = &run.turn else {
        let names = Vec::from_iter(run.downloading().map(|id| node_name(state, id)));
        let window = if state.fleet.link.window.is_some() { ", within the window of the link" } else { "" };
        return match names.is_empty() {
            true => update
                .order
                .is_waiting
                .then(|| "the updates are downloaded, and wait for the rollout's window".to_owned()),
            false => Some(format!("downloading the updates of {}{window}", names.join(", "))),
        };
    };
    let own = update.nodes.get(&turn.node)?;
    let text = match (turn.step, own.stage) {
        (RebootStep::Rebooting, UpdateStage::Prepared) => format!("installing {}", describe(&own.work)),
        (_, UpdateStage::Rejected) => {
            format!("returning to the old kernel: {}", own.reason.as_ref()?.worded())
        }
        (RebootStep::Returning, UpdateStage::Booted { .. }) => "checking its guests".to_owned(),
        (_, UpdateStage::Approved) => "making the last checks".to_owned(),
        _ => return None,
    };
    Some(format!("{}: {text}", node_name(state, turn.node)))
}
