//! Requests drains and maintenance. The leader's drain controller carries them out.

use holm_api::{BeginMaintenance, Code, DrainNode};
use holm_model::access::AccessRole;
use holm_model::command::{DrainRequest, SetNodeDrain, SetNodeMaintenance, WorkflowChange};
use holm_model::reply::Kind;
use holm_model::switch_off::may_run;
use holm_model::version::Feature;
use holm_model::vm::{Availability, Vm};
use holm_model::{Command, State as Model, limits, node};
use holm_node_base::app::App;
use holm_sched::migrating_drain::{always_leaves, keeps_data};

use super::find;
use crate::placement::trial_state::state_after;
use crate::vms::migrate::check_version;
use crate::vms::power::check_stop_timeout;
use crate::{Accepted, Basis, Failure, Intent, Result, Snapshot, perform, vm_name};

/// Number of VMs that a refusal names; more would hide the rest of the sentence.
const NAMES_MAX: usize = 8;
const FIRST_RELEASE_THAT_KEEPS_DISKS: &str = "0.8.0";

/// Begins a drain, or changes the given fields of the current one.
pub async fn begin(app: &App, intent: &Intent, name: &str, body: &DrainNode) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    check_stop_timeout(body.timeout_s)?;
    perform(&app.raft, intent, Basis::Fresh, |state| command(state, intent, name, body)).await
}

/// Returns the current state, and the state that [`begin`] would produce.
pub async fn simulate(app: &App, intent: &Intent, name: &str, body: &DrainNode) -> Result<(Snapshot, Model)> {
    intent.require(AccessRole::Administrator)?;
    check_stop_timeout(body.timeout_s)?;
    let snapshot = Snapshot::take(&app.raft, holm_api::Consistency::Linearizable).await?;
    let (after, _) =
        state_after(snapshot.state(), intent.actor(), command(snapshot.state(), intent, name, body)?)?;
    Ok((snapshot, after))
}

fn command(state: &Model, intent: &Intent, name: &str, body: &DrainNode) -> Result<Command> {
    let node = find(state, name)?;
    let drain = Some(request(state, node, body)?);
    Ok(Command::SetNodeDrain(SetNodeDrain { node: node.id, drain, expected: intent.expected }))
}

/// Cancels a drain. The node stays cordoned.
pub async fn cancel(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    perform(&app.raft, intent, Basis::of(Kind::Node, name), |state| {
        Ok(Command::SetNodeDrain(SetNodeDrain {
            node: find(state, name)?.id,
            drain: None,
            expected: intent.expected,
        }))
    })
    .await
}

/// Drains a node, and exempts it from fencing until the maintenance ends.
pub async fn begin_maintenance(
    app: &App,
    intent: &Intent,
    name: &str,
    body: &BeginMaintenance,
) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    check_stop_timeout(body.timeout_s)?;
    if let Some(reason) = &body.reason {
        limits::text("reason", reason, limits::MESSAGE_MAX)?;
    }
    let drain = body.drain();
    let command = |state: &Model| {
        let node = find(state, name)?;
        Ok(Command::SetNodeMaintenance(SetNodeMaintenance {
            node: node.id,
            on: true,
            reason: body.reason.clone(),
            drain: Some(request(state, node, &drain)?),
            expected: intent.expected,
        }))
    };
    perform(&app.raft, intent, Basis::Fresh, command).await
}

pub async fn end_maintenance(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    perform(&app.raft, intent, Basis::of(Kind::Node, name), |state| {
        let (node, expected) = (find(state, name)?.id, intent.expected);
        Ok(Command::SetNodeMaintenance(SetNodeMaintenance {
            node,
            on: false,
            reason: None,
            drain: None,
            expected,
        }))
    })
    .await
}

/// Ends any maintenance, and begins the return of the VMs that the latest drain has moved.
pub async fn return_vms(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    perform(&app.raft, intent, Basis::Fresh, |state| {
        let node = find(state, name)?;
        if !state.supports(Feature::Workflows) {
            let detail = "a cluster before version 8 has no record of the VMs that could return";
            let hint = format!(
                "run `holm node maintenance {0} off`, and then `holm vm migrate VM --node {0}`",
                node.name
            );
            return Err(Failure::new(Code::WrongState, detail).hint(hint));
        }
        Ok(Command::ChangeWorkflow(WorkflowChange::BeginReturn(node.id)))
    })
    .await
}

/// Builds the request. Fields that are left out stay as the present drain has them. Stopping pinned VMs is never a
/// default, and neither is leaving them on a machine that somebody wants to switch off. Apply cannot tell that a copied field is
/// outdated, so `state` must be [`Basis::Fresh`].
fn request(state: &Model, node: &node::Node, body: &DrainNode) -> Result<DrainRequest> {
    let stop_timeout_s = body.timeout_s.or(node.drain.map(|drain| drain.stop_timeout_s));
    let migration = migration(node, body)?;
    if migration.is_some() {
        check_version(state)?;
    } else {
        check_leaders_keep_disks(state, node)?;
    }
    // The choice for pinned VMs means something else in a drain that migrates, so it is not carried over to the other kind.
    let same_kind = node.drain.filter(|drain| drain.migration.is_some() == migration.is_some());
    let pinned = match body.pinned.or(same_kind.map(|drain| drain.pinned)) {
        Some(pinned) => pinned,
        None if migration.is_some() => node::DrainPinned::Keep,
        None => {
            let there = state.vms_on(node.id).filter(|vm| is_pinned(vm) && may_run(vm));
            let names: Vec<String> = there.map(|vm| vm_name(state, vm.id)).collect();
            if !names.is_empty() {
                return Err(missing_pinned(node, &names));
            }
            node::DrainPinned::Keep
        }
    };
    let stop_timeout_s = stop_timeout_s
        .unwrap_or_else(|| holm_model::guests::longest_stop_timeout_s(state, state.vms_on(node.id)));
    Ok(DrainRequest { stop_timeout_s, pinned, migration })
}

/// Any member can become the leader, and one of an earlier release would move failover VMs without their disks.
fn check_leaders_keep_disks(state: &Model, node: &node::Node) -> Result<()> {
    let is_earlier = |member: &&node::Node| {
        let release = member.report.as_ref().map(|report| node::version_number(&report.version));
        release < Some(node::version_number(FIRST_RELEASE_THAT_KEEPS_DISKS))
    };
    let earlier = state.nodes.values().find(is_earlier).filter(|_| !state.supports(Feature::KeptDisks));
    let at_risk = state.vms_on(node.id).find(|vm| always_leaves(vm) && !keeps_data(state, vm));
    let Some((earlier, vm)) = earlier.zip(at_risk) else { return Ok(()) };
    let detail = format!(
        "node `{}` runs a release before {FIRST_RELEASE_THAT_KEEPS_DISKS}, whose drain could move VM `{}` without its disks",
        earlier.name,
        vm_name(state, vm.id)
    );
    Err(Failure::new(Code::WrongState, detail).hint("upgrade all nodes first, or add --migrate"))
}

/// The options for migrations, if the drain migrates all VMs.
fn migration(node: &node::Node, body: &DrainNode) -> Result<Option<node::DrainMigration>> {
    let present = node.drain.and_then(|drain| drain.migration);
    if !body.migrate.unwrap_or(present.is_some()) {
        let given =
            [("allow_cold", body.allow_cold == Some(true)), ("max_pause_ms", body.max_pause_ms.is_some())];
        return match given.into_iter().find(|(_, is_given)| *is_given) {
            Some((field, _)) => Err(Failure::invalid(field, "can be used only with `migrate`")),
            None => Ok(None),
        };
    }
    let present = present.unwrap_or_default();
    Ok(Some(node::DrainMigration {
        allows_cold: body.allow_cold.unwrap_or(present.allows_cold),
        has_fallback: body.pinned.is_some() || present.has_fallback,
        max_pause_ms: body.max_pause_ms.or(present.max_pause_ms),
        ..Default::default()
    }))
}

fn is_pinned(vm: &Vm) -> bool {
    vm.spec.availability == Availability::Pinned
}

fn missing_pinned(node: &node::Node, names: &[String]) -> Failure {
    let more = if names.len() > NAMES_MAX {
        format!(" and {} more", names.len() - NAMES_MAX)
    } else {
        String::new()
    };
    let listed = names[..names.len().min(NAMES_MAX)].join(", ");
    let verb = if names.len() == 1 { "runs" } else { "run" };
    let detail = format!(
        "is required, because {listed}{more} {verb} on {} and cannot move to another node",
        node.name
    );
    Failure::missing("pinned", detail).hint(
        "`stop` shuts the VMs down, and starts them when the node is uncordoned. `keep` leaves them running, so \
         you cannot switch the machine off. With `migrate`, pinned VMs move to other nodes with their disks",
    )
}
