//! The end of an application that has failed halfway. A VM that was deleted for a replacement returns from the trash, and the
//! message states which records were changed, deleted and not changed.

use std::time::{Duration, Instant};

use holm_api::RestoreTrash;
use holm_api::site::label;
use holm_model::command::SiteReport;
use holm_model::limits::MESSAGE_MAX;
use holm_model::site::{Site, Stage};
use holm_model::trash;
use holm_model::vm::VmStatus;
use holm_node_ops::{self as ops, Failure, Result};
use holm_site_file::Step;

use super::account::{creates_vm, deletes, trashed};
use super::handle::is_transient;
use super::progress::Application;

/// How long a node may take to move the disks of a deleted VM to its trash.
const DELETION_LIMIT: Duration = Duration::from_secs(120);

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
            Box::pin(ops::trash::restore(&self.site.app, &intent, item, &RestoreTrash::default(), None))
                .await?;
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
