//! Decides whether a cell's success is evidence for the later waves: the changed VMs must still exist, run and be ready.
//!
//! An error of these functions is the message with which the cell fails.

use std::collections::{BTreeMap, BTreeSet};

use holm_model::site::{Assignment, Baseline, Readiness, Site, Undo, Watched};
use holm_model::vm::{TaskState, Vm, VmStatus, WantPower};
use holm_model::{State, VmId};
use holm_node_cells::exchange::Evidence;
use holm_site_file::reverse::is_overridden;
use holm_site_file::{Record, Step, VmStep, Work, has_local_image};

use super::live;
use crate::Project;
use crate::proof::{self, Guest, is_meant_to_run, new_fault, no_longer_runs};

/// Whether the step changes a VM in a way that only a running guest can prove.
pub fn affects_guest(step: &Step) -> bool {
    match &step.work {
        Work::Vm(VmStep::Protect(_) | VmStep::Delete | VmStep::SetSnapshotSchedule(_)) => false,
        Work::Vm(VmStep::Patch(patch)) => {
            patch.copies.is_some()
                || patch.screen.is_some()
                || !patch.add_usb.is_empty()
                || patch.readiness.as_ref().is_some_and(|it| *it != Readiness::default())
        }
        work => matches!(work, Work::Vm(_)),
    }
}

/// The assignment, if the present application records its changed VMs.
fn watching(site: &Site) -> Option<&Assignment> {
    site.assignment.as_ref().filter(|it| site.application.is_from_top && matches!(it.undo, Undo::Journal(_)))
}

/// The VMs to watch before `steps` are made. They include those that an earlier application has left unverified.
pub fn before_changes(
    state: &State,
    site: &Site,
    file: &holm_site_file::Site,
    steps: &[Step],
) -> Vec<(String, Watched)> {
    let Some(own) = watching(site) else { return Vec::new() };
    let changing: BTreeSet<&str> = steps.iter().filter(|it| affects_guest(it)).map(Step::name).collect();
    let created: BTreeMap<&str, bool> = steps
        .iter()
        .filter_map(|step| match &step.work {
            Work::Vm(VmStep::Create(vm)) => Some((step.name(), !vm.off)),
            _ => None,
        })
        .collect();
    let mut watched = Vec::new();
    for declared in &file.records {
        let Record::Vm(wanted) = &declared.record else { continue };
        let name = wanted.request.name.as_str();
        if (changing.contains(name) || site.unverified.contains(name)) && !own.watched.contains_key(name) {
            let is_on = state.find_vm(&site.project, name).is_some_and(|vm| is_meant_to_run(state, vm));
            let is_on = created.get(name).copied().unwrap_or(is_on);
            watched.push((
                name.to_owned(),
                Watched { is_on, readiness: wanted.readiness.clone(), baseline: None },
            ));
        }
    }
    watched
}

/// The watched VMs with their baselines, to record just before the success.
pub fn after_changes(state: &State, site: &Site) -> Vec<(String, Watched)> {
    let with_baseline = |(name, watched): (&String, &Watched)| {
        let vm = state.find_vm(&site.project, name)?;
        let baseline = Some(Baseline { vm: vm.id, run: vm.power.run, restarts: vm.recovery.restarts });
        Some((name.clone(), Watched { baseline, ..watched.clone() }))
    };
    watching(site).into_iter().flat_map(|own| own.watched.iter()).filter_map(with_baseline).collect()
}

/// Whether a VM that is off now was running during the application, so that its readiness check must not be skipped.
pub fn has_run(site: &Site, vm: &Vm) -> bool {
    watching(site).and_then(|own| own.watched.get(&vm.name)).is_some_and(|it| it.is_on)
        || vm.fault.as_ref().is_some_and(|fault| fault.at >= site.application.requested_at)
}

/// Checks that no VM of the file, changed or not, has failed since the application ended.
pub fn check_faults(state: &State, site: &Site) -> Result<(), String> {
    owned_vms(state, site)
        .into_iter()
        .flatten()
        .try_for_each(|vm| proof::check_faults(vm, site.application.ended_at))
}

/// The evidence of a successful assignment, apart from the readiness checks. None if it is unknown.
pub fn of(state: &State, site: &Site, own: &Assignment) -> Result<Option<Evidence>, String> {
    // An earlier rollout may have ended this VM with a change that the later waves have yet to get.
    let mut vms = owned_vms(state, site).into_iter().flatten();
    let ended = vms.find_map(|vm| proof::stopped_by_itself(state, vm));
    Ok(match (of_changes(state, site, own)?, ended) {
        (Some(Evidence::Proved | Evidence::Unneeded), Some(why)) => Some(Evidence::Nothing(why)),
        (Some(given @ (Evidence::Proved | Evidence::Unneeded)), None) => Some(
            overridden(state, site, own)
                .or_else(|| not_ready(state, site, own))
                .map_or(given, Evidence::Nothing),
        ),
        (evidence, _) => evidence,
    })
}

/// Names an unchanged VM that was already failing its check. The changed ones have passed theirs since.
fn not_ready(state: &State, site: &Site, own: &Assignment) -> Option<String> {
    let mut vms =
        owned_vms(state, site).into_iter().flatten().filter(|vm| !own.watched.contains_key(&vm.name));
    vms.find_map(proof::not_ready)
}

/// Explains that a VM works with a local change in place of the rollout's.
fn overridden(state: &State, site: &Site, own: &Assignment) -> Option<String> {
    let Undo::Journal(journal) = &own.undo else { return None };
    let records = live::records(state, &Project::default().of_record(&site.project), &site.name);
    records.iter().find_map(|(key, vm)| {
        let name = key.strip_prefix("vms/")?;
        if journal.entries.get(key).is_some_and(|entry| is_overridden(entry, vm)) {
            return Some(format!("a local change of VM {name} has replaced that of the rollout"));
        }
        let is_evidence = journal.entries.is_empty() || own.watched.contains_key(name);
        (is_evidence && has_local_image(site.owned.get(key)?, vm))
            .then(|| format!("VM {name} has an image that was chosen in the cell"))
    })
}

fn of_changes(state: &State, site: &Site, own: &Assignment) -> Result<Option<Evidence>, String> {
    let nothing = |why: &str| Ok(Some(Evidence::Nothing(why.to_owned())));
    let journal = match &own.undo {
        Undo::Journal(journal) => journal,
        Undo::Overtaken => return nothing("the file was applied in the cell itself after the rollout"),
        Undo::File(_) | Undo::Unneeded => return without_watched_vms(state, site),
    };
    if own.watched.is_empty() {
        // This is the canary of a failed rollout, if the same file is rolled out again.
        let vms = owned_vms(state, site);
        let is_idle = !vms.is_empty() && !vms.iter().flatten().any(|vm| is_meant_to_run(state, vm));
        let has_lost_vm =
            vms.iter().any(|vm| vm.is_none_or(|vm| vm.power.run > 0 && !is_meant_to_run(state, vm)));
        return match journal.entries.is_empty() {
            true if is_idle => nothing("the cell needed no change, and no VM of the file runs"),
            true if has_lost_vm => {
                nothing("the cell needed no change, and a VM of the file has stopped or was deleted")
            }
            _ => Ok(Some(Evidence::Unneeded)),
        };
    }
    let mut guests = Vec::new();
    for (name, watched) in &own.watched {
        match watched_vm(state, watched) {
            None if watched.is_on => return Err(format!("VM {name} was deleted after the change")),
            Some(vm) if watched.is_on || is_meant_to_run(state, vm) => {
                guests.push(Guest { vm, has_restarted: has_restarted(site, watched, vm) });
            }
            _ => {}
        }
    }
    match proof::of_guests(state, &guests, site.application.ended_at)? {
        None => nothing("all changed VMs are off"),
        evidence => Ok(evidence),
    }
}

/// The readiness checks that must pass before [`Evidence::Proved`] is sent.
pub fn probes<'a>(state: &'a State, site: &'a Site) -> Vec<(&'a Vm, &'a Readiness, Baseline)> {
    let watched = watching(site).into_iter().flat_map(|own| own.watched.values());
    watched
        .filter_map(|it| {
            let vm = watched_vm(state, it).filter(|vm| is_meant_to_run(state, vm))?;
            Some((vm, it.readiness.as_ref()?, it.baseline?))
        })
        .collect()
}

fn has_restarted(site: &Site, watched: &Watched, vm: &Vm) -> bool {
    // The count begins again with each window of the restart policy.
    vm.task_state == Some(TaskState::Restarting)
        || watched.baseline.is_some_and(|then| {
            vm.power.run != then.run
                && (vm.recovery.restarts != then.restarts
                    || vm.recovery.restarts_since > site.application.ended_at)
        })
}

/// A rollout that began before cluster version 8 has no list of its changed VMs, so every VM of the file counts.
fn without_watched_vms(state: &State, site: &Site) -> Result<Option<Evidence>, String> {
    let (mut doubt, since) = (None, site.application.ended_at);
    for vm in owned_vms(state, site) {
        match vm {
            None => doubt = Some("a VM of the file was deleted".to_owned()),
            Some(vm) if vm.power.want == WantPower::On => {}
            Some(vm) if new_fault(vm, since).is_some() => return Err(no_longer_runs(vm, since)),
            Some(vm) if Some(vm.updated_at) > since => doubt = Some(format!("VM {} is off", vm.name)),
            Some(_) => {}
        }
    }
    Ok(doubt.map(Evidence::Nothing))
}

fn watched_vm<'a>(state: &'a State, watched: &Watched) -> Option<&'a Vm> {
    existing(state, watched.baseline?.vm)
}

/// None stands for a VM that was deleted.
fn owned_vms<'a>(state: &'a State, site: &Site) -> Vec<Option<&'a Vm>> {
    let owned = site.owned.iter().filter(|(key, _)| key.starts_with("vms/"));
    let ids = owned.filter_map(|(_, it)| it.id.as_ref()?.parse::<VmId>().ok());
    ids.map(|id| existing(state, id)).collect()
}

fn existing(state: &State, id: VmId) -> Option<&Vm> {
    state.vms.get(&id).filter(|vm| vm.status != VmStatus::Deleting)
}
