//! The reports that keep the journal of a running rollout.

use holm_model::State;
use holm_model::command::SiteReport;
use holm_model::event::Since;
use holm_model::site::{Site, Undo};
use holm_model::site_journal::{EarlierDisk, Journal, JournalEntry, OpenStep};
use holm_site_file::reverse::{StepResult, close_step, open_step};
use holm_site_file::{Live, Plan, Record, Step};

use crate::Project;
use crate::sites::live;

pub(super) fn journal_of(site: &Site) -> Option<&Journal> {
    if let Undo::Journal(journal) = &site.assignment.as_ref()?.undo { Some(journal) } else { None }
}

fn running<'a>(state: &'a State, project: &Project, site: &str) -> Option<&'a Journal> {
    state.fleet.site(project.name(), site).filter(|it| it.application.is_from_top).and_then(journal_of)
}

/// `file` is in its canonical form.
pub fn before_step(
    state: &State,
    project: &Project,
    file: &holm_site_file::Site,
    plan: &Plan,
    step: &Step,
) -> Vec<SiteReport> {
    let Some(journal) = running(state, project, &file.name) else { return Vec::new() };
    let vm = step.record.strip_prefix("vms/").and_then(|name| state.find_vm(project.name(), name));
    let vm = vm.filter(|vm| vm.spec.size.disk_gib > 0 && (vm.root.exists || vm.claim.is_some()));
    let disk = vm.map(|vm| EarlierDisk { image: vm.spec.image, since: state.revision });
    let (old, live) = (journal.entries.get(&step.record), live::records(state, project, &file.name));
    let entry = open_step(old.cloned().unwrap_or_default(), live.get(&step.record), disk, file, plan, step);
    if old == Some(&entry) {
        return Vec::new();
    }
    vec![SiteReport::Journal { key: step.record.clone(), entry: Box::new(entry) }]
}

/// Closes the open step, if there is one.
pub fn after_step(state: &State, project: &Project, site: &str, result: StepResult) -> Vec<SiteReport> {
    let entries = running(state, project, site).into_iter().flat_map(|journal| journal.entries.iter());
    let Some(record) = state.fleet.site(project.name(), site) else { return Vec::new() };
    entries
        .filter(|(_, entry)| entry.open.is_some())
        .map(|(key, entry)| {
            let entry =
                closed_entry(state, record, entry, live::records(state, project, site).get(key), result);
            SiteReport::Journal { key: key.clone(), entry: Box::new(entry) }
        })
        .collect()
}

/// The entry without an open step. The events can show who has created a VM while the cluster changed its leader.
pub(super) fn closed_entry(
    state: &State,
    site: &Site,
    entry: &JournalEntry,
    live: Option<&Live>,
    result: StepResult,
) -> JournalEntry {
    let is_uncertain = result == StepResult::Unknown && matches!(entry.open, Some(OpenStep::Create(_)));
    let vm = live.filter(|it| is_uncertain && matches!(it.record, Record::Vm(_)) && it.foreign.is_none());
    let is_own = vm.is_some_and(|vm| is_created_by_top(state, site, vm));
    close_step(entry.clone(), live, if is_own { StepResult::Made } else { result })
}

/// False for an older VM that was renamed or restored from the trash.
pub fn is_created_by_top(state: &State, site: &Site, vm: &Live) -> bool {
    let Since::Events(events) = state.events.since(state.events.oldest()) else { return false };
    let own = || events.iter().filter(|it| it.id == vm.id);
    site.application.is_from_top
        && own().any(|it| it.what == "created" && it.actor == site.application.actor)
        && own().all(|it| it.what != "deleted" && it.name == vm.record.name())
}

/// The earlier name of the file, if the rollout has taken its records over.
pub fn taken_from<'a>(state: &'a State, project: &Project, site: &str) -> Option<&'a str> {
    Some(journal_of(state.fleet.site(project.name(), site)?)?.takeover.as_ref()?.from.as_str())
}
