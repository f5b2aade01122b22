//! Plans a file against the state, and tries the steps on a copy of it. The refusals are therefore those of the real requests.

use std::collections::{BTreeMap, BTreeSet};

use holm_api::Code;
use holm_api::site::{Action, Effect, SiteChange, SitePlan};
use holm_model::policy::NPlusOne;
use holm_model::version::Feature;
use holm_model::{State, VmId};
use holm_node_base::app::Shared;
use holm_site_file::{Plan, Record, Site, VmStep, Work};
use holm_wording::Worded;

use super::canonical::{canonical, in_file_terms};
use super::order::Order;
use super::rehearsal::rehearse;
use super::{cautions, config, live, newer_disks, restored_volumes, succession};
use crate::vms::readiness;
use crate::{Failure, Project, Result, run_blocking};

/// The plan, and the file in its canonical form.
pub fn planned(state: &State, order: &Order, project: &Project, file: Site) -> Result<(Plan, Site)> {
    project.known(state)?;
    let (mut state, mut site, options) = (state.clone(), file.clone(), order.request.options);
    config::check_access(&state, &order.caller(), project.name(), &site, config::records(&state, project))?;
    canonical(&state, project.name(), &mut site, &order.images)?;
    let mut owned = succession::take_ownership(&mut state, project.name(), &site)?;
    let kept = restored_volumes::follow(&state, project.name(), &mut site, &mut owned);
    let live = live::records(&state, project, &site.name);
    if let Some(record) = state.fleet.site(project.name(), &site.name) {
        holm_site_file::claim_unrecorded(&mut owned, &live, |vm| {
            super::undo::journal::is_created_by_top(&state, record, vm)
        });
    }
    // An undo needs the earlier images, and the cell evicts unused ones by itself.
    let mut plan = holm_site_file::plan(&storable(&state, &site), &live, &owned, options, order.is_from_top);
    config::keep_ownership(&order.caller(), &mut plan, owned);
    plan.approve(&order.approvals, &file);
    plan.warnings.extend(kept);
    plan.warnings.extend(succession::warnings(&state, project.name(), &site, options.prune));
    Ok((plan, site))
}

/// A file of an earlier release must not finish an upgrade. Until then, its readiness checks run only when it is applied.
fn storable(state: &State, site: &Site) -> Site {
    let mut site = site.clone();
    for declared in site.records.iter_mut().filter(|_| !state.supports(Feature::Readiness)) {
        if let Record::Vm(vm) = &mut declared.record {
            vm.readiness = None;
        }
    }
    site
}

/// Runs [`planned`] on a thread that may block.
pub async fn compare(state: &State, order: &Order, project: &Project, site: Site) -> Result<(Plan, Site)> {
    let (state, order, project) = (Box::new(state.clone()), order.clone(), project.clone());
    run_blocking(move || planned(&state, &order, &project, site)).await?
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
    let (Plan { mut changes, steps, adopted, deletes_all_vms, mut warnings, .. }, site) =
        compare(state, order, project, site).await?;
    let (after, refusals) =
        Box::pin(rehearse(app, state, order, project, &site, &steps, expects_imports)).await?;
    let mut problems: BTreeMap<String, (Effect, String)> = refusals
        .into_iter()
        .map(|(record, failure)| (record, problem(&failure, order.is_from_top)))
        .collect();
    problems.extend(unreachable_guests(&after, project.name(), &site, &changes));
    let n_plus_one = after.scheduler.n_plus_one;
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
    if order.is_from_top {
        obstacles.extend(newer_disks::obstacles(state, project.name(), &changes, order, false));
        let (refused, doubted) = newer_disks::forgotten(state, project.name(), &changes, order);
        obstacles.extend(refused);
        warnings.extend(doubted);
    }
    if survives_node_loss_now && !node_loss.is_empty() && n_plus_one == NPlusOne::Refuse {
        obstacles.push(format!("the cluster could no longer lose any one node: {}", node_loss.join("; ")));
    }
    warnings.extend(changes.iter().filter(|it| it.action == Action::Keep).map(kept_edit));
    let (wrong, untested) = Box::pin(config::test_passphrases(state, &site)).await;
    obstacles.extend(wrong);
    warnings.extend(untested);
    warnings.extend(cautions::blank_disks(state, project.name(), &changes, order.is_from_top));
    warnings.extend(cautions::screens(state, project.name(), &site));
    warnings.extend(cautions::unused_interval(state, &site));
    warnings.extend(cautions::adoptions(&site, &adopted, order.is_from_top, expects_imports));
    let project = project.name().to_owned();
    Ok(SitePlan {
        name: site.name,
        project,
        changes,
        adopted: adopted.len(),
        deletes_all_vms,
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

fn problem(failure: &Failure, is_from_top: bool) -> (Effect, String) {
    let why = in_file_terms(failure);
    match (failure.code, &failure.hint) {
        (Code::LimitReached | Code::QuotaExceeded, _) => (Effect::DoesNotFit, why),
        (Code::UnknownReference, _)
            if is_from_top && matches!(failure.field.as_deref(), Some("image" | "kernel" | "initramfs")) =>
        {
            (
                Effect::Refused,
                format!("{why}. Next step: list it under `images` in the file, so that the top sends it"),
            )
        }
        (_, Some(hint)) => (Effect::Refused, format!("{why}. Next step: {hint}")),
        (_, None) => (Effect::Refused, why),
    }
}

/// A readiness check that can never pass would undo every update.
fn unreachable_guests(
    state: &State,
    project: &str,
    site: &Site,
    changes: &[SiteChange],
) -> Vec<(String, (Effect, String))> {
    let changed: BTreeSet<&str> = changes.iter().map(|change| change.record.as_str()).collect();
    let refusal = |record: &Record| {
        let Record::Vm(vm) = record else { return None };
        let why =
            readiness::obstacle(state, state.find_vm(project, record.name())?.id, vm.readiness.as_ref()?)?;
        changed.contains(record.key().as_str()).then(|| (record.key(), (Effect::Refused, why.to_owned())))
    };
    site.records.iter().filter_map(|it| refusal(&it.record)).collect()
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
    // The reason of a live change is only a remark.
    changes
        .iter()
        .filter(|change| change.reason.is_some() && change.effect != Effect::Live)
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
