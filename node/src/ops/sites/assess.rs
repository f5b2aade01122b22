//! Plans a file against the state, and tries the steps on a copy of it. The refusals are therefore those of the real requests.

use std::collections::BTreeMap;
use std::sync::Arc;

use holm_api::site::{Action, Effect, SiteChange, SitePlan};
use holm_api::{Code, CreateVm};
use holm_model::command::{ReleaseCause, Released};
use holm_model::policy::NPlusOne;
use holm_model::vm::VmStatus;
use holm_model::{Command, State, VmId};
use holm_site_file::{Plan, Record, Site, Step, VmStep, Work};
use holm_wording::Worded;
use parking_lot::Mutex;

use super::canonical::{canonical, in_file_terms};
use super::missing_images::{download_of, expected_image};
use super::order::Order;
use super::{live, step};
use crate::app::Shared;
use crate::ops::{Basis, Intent, Project, Rehearsal, Result, perform, run_blocking};

const ADOPTED_NAMES_MAX: usize = 20;

/// The plan, and the file in its canonical form.
pub async fn compare(
    state: &State,
    order: &Order,
    project: &Project,
    mut site: Site,
) -> Result<(Plan, Site)> {
    project.known(state)?;
    let (state, project, images) = (state.clone(), project.clone(), order.images.clone());
    let (options, is_from_top) = (order.request.options, order.is_from_top);
    let planned = run_blocking(move || {
        canonical(&state, project.name(), &mut site, &images)?;
        let owned = state
            .fleet
            .site(project.name(), &site.name)
            .map(|it| it.owned.clone().into_iter().collect())
            .unwrap_or_default();
        // An undo needs the earlier images, and the cell evicts unused ones by itself.
        let plan = holm_site_file::plan(
            &site,
            &live::records(&state, &project, &site.name),
            &owned,
            options,
            is_from_top,
        );
        Ok((plan, site))
    });
    planned.await?
}

/// An image that the cluster can download counts as present. With `expects_imports`, every image with a source does, because a client can
/// import it before it applies the file.
pub async fn assess(
    app: &Shared,
    state: &State,
    order: &Order,
    project: &Project,
    site: Site,
    expects_imports: bool,
) -> Result<SitePlan> {
    let (Plan { mut changes, steps, adopted, mut warnings, .. }, site) =
        compare(state, order, project, site).await?;
    let copy: Rehearsal = Arc::new(Mutex::new(state.clone()));
    let mut problems = BTreeMap::new();
    // These steps end, and free their records, only when a node has done its part.
    let frees_later = steps.iter().any(|it| {
        matches!(
            it.work,
            Work::Vm(VmStep::DetachVolume(_) | VmStep::DetachInterface(_) | VmStep::UpdateImage(_))
        )
    });
    for step in &steps {
        let mut intent = order.intent(project);
        intent.rehearsal = Some(copy.clone());
        let Err(failure) = Box::pin(try_step(app, &intent, order, step, expects_imports)).await else {
            continue;
        };
        let is_later = step::may_pass(&copy.lock(), project.name(), step, &failure)
            && failure.code != Code::NameTaken
            || frees_later && failure.code == Code::InUse
            || matches!(step.work, Work::Vm(VmStep::Readdress(_))) && failure.code == Code::WrongState;
        let failure = match &step.work {
            // The later steps and the forecast need the VM, so it is tried without the things that are still taken.
            Work::Vm(VmStep::Create(vm)) if is_later => {
                let vm = CreateVm { volumes: Vec::new(), publish: Vec::new(), ..(**vm).clone() };
                let bare = Step { work: Work::Vm(VmStep::Create(Box::new(vm))), ..step.clone() };
                Box::pin(try_step(app, &intent, order, &bare, expects_imports)).await.err()
            }
            _ => (!is_later).then_some(failure),
        };
        if let Some(failure) = failure {
            let is_capacity = matches!(failure.code, Code::LimitReached | Code::QuotaExceeded);
            let hint = failure
                .hint
                .as_ref()
                .filter(|_| !is_capacity)
                .map(|hint| format!(". Next step: {hint}"))
                .unwrap_or_default();
            let effect = if is_capacity { Effect::DoesNotFit } else { Effect::Refused };
            problems.entry(step.record.clone()).or_insert((effect, in_file_terms(&failure) + &hint));
        }
    }
    let after = copy.lock().clone();
    problems.extend(unreachable_guests(&after, project.name(), &site, &changes));
    let (mut node_loss, mut survives_node_loss_now) = (Vec::new(), true);
    if steps.iter().any(|step| matches!(step.work, Work::Vm(_))) {
        let created = steps.iter().filter(|step| matches!(step.work, Work::Vm(VmStep::Create(_))));
        let created = created.filter_map(|step| Some(after.find_vm(project.name(), step.name())?.id));
        // After a refusal, the name still belongs to an earlier VM.
        let created: Vec<VmId> = created.filter(|id| !state.vms.contains_key(id)).collect();
        let before = state.clone();
        let outlook = run_blocking(move || outlook(&before, &after, &created)).await?;
        (node_loss, survives_node_loss_now) = (outlook.node_loss, outlook.survives_now);
        problems.extend(
            outlook.unplaced.into_iter().map(|(vm, why)| (format!("vms/{vm}"), (Effect::DoesNotFit, why))),
        );
    }
    mark(&mut changes, problems);
    let mut obstacles: Vec<String> =
        changes.iter().filter_map(|change| change.obstacle(order.request.options)).collect();
    if survives_node_loss_now && !node_loss.is_empty() && state.scheduler.n_plus_one == NPlusOne::Refuse {
        obstacles.push(format!("the cluster could no longer lose any one node: {}", node_loss.join("; ")));
    }
    warnings.extend(changes.iter().filter(|it| it.action == Action::Keep).map(kept_edit));
    if !adopted.is_empty() {
        let more = if adopted.len() > ADOPTED_NAMES_MAX { ", and others" } else { "" };
        let names = adopted[..adopted.len().min(ADOPTED_NAMES_MAX)].join(", ");
        warnings.push(format!(
            "site file {} adopts these existing records, so a later --prune can delete them: {names}{more}",
            site.name
        ));
    }
    let project = project.name().to_owned();
    Ok(SitePlan {
        name: site.name,
        project,
        changes,
        adopted: adopted.len(),
        obstacles,
        node_loss,
        survives_node_loss_now,
        warnings,
    })
}

pub fn kept_edit(change: &SiteChange) -> String {
    match (&change.setting, &change.from) {
        (None, _) => {
            format!("{} was deleted or renamed in the cluster, and is not created again", change.subject())
        }
        (_, Some(value)) => format!("{} keeps its local value {value}", change.subject()),
        (_, None) => format!("{} keeps its local value", change.subject()),
    }
}

async fn try_step(
    app: &Shared,
    intent: &Intent,
    order: &Order,
    step: &Step,
    expects_imports: bool,
) -> Result<()> {
    let rehearsed = || intent.rehearsal.as_ref().expect("the intent is a rehearsal").lock().clone();
    let state = rehearsed();
    let write = |command: Command| perform(&app.raft, intent, Basis::Local, move |_| Ok(command.clone()));
    if let Work::ImportImage(image) = &step.work
        && let Some(create) =
            expected_image(app, order, image, expects_imports || download_of(order, image)?.is_some())
    {
        return write(Command::CreateImage(create)).await.map(drop);
    }
    let held =
        state.find_vm(intent.project.name(), step.name()).and_then(|vm| Some((vm, vm.claim.as_ref()?)));
    let Some((vm, claim)) = held else { return step::make(app, intent, &state, step).await.map(drop) };
    let release = Command::Released(Released {
        node: claim.node,
        vm: vm.id,
        epoch: claim.epoch,
        cause: ReleaseCause::Deleted,
    });
    let is_leaving =
        vm.status == VmStatus::Deleting && state.nodes.get(&claim.node).is_some_and(|node| node.up);
    // The real step waits until the node has deleted the earlier VM of this name.
    if is_leaving && matches!(step.work, Work::Vm(VmStep::Create(_))) {
        write(release.clone()).await?;
    }
    step::make(app, intent, &rehearsed(), step).await?;
    if step.work == Work::Vm(VmStep::Delete) {
        write(release).await?;
    }
    Ok(())
}

/// A readiness check that can never pass would undo every update.
fn unreachable_guests(
    state: &State,
    project: &str,
    site: &Site,
    changes: &[SiteChange],
) -> Vec<(String, (Effect, String))> {
    let why = "its readiness check needs an interface whose address Holm assigns";
    let lacks_address = |name: &str| {
        state
            .find_vm(project, name)
            .is_some_and(|vm| state.ports_of(vm.id).iter().all(|port| port.ip.is_none()))
    };
    let checked = site.records.iter().filter(|it| matches!(&it.record, Record::Vm(vm) if vm.readiness.is_some() && lacks_address(&vm.request.name)));
    let keys =
        checked.map(|it| it.record.key()).filter(|key| changes.iter().any(|change| change.record == *key));
    keys.map(|key| (key, (Effect::Refused, why.to_owned()))).collect()
}

struct Outlook {
    /// The names of new VMs that no node has capacity for, with the reasons.
    unplaced: Vec<(String, String)>,
    node_loss: Vec<String>,
    survives_now: bool,
}

fn outlook(before: &State, after: &State, created: &[VmId]) -> Outlook {
    let placements = if created.is_empty() { Vec::new() } else { holm_sched::forecast(after, created).vms };
    let unplaced = |(vm, placed): (VmId, std::result::Result<_, holm_sched::reasons::Reasons>)| {
        Some((after.vms[&vm].name.clone(), placed.err()?.message().worded()))
    };
    Outlook {
        unplaced: placements.into_iter().filter_map(unplaced).collect(),
        node_loss: holm_sched::n_plus_one_when_settled(after),
        survives_now: holm_sched::n_plus_one_when_settled(before).is_empty(),
    }
}

/// Gives each problem to the change of its record that is most likely the cause.
fn mark(changes: &mut [SiteChange], mut problems: BTreeMap<String, (Effect, String)>) {
    changes
        .iter()
        .filter(|change| change.reason.is_some())
        .for_each(|change| drop(problems.remove(&change.record)));
    for is_last_resort in [false, true] {
        for change in changes.iter_mut().filter(|change| change.action != Action::Keep) {
            let setting = change.setting.as_deref().unwrap_or_default();
            let is_cause = |(effect, why): &(Effect, String)| match effect {
                Effect::DoesNotFit => matches!(setting, "flavor" | "vcpus" | "memory" | "disk"),
                _ => why.starts_with(setting.rsplit('.').next().unwrap_or_default()),
            };
            if problems.get(&change.record).is_some_and(|problem| is_last_resort || is_cause(problem))
                && let Some((effect, why)) = problems.remove(&change.record)
            {
                (change.effect, change.reason) = (effect, Some(why));
            }
        }
    }
}
