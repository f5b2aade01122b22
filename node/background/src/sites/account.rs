//! The account of which records an application has changed, deleted and not changed.

use std::collections::{BTreeMap, BTreeSet};

use holm_api::site::label;
use holm_model::State;
use holm_model::site::{Owned, Site, Stage};
use holm_model::trash::{self, Cause, TrashItem};
use holm_model::vm::VmStatus;
use holm_site_file::{ConfigStep, Step, VmStep, Work};

/// Most records that one list names.
const NAMES_MAX: usize = 5;

/// The work of an application under this leader.
#[derive(Default)]
pub struct Account {
    pub made: Vec<Step>,
    /// The steps of the latest plan.
    pub planned: Vec<Step>,
    /// Whether the changes began earlier, so that `made` is incomplete.
    is_resumed: bool,
    /// The ownership before the steps.
    pub(super) owned: BTreeMap<String, Owned>,
}

impl Account {
    pub fn new(site: &Site) -> Self {
        let is_resumed = site.application.progress.stage == Stage::Applying;
        Self { is_resumed, owned: site.owned.clone().into_iter().collect(), ..Self::default() }
    }

    /// The notes for the case that the update or the check of `vm` fails.
    pub fn before_update(&self, state: &State, site: &Site, vm: &str) -> Vec<String> {
        if self.made.is_empty() {
            return Vec::new();
        }
        let summary =
            format!("the application had come this far before it checked VM {vm}. {}", self.summary());
        [vec![summary], self.ways_back(state, site)].concat()
    }

    fn left(&self) -> impl Iterator<Item = &Step> {
        self.planned.iter().filter(|step| !self.made.contains(step))
    }

    fn has_deleted(&self, record: &str) -> bool {
        self.made.iter().any(|step| step.record == record && deletes(step))
    }

    pub(super) fn summary(&self) -> String {
        let left: BTreeSet<&str> = self.left().map(|step| step.record.as_str()).collect();
        let untouched = if self.is_resumed { "Not finished" } else { "Not changed" };
        let mut results: BTreeMap<&str, &str> = left.iter().map(|record| (*record, untouched)).collect();
        for step in &self.made {
            let record = step.record.as_str();
            let result = match results.get(record).copied() {
                _ if deletes(step) => "Deleted",
                Some("Deleted" | "Replaced") => "Replaced",
                _ if left.contains(record) => "Partly changed",
                _ => "Changed or created",
            };
            results.insert(record, result);
        }
        let mut lists = BTreeMap::<&str, Vec<String>>::new();
        for (record, result) in results {
            lists.entry(result).or_default().push(label(record));
        }
        let mut sentences = Vec::new();
        for (result, names) in lists {
            let (shown, more) = names.split_at(names.len().min(NAMES_MAX));
            let more = if more.is_empty() { String::new() } else { format!(" and {} more", more.len()) };
            sentences.push(format!("{result}: {}{more}", shown.join(", ")));
        }
        if self.is_resumed {
            sentences.push(
                "The application was interrupted before, and `holm events` lists its earlier changes"
                    .to_owned(),
            );
        }
        sentences.join(". ")
    }

    /// The creations that are missing for VMs which the application has deleted.
    pub(super) fn unreplaced(&self, state: &State, site: &Site) -> Vec<Step> {
        let was_deleted = |step: &&Step| {
            let is_gone = match state.find_vm(&site.project, step.name()) {
                Some(vm) => vm.status == VmStatus::Deleting,
                None => trashed(state, site, step.name()).is_some(),
            };
            self.has_deleted(&step.record) || self.is_resumed && is_gone
        };
        self.left().filter(|step| creates_vm(step)).filter(was_deleted).cloned().collect()
    }

    /// Explains the return of each VM whose successor exists. That may have data already, so Holm does not delete it.
    pub(super) fn ways_back(&self, state: &State, site: &Site) -> Vec<String> {
        let replaced = self.made.iter().filter(|step| creates_vm(step));
        let way_back = |step: &Step| {
            let TrashItem { id, name, .. } = trashed(state, site, step.name())?;
            Some(format!(
                "To return to the earlier VM {name}, run `holm vm delete {name}` and `holm trash restore {id}`"
            ))
        };
        replaced.filter_map(way_back).collect()
    }
}

pub(super) fn creates_vm(step: &Step) -> bool {
    matches!(step.work, Work::Vm(VmStep::Create(_)))
}

pub(super) fn deletes(step: &Step) -> bool {
    matches!(
        step.work,
        Work::Vm(VmStep::Delete)
            | Work::DeleteSchedule
            | Work::DeleteGroup
            | Work::DeleteNetwork
            | Work::DeleteImage
            | Work::Config(ConfigStep::Remove(_))
    )
}

/// The disks of the first VM of this name that was deleted during the application.
pub(super) fn trashed<'a>(state: &'a State, site: &Site, name: &str) -> Option<&'a TrashItem> {
    let items = state.trash.values().filter(|it| it.project == site.project && it.name == name);
    items
        .filter(|it| it.cause == Cause::Deleted && it.began > site.application.number)
        .filter(|it| it.keeps && it.root().is_some() && it.stage != trash::Stage::Deleting)
        .min_by_key(|it| it.began)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn summary_never_calls_a_touched_record_unchanged() {
        let create = || VmStep::Create(Box::default());
        let steps = [
            ("a", VmStep::Delete),
            ("b", VmStep::Delete),
            ("c", VmStep::Protect(false)),
            ("d", VmStep::Protect(false)),
            ("b", create()),
            ("a", create()),
            ("d", VmStep::UpdateImage("v2".into())),
            ("e", VmStep::UpdateImage("v2".into())),
        ];
        let steps = steps.map(|(name, step)| Step { record: format!("vms/{name}"), work: Work::Vm(step) });
        let account = Account { made: steps[..5].to_vec(), planned: steps.to_vec(), ..Account::default() };
        assert_eq!(
            account.summary(),
            "Changed or created: VM c. Deleted: VM a. Not changed: VM e. Partly changed: VM d. Replaced: VM b"
        );
    }
}
