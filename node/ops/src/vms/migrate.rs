//! Begins the migration of a VM to another node, and plans one in a dry run.
//!
//! The scheduler's outlook checks the request first, with the filters, the obstacles to a live migration and the N+1 policy. An
//! impossible migration therefore never becomes an operation. The leader repeats these checks when it reserves the destination.

mod plan;
pub mod space;

use holm_api::{Code, Consistency, MigrateVm, MigrationObstacle, MigrationPlan};
use holm_model::access::AccessRole;
use holm_model::actions::{self, VmAction};
use holm_model::command::BeginMigration;
use holm_model::node::Node;
use holm_model::operation::{DEFAULT_MAX_PAUSE_MS, MigrationRequest};
use holm_model::reply::Kind;
use holm_model::version::Feature;
use holm_model::vm::Vm;
use holm_model::{Command, State};
use holm_node_base::app::App;

use self::plan::Assessment;
use super::disk_cost;
use crate::placement::trial_state::state_after;
use crate::{
    Accepted, Basis, Failure, Intent, Project, Result, Snapshot, perform, require_feature, run_blocking,
};

/// The outcome of a request to migrate a VM.
pub enum Migrated {
    Begun(Accepted),
    /// The VM is already on the requested node, according to this read.
    AlreadyThere(Snapshot, Box<MigrationPlan>),
}

/// Queues the migration of the VM `name`.
///
/// # Errors
/// `wrong_state` or `n_plus_one` with the obstacles, if no node can take the VM.
pub async fn migrate(app: &App, intent: &Intent, name: &str, body: &MigrateVm) -> Result<Migrated> {
    begin(app, intent, name, body, false).await
}

pub(super) async fn begin(
    app: &App,
    intent: &Intent,
    name: &str,
    body: &MigrateVm,
    needs_confirmation: bool,
) -> Result<Migrated> {
    intent.require(AccessRole::Operator)?;
    let read = Snapshot::take(&app.raft, Consistency::Linearizable).await?;
    // The checks would refuse a repeated request, because its VM is migrating or has arrived.
    if let Some(done) = intent.answered(read.state())? {
        return Ok(Migrated::Begun(Accepted { done, duplicate: true, published: read.published() }));
    }
    let (mut command, Assessment { plan, refusal }) = assess(&read, intent, name, body).await?;
    command.request.needs_confirmation = needs_confirmation;
    if let Some(refusal) = refusal {
        return Err(refusal);
    }
    if plan.is_already_there() {
        return Ok(Migrated::AlreadyThere(read, Box::new(plan)));
    }
    let build = |_: &State| Ok(Command::BeginMigration(command.clone()));
    perform(&app.raft, intent, Basis::Local, build).await.map(Migrated::Begun)
}

/// Plans the migration of the VM `name`. The plan has a cost only on the VM's node. See [`measuring_node`].
///
/// # Errors
/// The refusal that the request would get, unless the plan can list it as an obstacle.
pub async fn dry_run(
    app: &App,
    intent: &Intent,
    name: &str,
    body: &MigrateVm,
) -> Result<(Snapshot, MigrationPlan)> {
    intent.require(AccessRole::Operator)?;
    let read = Snapshot::take(&app.raft, Consistency::Linearizable).await?;
    let (command, Assessment { mut plan, .. }) = assess(&read, intent, name, body).await?;
    let (state, here) = (read.state(), app.raft.node_id());
    let vm = intent.project.find_vm(state, name)?;
    if !plan.is_already_there() && vm.claim.as_ref().is_some_and(|claim| claim.node == here) {
        if vm.mirror.is_some() {
            plan::add_cost_without_disks(&mut plan, vm);
        } else {
            let disks = disk_cost::measure(app, state, vm).await?;
            plan::add_cost(&mut plan, state, vm, &command.request, &disks);
            let to = plan.to.as_ref().or(plan.cold_alternative.as_ref()).and_then(|to| state.find_node(to));
            if let Some(to) = to
                && let Some(message) =
                    space::Budget::default().take(app, state, vm, disks.data_bytes, to.id).await?
            {
                let message = format!("{message}. To try another node, add --node");
                plan::refuse(&mut plan, vm, MigrationObstacle { node: Some(to.name.clone()), message });
            }
        }
    }
    Ok((read, plan))
}

/// The node that should serve a dry run, if that is another one. Only the VM's node can measure its disks.
pub fn measuring_node(app: &App, project: &Project, name: &str) -> Option<Node> {
    let local = app.raft.state();
    let state = Some(&local.state).filter(|state| state.supports(Feature::Migrations))?;
    let node = state.nodes.get(&project.find_vm(state, name).ok()?.claim.as_ref()?.node)?;
    (node.up && node.id != app.raft.node_id()).then(|| node.clone())
}

/// The plan of a migration without options. None if the VM has no node, or the cluster has no migrations yet.
pub fn explain(state: &State, project: &Project, vm: &Vm) -> Option<MigrationPlan> {
    let vm = state.supports(Feature::Migrations).then_some(vm)?;
    plan::assess(state, project, vm, &MigrationRequest::default()).map(|assessment| assessment.plan)
}

async fn assess(
    read: &Snapshot,
    intent: &Intent,
    name: &str,
    body: &MigrateVm,
) -> Result<(BeginMigration, Assessment)> {
    let (published, intent, name, body) = (read.published(), intent.clone(), name.to_owned(), body.clone());
    run_blocking(move || {
        let state = &published.state;
        check_version(state)?;
        let vm = intent.project.find_vm(state, &name)?;
        let request = request(state, &body)?;
        let command = BeginMigration { vm: vm.id, request, leadership: None, expected: intent.expected };
        // Apply checks the values and the precondition. For a wrong state, the assessment has the complete reasons.
        match state_after(state, intent.actor(), Command::BeginMigration(command.clone())) {
            Err(failure) if failure.code != Code::WrongState => return Err(failure),
            _ => actions::check(state, VmAction::Migrate, vm)?,
        }
        let assessment = plan::assess(state, &intent.project, vm, &request);
        let unplaced = || Failure::new(Code::WrongState, format!("VM `{}` is not placed on a node", vm.name));
        Ok((command, assessment.ok_or_else(unplaced)?))
    })
    .await?
}

/// Other new commands raise the cluster version. Requests that migrate VMs do not, because nodes report the facts that their
/// checks need only after that.
pub fn check_version(state: &State) -> Result<()> {
    require_feature(state, Feature::Migrations, "a migration")
}

fn request(state: &State, body: &MigrateVm) -> Result<MigrationRequest> {
    if body.cold && body.max_pause_ms.is_some() {
        return Err(Failure::invalid("max_pause_ms", "cannot be combined with a cold migration"));
    }
    let find = |name: &str| {
        let node = state.find_node(name).map(|node| node.id);
        node.ok_or_else(|| Failure::unknown_reference("node", Kind::Node, name))
    };
    Ok(MigrationRequest {
        node: body.node.as_deref().map(find).transpose()?,
        cold: body.cold,
        max_pause_ms: body.max_pause_ms.unwrap_or(DEFAULT_MAX_PAUSE_MS),
        rate_bytes_per_s: body.bandwidth_bytes_per_s,
        ..MigrationRequest::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn older_cluster_is_told_to_upgrade() {
        let refusal = check_version(&State::default()).unwrap_err();
        assert_eq!(refusal.detail, "a migration needs cluster version 6, but this cluster has version 1");
        assert!(refusal.hint.is_some_and(|hint| hint.contains("`holm cluster upgrade`")));
    }
}
