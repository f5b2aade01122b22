//! Tries the steps of an undo on a copy of the state, so that it is refused before its first change.

use std::collections::BTreeMap;
use std::sync::Arc;

use holm_api::site::{ApplySite, SitePlan, label};
use holm_api::{Code, MigrateVm};
use holm_model::command::RestoreTrash;
use holm_model::trash::Stage;
use holm_model::vm::VmStatus;
use holm_model::{Command, State};
use holm_node_base::app::Shared;
use holm_node_cells::exchange::UndoQuery;
use holm_site_file::reverse::{Trashed, UndoStep};
use holm_site_file::{Site, Step, VmStep, Work};
use parking_lot::Mutex;

use super::journal::taken_from;
use super::present::reversal;
use crate::admission::perform_admitted;
use crate::sites::newer_disks;
use crate::sites::order::{Order, UndoOrder};
use crate::sites::rehearsal::rehearse;
use crate::sites::step::is_busy;
use crate::vms::migrate;
use crate::{Basis, Failure, Intent, Project, READ_TIMEOUT, Rehearsal, Result, images, node_name};

/// The cell's response to its top's request for the plan of an undo.
pub async fn plan(app: &Shared, intent: &Intent, query: &UndoQuery) -> Result<SitePlan> {
    holm_node_base::audit::notes::dry_run();
    let (published, project) = (app.raft.read(READ_TIMEOUT).await?, &intent.project);
    let order = Order { approved_at: query.approved_at.clone(), ..Order::of(intent, &ApplySite::default()) };
    let site = query.site.as_str();
    match super::order::order(
        &published.state,
        project,
        site,
        query.accepts_data_loss,
        &query.of_missed_rollout,
    ) {
        Ok(undo) => Box::pin(assess(app, &published.state, &order, project, site, &undo)).await,
        Err(failure) => Ok(SitePlan { obstacles: vec![failure.with_hint()], ..empty_plan(project, site) }),
    }
}

pub async fn assess(
    app: &Shared,
    state: &State,
    order: &Order,
    project: &Project,
    site: &str,
    undo: &UndoOrder,
) -> Result<SitePlan> {
    let reversal = reversal(state, project, site, undo)?;
    let mut obstacles = newer_disks::obstacles(state, project.name(), &reversal.changes, order, true);
    obstacles.extend(reversal.refusals(undo.accepts_data_loss));
    if reversal.obstacles.is_empty() {
        for (key, failure) in Box::pin(try_steps(app, state, order, project, &reversal.steps)).await? {
            obstacles.push(format!(
                "the change of {} cannot be undone: {}",
                label(&key),
                failure.with_hint()
            ));
        }
    }
    let losses = reversal.losses.into_iter().filter(|_| undo.accepts_data_loss);
    let renamed = taken_from(state, project, site)
        .map(|from| format!("the records that the rollout has taken over return to site file {from}"));
    let mut warnings: Vec<String> = losses.chain(renamed).chain(reversal.warnings).collect();
    // Images arrive before the first step, so only their ownership shows that they came with the rollout.
    for (key, owned) in &reversal.owned {
        if owned.is_none() && key.starts_with("images/") {
            warnings.push(format!("{} stays in the cell, because an undo deletes no images", label(key)));
        }
    }
    Ok(SitePlan { changes: reversal.changes, obstacles, warnings, ..empty_plan(project, site) })
}

/// The command for a step that creates a VM or replaces its image. A new VM stays off until it has all its settings again.
pub fn restore_command(state: &State, project: &Project, step: &Step, trashed: Trashed) -> Result<Command> {
    let former = state.trash.get(&trashed.item).and_then(|item| item.vm.as_ref());
    let lacks_image = former.is_some_and(|vm| !state.images.contains_key(&vm.spec.image));
    let (replaces, image) = match &step.work {
        Work::Vm(VmStep::Create(vm)) if lacks_image => {
            (false, Some(images::find_for_vm(state, project.name(), "image", &vm.image)?.id))
        }
        work => (matches!(work, Work::Vm(VmStep::UpdateImage(_))), None),
    };
    let created = match &step.work {
        Work::Vm(VmStep::Create(vm)) => former.zip(Some(vm)),
        _ => None,
    };
    let if_deleted = |field: &str, own: Option<holm_model::ImageId>, named: Option<&String>| {
        let named = named.filter(|_| own.is_some_and(|own| !state.images.contains_key(&own)));
        named.map(|name| images::find_for_vm(state, project.name(), field, name).map(|image| image.id))
    };
    let kernel = created.and_then(|(was, vm)| if_deleted("kernel", was.spec.kernel, vm.kernel.as_ref()));
    let initramfs =
        created.and_then(|(was, vm)| if_deleted("initramfs", was.spec.initramfs, vm.initramfs.as_ref()));
    Ok(Command::RestoreTrash(RestoreTrash {
        is_reserved: false,
        kernel: kernel.transpose()?,
        initramfs: initramfs.transpose()?,
        item: trashed.item,
        name: None,
        replaces,
        off: !replaces,
        image,
        admitted: None,
    }))
}

/// The request that brings the VM `name` to the node of its earlier disk, unless it is there.
pub async fn migration(
    app: &Shared,
    intent: &Intent,
    state: &State,
    name: &str,
    trashed: Trashed,
) -> Result<Option<MigrateVm>> {
    if intent.project.find_vm(state, name)?.claim.as_ref().is_none_or(|claim| claim.node == trashed.node) {
        return Ok(None);
    }
    // The guest is about to lose its root disk, so it need not keep running.
    let node = node_name(state, trashed.node);
    let body = MigrateVm { node: Some(node.clone()), cold: true, ..MigrateVm::default() };
    let (_, plan) = Box::pin(migrate::dry_run(app, intent, name, &body)).await?;
    if plan.to.is_none() {
        let detail = format!("its earlier root disk is on node `{node}`, to which it cannot migrate");
        let hint = format!("run `holm vm migrate {name} --node {node} --cold --dry-run` in the cell");
        return Err(Failure::new(Code::WrongState, detail).hint(hint));
    }
    Ok(Some(body))
}

fn empty_plan(project: &Project, site: &str) -> SitePlan {
    SitePlan {
        name: site.to_owned(),
        project: project.name().to_owned(),
        survives_node_loss_now: true,
        ..SitePlan::default()
    }
}

/// Returns the first refusal of each record.
async fn try_steps(
    app: &Shared,
    state: &State,
    order: &Order,
    project: &Project,
    steps: &[UndoStep],
) -> Result<BTreeMap<String, Failure>> {
    let (mut now, mut refusals, file) = (Box::new(state.clone()), BTreeMap::new(), Site::default());
    for UndoStep { step, trashed, .. } in steps {
        let one = std::slice::from_ref(step);
        let (after, mut refused) = Box::pin(rehearse(app, &now, order, project, &file, one, false)).await?;
        let (mut after, mut refusal) = (Box::new(after), refused.remove(&step.record));
        let is_unsteady = state
            .find_vm(project.name(), step.name())
            .is_some_and(|vm| vm.status == VmStatus::Error || is_busy(vm));
        match (&step.work, *trashed) {
            // The real step first stops such a VM, or waits for it.
            (Work::Vm(VmStep::UpdateImage(_)), Some(_)) if is_unsteady => refusal = None,
            (_, None) => {}
            _ if refusal.is_some() => {}
            // The creation has shown that the volumes, addresses and ports are free. The restore also needs a certain node.
            (Work::Vm(VmStep::Create(_)), Some(trashed)) => {
                let copy: Rehearsal = Arc::new(Mutex::new(State::clone(&now)));
                if let Some(item) = copy.lock().trash.get_mut(&trashed.item) {
                    item.stage = Stage::Stored;
                }
                let mut intent = order.intent(project);
                intent.rehearsal = Some(copy.clone());
                let build = |state: &State| restore_command(state, project, step, trashed);
                refusal = Box::pin(perform_admitted(app, &intent, Basis::Local, &build)).await.err();
                *after = copy.lock().clone();
            }
            _ if is_unsteady => {}
            (_, Some(trashed)) => {
                refusal = migration(app, &order.intent(project), state, step.name(), trashed).await.err()
            }
        }
        if let Some(failure) = refusal {
            refusals.entry(step.record.clone()).or_insert(failure);
        }
        now = after;
    }
    Ok(refusals)
}
