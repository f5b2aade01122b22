//! The end of an application that has failed halfway. A VM that was deleted for a replacement returns from the trash, and the
//! message states which records were changed, deleted and not changed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use holm_api::RestoreTrash;
use holm_api::site::label;
use holm_model::State;
use holm_model::command::SiteReport;
use holm_model::limits::MESSAGE_MAX;
use holm_model::site::{Owned, Site, Stage};
use holm_model::trash::{self, Cause, TrashItem};
use holm_model::vm::VmStatus;
use holm_site_file::{ConfigStep, Step, VmStep, Work};

use super::handle::is_transient;
use super::progress::Application;
use crate::ops::{self, Failure, Result};

/// Most records that one list names.
const NAMES_MAX: usize = 5;
/// How long a node may take to move the disks of a deleted VM to its trash.
const DELETION_LIMIT: Duration = Duration::from_secs(120);

/// The work of an application under this leader.
#[derive(Default)]
pub struct Account {
    pub made: Vec<Step>,
    /// The steps of the latest plan.
    pub planned: Vec<Step>,
    /// Whether the changes began earlier, so that `made` is incomplete.
    is_resumed: bool,
    /// The ownership before the steps.
    owned: BTreeMap<String, Owned>,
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

    fn summary(&self) -> String {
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
    fn unreplaced(&self, state: &State, site: &Site) -> Vec<Step> {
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
    fn ways_back(&self, state: &State, site: &Site) -> Vec<String> {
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

impl Application<'_> {
    /// Restores the VMs that lack their replacements, and completes the failure. An error means that the work must be repeated.
    pub(super) async fn wind_up(&mut self, failure: Failure) -> Result<Failure> {
        let state = self.state();
        let site = self.site.record(&state)?;
        let mut sentences = Vec::new();
        for step in self.account.unreplaced(&state, site) {
            let result = Box::pin(self.restore_unreplaced(site, &step)).await?;
            sentences.push(format!("VM {} was deleted for its replacement, {result}", step.name()));
        }
        sentences.extend(Some(self.account.summary()).filter(|it| !it.is_empty()));
        sentences.extend(self.account.ways_back(&state, site));
        let detail = [vec![failure.detail.clone()], sentences.clone()].concat().join(". ");
        let failure = Failure { detail, ..failure };
        if failure.with_hint().len() > MESSAGE_MAX {
            sentences.append(&mut self.progress.notes);
            sentences.into_iter().for_each(|sentence| self.note(sentence));
        }
        Ok(failure)
    }

    /// Returns the result as the end of a sentence.
    async fn restore_unreplaced(&mut self, site: &Site, step: &Step) -> Result<String> {
        let (name, begin) = (step.name(), Instant::now());
        self.show(Stage::Applying, format!("restoring VM {name} from the trash")).await?;
        let item = loop {
            let state = self.state();
            let item = trashed(&state, site, name);
            let is_leaving =
                state.find_vm(&site.project, name).is_some_and(|vm| vm.status == VmStatus::Deleting);
            if !is_leaving && item.is_none_or(|it| it.stage != trash::Stage::Pending) {
                break item.map(|it| it.id.to_string());
            }
            if begin.elapsed() > DELETION_LIMIT {
                return Ok(format!(
                    "but its node has not finished that. Afterwards, run `holm trash restore {name}`"
                ));
            }
            self.site.next_state(&state).await;
        };
        let Some(item) = item else {
            return Ok("and the trash has no disk of it. Restore it from a backup".to_owned());
        };
        let restored = Box::pin(self.restore_deleted_vm(&item)).await;
        match restored {
            Ok(notes) => notes.into_iter().for_each(|note| self.note(format!("VM {name}: {note}"))),
            Err(failure) if is_transient(&failure) => return Err(failure),
            Err(Failure { detail, .. }) => {
                return Ok(format!(
                    "and its restore failed ({detail}). To try again, run `holm trash restore {item}`"
                ));
            }
        }
        // The VM has its former id.
        if let Some(owned) = self.account.owned.get(&step.record).cloned() {
            let records = vec![(step.record.clone(), Some(owned))];
            self.report(SiteReport::Own { records, changing: Vec::new() }).await?;
        }
        self.account.made.retain(|it| it.record != step.record || !deletes(it));
        self.account.planned.retain(|it| it.record != step.record);
        Ok("and was restored from the trash with its data".to_owned())
    }

    /// Returns the warnings.
    async fn restore_deleted_vm(&self, item: &str) -> Result<Vec<String>> {
        let intent = self.order.intent(&self.site.project);
        let (_, admitted) =
            Box::pin(ops::trash::restore(&self.site.app, &intent, item, &RestoreTrash::default())).await?;
        let notes = self.site.finish(admitted.accepted).await?;
        Ok([admitted.warnings, notes].concat())
    }
}

/// Names the step that has failed. Earlier steps may have changed the same record.
pub fn of_step(step: &Step, failure: Failure) -> Failure {
    let what = match step {
        _ if creates_vm(step) => "the creation",
        _ if deletes(step) => "the deletion",
        _ => "a change",
    };
    Failure { detail: format!("{what} of {} failed: {}", label(&step.record), failure.detail), ..failure }
}

fn creates_vm(step: &Step) -> bool {
    matches!(step.work, Work::Vm(VmStep::Create(_)))
}

fn deletes(step: &Step) -> bool {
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
fn trashed<'a>(state: &'a State, site: &Site, name: &str) -> Option<&'a TrashItem> {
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
